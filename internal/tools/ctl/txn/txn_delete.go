package txn

import (
	"context"
	"fmt"
	"path"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

func txnDeleteCommand(app *cli.App) *cobra.Command {
	out := cli.Output{Formats: []cli.Format{cli.Table, cli.JSON, cli.YAML}}
	var change cli.Change
	var idle string
	cmd := &cobra.Command{
		Use:   "delete PATTERN... --idle DURATION",
		Short: "Delete transactional ids that are no longer used",
		Long: `Delete transactional ids that are no longer used, to free the memory of their coordinators.

An id stays if it has an open transaction, or was used within --idle. Its coordinator checks that at
the moment of deletion. Patterns are those of txn list: * does not match a slash. A pattern that
begins with ! leaves its ids out. You need the permission to write with each id.

The effect is that of transactional.id.expiration.ms. A producer that still has the id fails at its
next transaction and must start again. A producer that was fenced can take the id again. A job that
recovers from a checkpoint can no longer confirm its last commit. So choose a duration longer than
any pause or outage of the application.`,
		Example: "  chronikctl txn delete 'sink-*' --idle 1d --dry-run\n" +
			"  chronikctl txn delete 'sink-*' --idle 1d --yes",
		Args:              cobra.RangeArgs(1, chronikapi.MaxIDPatterns),
		ValidArgsFunction: command.CompleteTransactions(app),
		RunE: func(cmd *cobra.Command, args []string) error {
			span, err := config.ParseSpan(idle)
			if err != nil {
				return cli.Usagef("--idle: %v", err)
			}
			patterns := txnNames(args)
			if err := checkIDPatterns(patterns); err != nil {
				return err
			}
			c, err := command.Connect(cmd.Context(), app)
			if err != nil {
				return err
			}
			defer c.Close()
			// A fixed time keeps ids that become old enough during the prompt out of the deletion.
			ids := metaclient.IdleIDs{Patterns: patterns, Before: time.Now().Add(-span), Timeout: app.Timeout}
			return deleteIDs(cmd.Context(), app, c, &out, change, ids)
		},
	}
	out.Register(cmd)
	change.Register(cmd)
	cmd.Flags().StringVar(&idle, "idle", "", "only ids that were not used for this `duration`, such as 12h or 1d")
	_ = cmd.MarkFlagRequired("idle") // fails only for a flag that does not exist
	return cmd
}

func checkIDPatterns(patterns []string) error {
	for _, p := range patterns {
		if p == "" || len(p) > chronikapi.MaxIDPatternBytes {
			return cli.Usagef("a pattern must have 1 to %d bytes", chronikapi.MaxIDPatternBytes)
		}
		if _, err := path.Match(p, ""); err != nil {
			return cli.Usagef("pattern %q: %v", p, err)
		}
	}
	return nil
}

// idDeletion is the result of txn delete.
type idDeletion struct {
	Result string `json:"result"` // "deleted" or "would be deleted"
	metaclient.IDCount
	// Complete is false if some coordinator has failed.
	Complete bool `json:"complete"`
}

// deleteIDs shows the plan, asks for confirmation and deletes. It continues without coordinators that
// fail, because the others may need the memory.
func deleteIDs(ctx context.Context, app *cli.App, c *metaclient.Client, out *cli.Output, change cli.Change, ids metaclient.IdleIDs) error {
	count, partial := c.DeleteIdleIDs(ctx, ids, true)
	if partial != nil && count.Count == 0 {
		return partial
	}
	noteCtx, cancel := app.WithTimeout(ctx)
	defer cancel()
	command.NoteFiltered(noteCtx, app, c, command.Transactions)
	if !change.Yes && !change.DryRun && count.Count > 0 {
		app.Hintf("  - %s", idExamples(&count))
		if partial != nil {
			app.Hintf("note: more ids than these may be deleted: %v", partial)
		}
	}
	if count.Count > 0 {
		proceed, err := app.Confirm(change, "Delete "+cli.Plural(count.Count, "transactional id")+"?", "")
		if err != nil {
			return err
		}
		if proceed {
			count, partial = c.DeleteIdleIDs(ctx, ids, false)
		}
	}
	result := idDeletion{Result: "deleted", IDCount: count, Complete: partial == nil}
	if count.Count == 0 && count.Denied == 0 && partial == nil {
		app.Hintf("note: no matching id has been idle for that long; chronikctl txn list shows all ids")
	}
	if change.DryRun {
		result.Result = "would be deleted"
	}
	if err := app.Print(out, idDeletionView(&result)); err != nil {
		return err
	}
	switch {
	case partial != nil:
		return &cli.Error{Code: cli.ExitPartial, What: "some transactional ids may be left out", Err: partial}
	case count.Denied > 0:
		code := cli.ExitPartial
		if count.Count == 0 {
			code = cli.ExitDenied
		}
		what := "cannot delete " + cli.Plural(count.Denied, "transactional id") + ": this user lacks the write permission"
		return &cli.Error{Code: code, What: what}
	}
	return nil
}

// idExamples names the first ids and counts the others.
func idExamples(n *metaclient.IDCount) string {
	text := command.OrDash(strings.Join(n.Examples, ", "))
	if more := n.Count - int64(len(n.Examples)); more > 0 {
		text += fmt.Sprintf(" and %s more", cli.Count(more))
	}
	return text
}

func idDeletionView(d *idDeletion) cli.View {
	grid := &cli.Grid{Columns: []cli.Column{{Title: "IDS", Right: true}, {Title: "RESULT"}, {Title: "EXAMPLES"}}}
	grid.Add(d.Count, d.Result, idExamples(&d.IDCount))
	return cli.View{Kind: "TransactionDeleteResult", Doc: d, Table: grid}
}
