package mirror

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
	"github.com/chronik-io/chronik/internal/uuid"
)

// topicChange is a command that changes topics of a mirror.
type topicChange struct {
	changing
	scope
	action, done string // "pause", "paused"
	force        bool
	// confirm shows a plan and asks. It is nil for a change that loses nothing.
	confirm func(m *health.Mirror, plan *chronikapi.ChangeMirrorResponse) (bool, error)
	hint    string // follows the result
}

func pauseCommand(app *cli.App) *cobra.Command {
	o := &topicChange{action: chronikapi.MirrorPause, done: "paused"}
	cmd := &cobra.Command{
		Use: "pause TOPIC...|--all", Short: "Stop copying topics until they are resumed",
		Long: `Stop copying topics until they are resumed. They stay readable.

Records that the source deletes meanwhile are never copied. A compacted topic may halt after a pause longer than its delete.retention.ms.`,
		Example: "  chronikctl mirror pause orders\n  chronikctl mirror pause --all --reason 'network maintenance'",
		RunE:    o.runE(app),
	}
	o.changing.register(cmd, false)
	o.registerWithAll(app, cmd)
	return cmd
}

func resumeCommand(app *cli.App) *cobra.Command {
	o := &topicChange{action: chronikapi.MirrorResume, done: "resumed", hint: "a partition halts again if the cause remains   (chronikctl mirror status)"}
	o.confirm = func(_ *health.Mirror, plan *chronikapi.ChangeMirrorResponse) (bool, error) {
		if !o.force {
			return app.Confirm(cli.Change{Yes: true, DryRun: o.change.DryRun}, "", "")
		}
		app.Hintf("▲ keys that the source has deleted may remain in %s", some(changedTopics(plan)))
		return app.Confirm(o.change, "Resume anyway?", "")
	}
	cmd := &cobra.Command{
		Use: "resume TOPIC...|--all", Short: "Continue copying paused or halted topics",
		Long: `Continue copying paused or halted topics. A halted partition is checked again, and halts again if the cause remains.

--force is for a compacted topic that may have missed a tombstone: it accepts that deleted keys remain here. It does not help while a
transaction is open, or if the source differs; use recopy then.`,
		Example: "  chronikctl mirror resume orders\n  chronikctl mirror resume --all\n  chronikctl mirror resume orders --force --yes",
		RunE:    o.runE(app),
	}
	o.changing.register(cmd, true)
	o.registerWithAll(app, cmd)
	cmd.Flags().BoolVar(&o.force, "force", false, "accept that keys which the source has deleted may remain")
	return cmd
}

func recopyCommand(app *cli.App) *cobra.Command {
	o := &topicChange{action: chronikapi.MirrorRecopy, done: "copied again", hint: "next: chronikctl mirror status --watch"}
	o.confirm = func(m *health.Mirror, plan *chronikapi.ChangeMirrorResponse) (bool, error) {
		for _, topic := range changedTopics(plan) {
			app.Hintf("  - topic %s goes to the trash, with any records that the source no longer has", topic)
		}
		for _, c := range plan.Committed {
			app.Hintf("  - the offsets that group %s has committed here in %s go with it", c.Group, c.Topic)
		}
		if plan.HiddenGroups > 0 {
			app.Hintf("  - so do offsets of groups that this user may not describe (%d)", plan.HiddenGroups)
		}
		return app.Confirm(o.change, fmt.Sprintf("Copy %s again from %s?", some(changedTopics(plan)), m.Name), "")
	}
	cmd := &cobra.Command{
		Use: "recopy TOPIC...", Short: "Move topics to the trash and copy them again",
		Long: `Move topics to the trash and copy them again, for example after the source's topic was recreated.

Lists the offsets that groups have committed here, which go to the trash too, and asks for confirmation.
It refuses if the source lacks the topic or cannot be read.`,
		Example: "  chronikctl mirror recopy orders --dry-run\n  chronikctl mirror recopy orders --yes",
		RunE:    o.runE(app),
	}
	o.changing.register(cmd, true)
	o.scope.register(app, cmd)
	cmd.Args = cobra.MatchAll(cobra.MinimumNArgs(1), cmd.Args)
	return cmd
}

func (o *topicChange) runE(app *cli.App) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, _ []string) error {
		return o.run(cmd.Context(), app, func(ctx context.Context, c *metaclient.Client) error {
			return orNext(o.apply(ctx, app, c), "chronikctl mirror status")
		})
	}
}

