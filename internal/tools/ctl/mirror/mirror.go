package mirror

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// NewCommand returns `chronikctl mirror`.
func NewCommand(app *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "mirror", Aliases: []string{"mirrors"}, Short: "Copy a Kafka or Chronik cluster at the same offsets, and move its clients here",
		Long: `Copy a Kafka or Chronik cluster at the same offsets, and move its clients here.

A mirror copies records, topic settings, group offsets and ACLs, and never writes to its source. Its topics are read-only until promote
or failover makes them writable.`,
	}
	cmd.AddCommand(createCommand(app), statusCommand(app), verifyCommand(app), promoteCommand(app), failoverCommand(app), pauseCommand(app), resumeCommand(app),
		recopyCommand(app), acceptCommand(app), deleteCommand(app))
	return cmd
}

// changing holds the flags of all commands that change a mirror.
type changing struct {
	out    cli.Output
	change cli.Change
	reason string
}

// register adds the flags. A command that never asks accepts --yes without listing it, so that scripts can pass it to all of them.
func (o *changing) register(cmd *cobra.Command, asks bool) {
	o.out.Register(cmd)
	o.change.Register(cmd)
	cmd.Flags().Lookup("yes").Hidden = !asks
	cmd.Flags().StringVar(&o.reason, "reason", "", "reason to record in the metadata history")
}

// run calls fn with a connection. The context has no timeout, because fn may ask the user or wait.
func (o *changing) run(ctx context.Context, app *cli.App, fn func(context.Context, *metaclient.Client) error) error {
	c, err := command.Connect(ctx, app)
	if err != nil {
		return err
	}
	defer c.Close()
	c.SetReason(o.reason)
	return fn(ctx, c)
}

// ask sends one request within --timeout.
func ask[Request, Response any](ctx context.Context, app *cli.App, send func(context.Context, Request) (Response, error), req Request) (Response, error) {
	ctx, cancel := app.WithTimeout(ctx)
	defer cancel()
	return send(ctx, req)
}

// orNext gives an error a next step, unless it has one.
func orNext(err error, next any) error {
	if e, ok := err.(*cli.Error); ok && e.Next == "" && e.Code != cli.ExitDeclined {
		switch {
		case errors.Is(e, kerr.ClusterAuthorizationFailed), errors.Is(e, kerr.TopicAuthorizationFailed):
			next = "run the command as a super user"
		case e.Code == cli.ExitDenied: // the login has failed, and any other command would too
			return e
		}
		return e.WithNext("%s", next)
	}
	return err
}

// lines returns the text of a view. A line stays one line, whatever the source has put into it.
func lines(all []string) func(io.Writer, cli.Style) error {
	return func(w io.Writer, _ cli.Style) error {
		for _, line := range all {
			if _, err := fmt.Fprintln(w, cli.Printable(line)); err != nil {
				return err
			}
		}
		return nil
	}
}

// mostListed is how many items of a list the text of a command names. JSON has all.
const mostListed = 10

// some joins the first names of a list, and counts the others.
func some(names []string) string {
	if len(names) <= mostListed {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %s more", strings.Join(names[:mostListed], ", "), cli.Count(int64(len(names)-mostListed)))
}

func prefixed(prefix string, all []string) []string {
	out := make([]string, len(all))
	for i, s := range all {
		out[i] = prefix + s
	}
	return out
}
