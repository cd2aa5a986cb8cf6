package cluster

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/health"
)

// runCanStop answers whether the cluster can spare a node. With --wait it returns when it can, or when waiting does not help.
func runCanStop(ctx context.Context, app *cli.App, o statusOptions) error {
	if o.watch.On || o.exitWhenHealthy {
		return cli.Usagef("--can-stop: use --wait instead of --watch and --exit-when-healthy")
	}
	for said := ""; ; {
		s, err := readStatus(ctx, app)
		if err == nil && !slices.ContainsFunc(s.Nodes, func(n health.Node) bool { return n.ID == o.canStop }) {
			return cli.Usagef("there is no node %d", o.canStop).WithNext("chronikctl status")
		}
		code := cli.ExitCode(err)
		switch {
		case err != nil && (!o.wait || ctx.Err() != nil || code == cli.ExitDenied || code == cli.ExitUsage):
			return err
		case err == nil:
			if c := s.CanStop(o.canStop); c.CanStop || c.Lasting || !o.wait {
				return printCanStop(app, &o.out, &c)
			} else if text := c.Text(); text != said {
				said = text
				app.Hintf("node %d cannot stop yet: %s ...", c.Node, text)
			}
		}
		if err := pause.For(ctx, o.watch.Interval/2); err != nil {
			return err
		}
	}
}

func printCanStop(app *cli.App, out *cli.Output, c *health.StopCheck) error {
	err := app.Print(out, cli.View{Kind: "StopCheck", Doc: c, Names: []string{fmt.Sprintf("node/%d", c.Node)}, Text: func(w io.Writer, st cli.Style) error {
		if c.CanStop {
			_, err := fmt.Fprintln(w, st.Mark(cli.LevelGood, fmt.Sprintf("node %d can stop", c.Node)))
			return err
		}
		text := fmt.Sprintf("node %d cannot stop yet", c.Node)
		if c.Lasting {
			text = fmt.Sprintf("node %d cannot stop without an interruption", c.Node)
		}
		_, err := fmt.Fprintln(w, st.Mark(cli.LevelWarn, cli.Printable(text+": "+c.Text())))
		return err
	}})
	if err == nil && !c.CanStop {
		return cli.SilentExit(cli.ExitNo)
	}
	return err
}
