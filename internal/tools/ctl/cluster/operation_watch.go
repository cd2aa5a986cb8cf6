package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

const (
	watchEvery = time.Second
	// lostAfter is how long a watch continues without an answer. A change of the controller takes less.
	lostAfter = 30 * time.Second
	// ObstacleRounds is the number of rounds for which an operation must be held up before the reason is printed.
	ObstacleRounds = 3
)

func operationWatchCommand(app *cli.App) *cobra.Command {
	var out cli.Output
	cmd := &cobra.Command{
		Use: "watch ID", Short: "Show the progress of an operation until it ends",
		Long: `Show the progress of an operation until it ends.

Ctrl-C stops only the command: the operation continues on the server. The exit code is 0 if the operation has reached its goal, and 10 if
it was cancelled or has failed.`,
		Example: "  chronikctl operation watch 12",
		Args:    cobra.ExactArgs(1), ValidArgsFunction: command.CompleteOperations(app, true),
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := operationID(args[0])
			if err != nil {
				return err
			}
			c, err := command.Connect(cmd.Context(), app)
			if err != nil {
				return err
			}
			defer c.Close()
			return watchOperation(cmd.Context(), app, c, &out, id)
		},
	}
	out.Register(cmd)
	return cmd
}

// watchOperation follows an operation until it ends, or a node is drained, and prints its last state.
func watchOperation(ctx context.Context, app *cli.App, c *metaclient.Client, out *cli.Output, id int64) error {
	progress := app.NewProgress()
	defer progress.Clear()
	var lost time.Time // when the cluster stopped to answer; zero while it does
	obstacle, rounds := "", 0
	for {
		o, err := readOperation(ctx, app, c, id)
		switch {
		case ctx.Err() != nil:
			progress.Clear()
			app.Hintf("operation %d continues on the server. To return to it: chronikctl operation watch %d", id, id)
			return ctx.Err()
		case err == nil && (!o.Running() || o.Kind == "drain" && o.Waiting == 0):
			progress.Clear()
			if err := printOperation(app, out, o); err != nil {
				return err
			}
			if !o.Running() && o.State != "done" {
				return cli.SilentExit(cli.ExitNo)
			}
			return nil
		case err == nil:
			lost = time.Time{}
			if now := obstacleOf(o); now != obstacle {
				obstacle, rounds = now, 0
			}
			if rounds++; rounds == ObstacleRounds && obstacle != "" {
				progress.Clear()
				app.Hintf("%s", cli.Printable(obstacle))
			}
			progress.Set("%s", watchLine(o))
		case cli.ExitCode(err) != cli.ExitUnreachable:
			return err
		case lost.IsZero():
			lost = time.Now()
		case time.Since(lost) > lostAfter:
			return err
		}
		_ = pause.For(ctx, watchEvery) // the next round reports that ctx is done
	}
}

func readOperation(parent context.Context, app *cli.App, c *metaclient.Client, id int64) (*health.Operation, error) {
	ctx, cancel := app.WithTimeout(parent)
	defer cancel()
	found, err := c.Operations(ctx, id)
	if err != nil {
		return nil, err
	}
	if len(found) == 0 {
		return nil, unknownOperation(id)
	}
	return &found[0], nil
}

// obstacleOf returns what holds up an operation, "" if nothing does. The text stays the same while that lasts.
func obstacleOf(o *health.Operation) string {
	switch {
	case o.Blocked != "":
		return fmt.Sprintf("operation %d cannot be completed: %s", o.ID, o.Blocked)
	case o.StalledCount > 0:
		return fmt.Sprintf("some partitions make no progress; for the reasons: chronikctl operation show %d", o.ID)
	}
	return ""
}

func watchLine(o *health.Operation) string {
	line := fmt.Sprintf("operation %d (%s)  ", o.ID, o.Name())
	if hasProgress(o) {
		line += cli.Bar(float64(o.DoneBytes)/float64(o.PlannedBytes), 20) + "  "
	}
	line += progressText(o)
	if o.Waiting > 0 && o.Kind != "drain" {
		line += ", " + cli.Plural(o.Waiting, "move") + " waiting"
	}
	if o.StalledCount > 0 {
		line += fmt.Sprintf("  %d without progress", o.StalledCount)
	}
	return line
}
