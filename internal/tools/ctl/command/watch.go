package command

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// Watch holds the flags of a command that can refresh its output.
type Watch struct {
	On       bool
	Interval time.Duration
}

// Register adds --watch and --interval.
func (w *Watch) Register(cmd *cobra.Command) {
	cmd.Flags().BoolVarP(&w.On, "watch", "w", false, "refresh the output until interrupted")
	cmd.Flags().DurationVar(&w.Interval, "interval", 2*time.Second, "how often --watch refreshes")
}

// Check returns a usage error if the interval is too short.
func (w Watch) Check() error {
	if w.Interval < 100*time.Millisecond {
		return cli.Usagef("--interval %s: must be at least 100ms", w.Interval)
	}
	return nil
}

// Follow passes the result of read to show at each interval, until show is done or fails, or ctx ends. show calls newPage before it prints:
// that clears a terminal, and separates tables by an empty line elsewhere.
func Follow[T any](ctx context.Context, app *cli.App, out *cli.Output, w Watch, read func(context.Context, *cli.App) (T, error),
	show func(v T, err error, newPage func()) (done bool, _ error)) error {
	for first := true; ; first = false {
		v, err := read(ctx, app)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		done, err := show(v, err, func() {
			if app.OutTTY && out.Human() {
				fmt.Fprint(app.Out, "\x1b[H\x1b[2J")
			} else if !first && out.Human() {
				fmt.Fprintln(app.Out)
			}
		})
		if done || err != nil {
			return err
		}
		if err := pause.For(ctx, w.Interval); err != nil {
			return err
		}
	}
}

// ShowStatus prints the result of read, and exits with cli.ExitNo unless it is sound. With --watch it refreshes the output instead, also
// while the cluster cannot be reached.
func ShowStatus[T any](ctx context.Context, app *cli.App, out *cli.Output, w Watch, read func(context.Context, *cli.App) (T, error),
	view func(T) cli.View, sound func(T) bool) error {
	if err := w.Check(); err != nil {
		return err
	}
	if w.On {
		return Follow(ctx, app, out, w, read, func(v T, err error, newPage func()) (bool, error) {
			newPage()
			if err == nil {
				return false, app.Print(out, view(v))
			}
			if cli.ExitCode(err) != cli.ExitUnreachable {
				return false, err
			}
			app.Hintf("%s; trying again", err.Error())
			return false, nil
		})
	}
	v, err := read(ctx, app)
	if err == nil {
		err = app.Print(out, view(v))
	}
	if err == nil && !sound(v) {
		return cli.SilentExit(cli.ExitNo)
	}
	return err
}
