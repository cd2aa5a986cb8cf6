package group

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// idleResult is the document of `group delete --idle`.
type idleResult struct {
	Patterns []string `json:"patterns"`
	IdleMs   int64    `json:"idleMs"`
	DryRun   bool     `json:"dryRun"`
	*metaclient.IdleGroups
}

// parseIdleSelection validates the patterns and the value of --idle.
func parseIdleSelection(patterns []string, idle string) (metaclient.IdleSelection, error) {
	s := metaclient.IdleSelection{Patterns: metadata.GroupPatterns(patterns)}
	var err error
	if s.Idle, err = config.ParseSpan(idle); err != nil {
		return s, cli.Usagef("--idle: %q is not a duration such as 12h or 7d", idle)
	}
	if len(patterns) > chronikapi.MaxGroupPatterns {
		return s, cli.Usagef("there are more than %d patterns", chronikapi.MaxGroupPatterns)
	}
	if err := s.Patterns.Check(); err != nil {
		return s, cli.Usagef("%v", err)
	}
	return s, nil
}

func deleteIdleGroups(ctx context.Context, app *cli.App, c *metaclient.Client, out *cli.Output, change cli.Change,
	selection metaclient.IdleSelection) error {
	result := idleResult{Patterns: selection.Patterns, IdleMs: selection.Idle.Milliseconds(), DryRun: true}
	progress := app.NewProgress()
	selection.Timeout = app.Timeout
	selection.DryRun = true
	plan, err := c.DeleteIdleGroups(ctx, selection)
	if err != nil {
		return err
	}
	planned := app.Now()
	result.IdleGroups = plan
	limited, cancel := app.WithTimeout(ctx)
	defer cancel()
	command.NoteFiltered(limited, app, c, command.Groups)
	if plan.Idle == 0 {
		result.DryRun = change.DryRun
		return finishIdle(app, out, &result)
	}
	if len(plan.CheckedByTool) > 0 && selection.Idle > 0 {
		app.Hintf("note: %s of an earlier release cannot check the age while deleting. Only the age of commits counts there, "+
			"and a commit in the instant before the deletion is not noticed", cli.Plural(len(plan.CheckedByTool), "node"))
	}
	if !change.Yes && !change.DryRun {
		for _, line := range append(result.lines(), plan.Errors...) {
			app.Hintf("%s", line)
		}
	}
	proceed, err := app.Confirm(change, fmt.Sprintf("Delete %s?", cli.Plural(plan.Idle, "idle group")), "")
	if err != nil {
		return err
	}
	if proceed {
		if selection.Idle > 0 { // groups that have become idle at the prompt are not in the plan
			selection.Idle += app.Now().Sub(planned)
		}
		selection.DryRun, result.DryRun = false, false
		selection.Progress = func(deleted int) { progress.Set("deleted %d of %d groups", deleted, plan.Idle) }
		result.IdleGroups, err = c.DeleteIdleGroups(ctx, selection)
		progress.Clear()
		if err != nil {
			return err
		}
	}
	return finishIdle(app, out, &result)
}

// lines returns the result as text.
func (r *idleResult) lines() []string {
	verb := "deleted"
	if r.DryRun {
		verb = "would be deleted"
	}
	lines := []string{fmt.Sprintf("%s %s", cli.Plural(r.Idle, "idle group"), verb)}
	if len(r.Errors) > 0 {
		lines[0] = "at least " + lines[0]
	}
	for _, g := range r.Examples {
		line := "  - " + cli.Printable(g.Name)
		if g.IdleMs >= 0 {
			line += ", idle for " + cli.Age(time.Duration(g.IdleMs)*time.Millisecond)
		}
		lines = append(lines, line)
	}
	if more := r.Idle - len(r.Examples); more > 0 && len(r.Examples) > 0 {
		lines = append(lines, fmt.Sprintf("  and %d more", more))
	}
	kept := func(n int, why string) {
		if n > 0 {
			lines = append(lines, fmt.Sprintf("%s kept: %s", cli.Plural(n, "group"), why))
		}
	}
	kept(r.InUse, "in use")
	kept(r.Recent, "used too recently")
	kept(r.Denied, "no permission to delete")
	kept(r.UnknownAge, "the time of the last commit is unknown")
	return lines
}

// finishIdle prints the result. It returns an error if groups that may be idle are left.
func finishIdle(app *cli.App, out *cli.Output, r *idleResult) error {
	view := cli.View{Kind: "GroupDeleteIdleResult", Doc: r, Text: func(w io.Writer, _ cli.Style) error {
		_, err := fmt.Fprintln(w, strings.Join(r.lines(), "\n"))
		return err
	}}
	if err := app.Print(out, view); err != nil {
		return err
	}
	switch {
	case len(r.Errors) > 0:
		return &cli.Error{Code: cli.ExitPartial, What: "cannot check all groups: " + strings.Join(r.Errors, "; "),
			Next: cli.Ctl("status").String()}
	case r.UnknownAge > 0:
		return &cli.Error{Code: cli.ExitPartial,
			What: "cannot tell the age of " + cli.Plural(r.UnknownAge, "group") + ": the cluster reports no time of a commit. " +
				"--idle 0s selects all groups without members",
			Next: cli.Ctl("group delete", r.Patterns).With("--idle", "0s").With("--dry-run").String()}
	case r.Denied > 0:
		return &cli.Error{Code: cli.ExitPartial, What: "this user may not delete " + cli.Plural(r.Denied, "idle group")}
	}
	return nil
}
