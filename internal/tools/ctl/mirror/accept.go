package mirror

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

func acceptCommand(app *cli.App) *cobra.Command {
	var o changing
	var s scope
	cmd := &cobra.Command{
		Use: "accept", Short: "Clear the present findings of losses, growth and differences",
		Long: `Clear the present findings of lost records, a grown source, skipped topics and differing access.

Lists them and asks for confirmation. It repairs nothing, and later ones are findings again. Needs a super user.`,
		Example: "  chronikctl mirror accept --dry-run\n  chronikctl mirror accept --mirror kafka1 --yes",
		RunE: func(cmd *cobra.Command, _ []string) error {
			return o.run(cmd.Context(), app, func(ctx context.Context, c *metaclient.Client) error {
				return orNext(accept(ctx, app, c, &o, &s), "chronikctl mirror status")
			})
		},
	}
	o.register(cmd, true)
	s.register(app, cmd)
	cmd.Args, cmd.ValidArgsFunction = cobra.NoArgs, cobra.NoFileCompletions
	return cmd
}

func accept(ctx context.Context, app *cli.App, c *metaclient.Client, o *changing, s *scope) error {
	m, err := s.find(ctx, app, c)
	if err != nil {
		return err
	}
	req := &chronikapi.ChangeMirrorRequest{Action: chronikapi.MirrorAccept, Mirror: m.Name, ValidateOnly: true}
	r, err := ask(ctx, app, c.ChangeMirror, req)
	if err != nil {
		return err
	}
	result, proceed := command.ItemResult{Name: m.Name, Result: "has nothing to accept"}, false
	if len(r.Accepted) > 0 {
		for _, sentence := range r.Accepted {
			app.Hintf("  - %s", sentence)
		}
		if proceed, err = app.Confirm(o.change, fmt.Sprintf("Accept this for mirror %s?", m.Name), ""); err != nil {
			return err
		}
		result.Result = "would be accepted"
	}
	if proceed {
		now, err := ask(ctx, app, c.ChangeMirror, req) // the question may have been open for long
		if err != nil {
			return err
		}
		if unseen := notShown(r.Accepted, now.Accepted); len(unseen) > 0 {
			return cli.Failf("nothing was accepted, because there is more now: %s", cli.Printable(some(unseen)))
		}
		req.ValidateOnly, result.Result = false, "accepted"
		if r, err = ask(ctx, app, c.ChangeMirror, req); err != nil {
			return err
		}
	}
	result.Detail = some(r.Accepted)
	return command.FinishNamed(app, &o.out, "MirrorAcceptResult", "mirror", []command.ItemResult{result})
}

// notShown returns the present findings that were not shown. A count at the end of one may have risen.
func notShown(shown, present []string) (unseen []string) {
	const digits = "0123456789"
	seen := map[string]bool{}
	for _, s := range shown {
		seen[strings.TrimRight(s, digits)] = true
	}
	for _, s := range present {
		if !seen[strings.TrimRight(s, digits)] {
			unseen = append(unseen, s)
		}
	}
	return unseen
}