func (o *topicChange) apply(ctx context.Context, app *cli.App, c *metaclient.Client) error {
	m, err := o.find(ctx, app, c)
	if err != nil {
		return err
	}
	req := &chronikapi.ChangeMirrorRequest{Action: o.action, Mirror: m.Name, Force: o.force, ValidateOnly: true}
	for _, topic := range o.topics {
		req.Topics = append(req.Topics, chronikapi.MirrorTopicName{Topic: topic})
	}
	r, err := ask(ctx, app, c.ChangeMirror, req)
	if err != nil {
		return err
	}
	if o.action == chronikapi.MirrorRecopy {
		warnOfTrash(ctx, app, c, r.Topics)
	}
	proceed, result := !o.change.DryRun, "would be "+o.done
	if o.confirm != nil {
		if proceed, err = o.confirm(m, r); err != nil {
			return err
		}
	}
	if proceed {
		if req.ValidateOnly, result = false, o.done; len(req.Topics) > 0 {
			req.Topics = r.Topics // with their ids
		}
		if r, err = ask(ctx, app, c.ChangeMirror, req); err != nil {
			return err
		}
	}
	results := []command.ItemResult{}
	for _, topic := range changedTopics(r) {
		results = append(results, command.ItemResult{Name: topic, Result: result, Detail: "mirror " + m.Name})
	}
	if err = command.FinishNamed(app, &o.out, "MirrorChangeResult", "topic", results); err == nil && proceed && o.hint != "" {
		app.Hintf("%s", o.hint)
	}
	return err
}

// warnOfTrash names the copies that the trash would not keep.
func warnOfTrash(parent context.Context, app *cli.App, c *metaclient.Client, topics []chronikapi.MirrorTopicName) {
	ctx, cancel := app.WithTimeout(parent)
	defer cancel()
	var ids []uuid.UUID
	for _, t := range topics {
		ids = append(ids, t.ID)
	}
	if forecast, err := c.ForecastTrash(ctx, ids, uuid.UUID{}); err != nil {
		app.Hintf("▲ this may be final: %s", err.Error())
	} else {
		command.WarnOfTrash(app, forecast)
	}
}

func changedTopics(r *chronikapi.ChangeMirrorResponse) []string {
	var names []string
	for _, t := range r.Topics {
		names = append(names, t.Topic)
	}
	return names
}

func deleteCommand(app *cli.App) *cobra.Command {
	var o changing
	cmd := &cobra.Command{
		Use: "delete NAME", Aliases: []string{"rm"}, Short: "Delete a mirror whose topics are writable or deleted",
		Long: `Delete a mirror whose topics are writable or deleted.

Its topics, group offsets and ACLs stay. The source is no longer watched for a forgotten producer, and verify is no longer possible.`,
		Example:           "  chronikctl mirror delete kafka1 --dry-run\n  chronikctl mirror delete kafka1 --yes",
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: command.CompleteFirst(completeMirrors(app)),
		RunE: func(cmd *cobra.Command, args []string) error {
			return o.run(cmd.Context(), app, func(ctx context.Context, c *metaclient.Client) error {
				return orNext(deleteMirror(ctx, app, c, &o, args[0]), "chronikctl mirror status")
			})
		},
	}
	o.register(cmd, true)
	return cmd
}

func deleteMirror(ctx context.Context, app *cli.App, c *metaclient.Client, o *changing, name string) error {
	if name == "" {
		return cli.Usagef("the mirror's name is empty")
	}
	s := scope{mirror: name}
	m, err := s.find(ctx, app, c)
	if err != nil {
		return err
	}
	req := &chronikapi.ChangeMirrorRequest{Action: chronikapi.MirrorDelete, Mirror: name, ValidateOnly: true}
	if _, err := ask(ctx, app, c.ChangeMirror, req); err != nil {
		if readOnly := m.TopicNames(func(t *health.MirrorTopic) bool { return !t.Writable() }); len(readOnly) > 0 {
			return orNext(err, cli.Lines(fmt.Sprintf("%s   (keeps the topics)\n%s   (for each topic that is not needed)", s.command("mirror promote", m), cli.Ctl("topic delete", readOnly[0]))))
		}
		return err
	}
	for _, f := range m.Findings(app.Now()) {
		if f.Code == health.MirrorSourceGrew || f.Code == health.MirrorRecordsLost || f.Code == health.MirrorCopyDamaged {
			app.Hintf("▲ %s", f.Text)
		}
	}
	proceed, err := app.Confirm(o.change, fmt.Sprintf("Delete mirror %s and stop watching its source?", name), "")
	if err != nil {
		return err
	}
	result := command.ItemResult{Name: name, Result: "would be deleted", Detail: "its topics, group offsets and ACLs stay"}
	if proceed {
		req.ValidateOnly, result.Result = false, "deleted"
		if _, err := ask(ctx, app, c.ChangeMirror, req); err != nil {
			return err
		}
	}
	return command.FinishNamed(app, &o.out, "MirrorDeleteResult", "mirror", []command.ItemResult{result})
}
