package history

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
	"github.com/chronik-io/chronik/internal/uuid"
)

type rollbackOptions struct {
	out      cli.Output
	change   cli.Change
	undo     string
	toOffset string
	toTime   string
	by       string
	only     []string
	planOut  string
	apply    string
	allow    bool
	recreate bool
	reason   string
}

func NewRollbackCommand(app *cli.App) *cobra.Command {
	o := rollbackOptions{out: cli.Output{Formats: []cli.Format{cli.Table, cli.Wide, cli.JSON, cli.YAML, cli.Name}}}
	cmd := &cobra.Command{
		Use: "rollback (--undo FROM..TO | --to-offset N | --to-time T | --apply FILE)", Short: "Undo changes to topics, settings and permissions",
		Long: `Undo changes to topics, settings and permissions.

--undo undoes the changes at some offsets of the metadata log, --to-offset and --to-time everything since. Fields that were changed again afterwards
keep their values. The command shows the plan and asks. If somebody changes something in the plan before you answer, nothing is done.
All steps are one change, which can be undone in the same way.

Deleted topics come back from the trash with their records. Steps that can lose records need --allow-data-loss: topics that were created go to the
trash, or a retention or compaction lag becomes shorter. Partitions are never removed, replicas only move with --only placement, and permissions
only change with --only acls.

--only takes settings, topics, placement, acls, safe, the name of a setting, or an entity such as topic/orders, config/broker/2 or
acl/topic/literal/orders, which may contain wildcards.`,
		Example: "  chronikctl metadata tail --from @-10m --summary     # shows the offsets and the authors\n  chronikctl cluster rollback --undo 12 --dry-run\n" +
			"  chronikctl cluster rollback --to-offset 12 --only retention.ms --dry-run",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return rollBack(cmd.Context(), app, &o) },
	}
	o.out.Register(cmd)
	o.change.Register(cmd)
	f := cmd.Flags()
	f.StringVar(&o.undo, "undo", "", "undo the changes at these `offsets`: FROM..TO, or one offset for the whole change there")
	f.StringVar(&o.toOffset, "to-offset", "", "undo everything after this `offset`")
	f.StringVar(&o.toTime, "to-time", "", "undo everything after this `time`, such as -10m or 2026-01-02T15:04:05Z")
	f.StringVar(&o.by, "by", "", "only changes by this `author`: a principal, client id or address")
	f.StringSliceVar(&o.only, "only", nil, "only these `steps`: settings, topics, placement, acls, safe, retention.ms, topic/orders")
	f.StringVar(&o.planOut, "plan-out", "", "write the plan to this `file` instead of applying it")
	f.StringVar(&o.apply, "apply", "", "apply the plan in this `file`")
	f.BoolVar(&o.allow, "allow-data-loss", false, "permit steps that can lose records")
	f.BoolVar(&o.recreate, "recreate-empty", false, "recreate deleted topics whose records are gone")
	f.StringVar(&o.reason, "reason", "", "reason to record in the metadata history")
	_ = cmd.RegisterFlagCompletionFunc("by", command.CompleteAuthors(app))
	_ = cmd.RegisterFlagCompletionFunc("only", command.CompleteUndoSelectors(app))
	cmd.MarkFlagsOneRequired("undo", "to-offset", "to-time", "apply")
	cmd.MarkFlagsMutuallyExclusive("undo", "to-offset", "to-time", "apply")
	for _, other := range []string{"by", "only", "recreate-empty", "plan-out"} {
		cmd.MarkFlagsMutuallyExclusive("apply", other)
	}
	return cmd
}

func rollBack(ctx context.Context, app *cli.App, o *rollbackOptions) error {
	for _, term := range o.only {
		if err := metadata.CheckUndoSelector(term); err != nil {
			return cli.Usagef("--only %v", err)
		}
	}
	c, err := command.Connect(ctx, app)
	if err != nil {
		return err
	}
	defer c.Close()
	c.SetReason(o.reason)
	p, err := planRollback(ctx, app, c, o)
	if err != nil {
		return err
	}
	view := newRollbackView(p.Plan)
	if len(p.Plan.Steps)+len(p.Plan.Kept) == 0 {
		if err := explainNoSteps(ctx, app, c, p); err != nil {
			return err
		}
	}
	final := warnOfFinalDeletes(ctx, app, c, p.Plan)
	switch {
	case o.planOut != "":
		if err := writePlan(o.planOut, p); err != nil {
			return err
		}
		apply := cli.Ctl("cluster rollback").With("--apply", o.planOut)
		if o.allow {
			apply = apply.With("--allow-data-loss")
		}
		app.Hintf("plan written; to apply it: %s", apply)
		return view.print(app, &o.out, "")
	case o.change.DryRun:
		return view.print(app, &o.out, "dry run: nothing was changed")
	case view.steps == 0:
		if err := view.print(app, &o.out, "nothing to undo"); err != nil || view.leftOut == 0 {
			return err
		}
		return cli.SilentExit(cli.ExitFailed)
	}
	for _, line := range view.lines(o.out.Format == cli.Wide) {
		app.Hintf("%s", line)
	}
	if err := confirmRollback(ctx, app, c, o, view); err != nil {
		return err
	}
	mayRestore := len(c.Unrestorable(ctx, p.Plan.topics(metadata.UndoDelete))) == 0
	done, err := requestRollback(ctx, app, c, p, o.allow, false)
	if err != nil {
		return outdated(err, o)
	}
	view = newRollbackView(newRollbackDoc(done))
	if view.lossy > 0 {
		app.Hintf("a redo does not bring back records that have been deleted by then")
	}
	text := fmt.Sprintf("● undone in one step, offset %d.     to redo it: %s", done.First, view.redo(done.First))
	if !mayRestore || !c.MayRollBack(ctx, p.Plan.topics(metadata.UndoRestore, metadata.UndoRecreate)) {
		text = fmt.Sprintf("● undone in one step, offset %d.     redoing it needs permissions that you lack", done.First)
	}
	if final {
		text = fmt.Sprintf("● undone in one step, offset %d.     the trash does not keep all deleted topics, so there is no full redo", done.First)
	}
	if err := view.print(app, &o.out, text); err != nil || view.leftOut == 0 {
		return err
	}
	return cli.SilentExit(cli.ExitPartial)
}

// topics returns the topics of the steps of some kinds.
func (d *rollbackDoc) topics(kinds ...metadata.UndoKind) (names []string) {
	for i := range d.Steps {
		if s := &d.Steps[i]; slices.Contains(kinds, metadata.UndoKind(s.Kind)) {
			names = append(names, nameOnly(s.Entity))
		}
	}
	return names
}

// warnOfFinalDeletes names the topics of a plan that the trash would not keep (F11), and reports whether there is one.
func warnOfFinalDeletes(parent context.Context, app *cli.App, c *metaclient.Client, plan *rollbackDoc) bool {
	names := plan.topics(metadata.UndoDelete)
	if len(names) == 0 {
		return false
	}
	ctx, cancel := app.WithTimeout(parent)
	defer cancel()
	topics, unlisted := c.RequireTopics(ctx, names...)
	var ids []uuid.UUID
	for _, t := range topics {
		ids = append(ids, uuid.UUID(t.ID))
	}
	forecast, err := c.ForecastTrash(ctx, ids, uuid.UUID{})
	if err = cmp.Or(unlisted, err); err != nil {
		app.Hintf("▲ deleting the topics may be final: %s", err.Error())
		return false
	}
	final := command.WarnOfTrash(app, forecast)
	return slices.ContainsFunc(ids, func(id uuid.UUID) bool { return final[id] })
}

// explainNoSteps says why a plan is empty. With --only, it shows what the flag leaves out.
func explainNoSteps(ctx context.Context, app *cli.App, c *metaclient.Client, p *plannedRollback) error {
	if p.Request.Only != "" {
		all := &plannedRollback{Request: p.Request}
		all.Request.Only = ""
		planned, err := requestRollback(ctx, app, c, all, false, true)
		if err != nil && cli.ExitCode(err) != cli.ExitDenied {
			return err
		}
		if err != nil || len(planned.Steps)+len(planned.Kept) > 0 {
			p.Plan.Reason = fmt.Sprintf("--only %s selects none of the changes at offsets %d to %d", p.Request.Only, p.Plan.From, p.Plan.To)
			if err == nil {
				p.Plan.unselected = newRollbackView(newRollbackDoc(planned)).lines(false)
			}
			return nil
		}
	}
	p.Plan.Reason = "everything is as it was before these changes, or they are the cluster's own, such as elections"
	if p.Request.By != "" {
		p.Plan.Reason = fmt.Sprintf("%s made none of these changes, or they have been undone", p.Request.By)
	}
	return nil
}

// confirmRollback asks for confirmation. If records can be lost, the user must type the cluster's name.
func confirmRollback(ctx context.Context, app *cli.App, c *metaclient.Client, o *rollbackOptions, view *rollbackView) error {
	word := ""
	if view.guarded > 0 {
		if !o.allow {
			return cli.Failf("%s can lose records; nothing was changed", cli.Plural(view.lossy, "step")).WithNext("add --allow-data-loss, or --only safe to leave them out")
		}
		var err error
		if word, err = command.ClusterName(ctx, app, c); err != nil {
			return err
		}
	}
	_, err := app.Confirm(o.change, "Undo these changes?", word)
	return err
}

// planRollback asks the cluster for the plan, or reads it from a file.
func planRollback(parent context.Context, app *cli.App, c *metaclient.Client, o *rollbackOptions) (*plannedRollback, error) {
	ctx, cancel := app.WithTimeout(parent)
	defer cancel()
	m, err := c.BrokerMetadata(ctx)
	if err != nil {
		return nil, metaclient.Explain("read the cluster's id", err)
	}
	if o.apply != "" {
		p, err := readPlan(o.apply, m.Cluster)
		if err != nil {
			return nil, err
		}
		return p, checkPlan(parent, app, c, p, o)
	}
	r := rollbackRequest{By: o.by, Only: strings.Join(o.only, ","), Recreate: o.recreate}
	if r.From, r.To, err = o.offsets(ctx, app, c); err != nil {
		return nil, err
	}
	p := &plannedRollback{Kind: rollbackPlanKind, Version: 1, Cluster: m.Cluster, Request: r}
	planned, err := requestRollback(parent, app, c, p, false, true)
	if err != nil {
		return nil, err
	}
	p.Plan = newRollbackDoc(planned)
	return p, nil
}

// offsets returns the offsets of the first and the last change to undo; -1 for everything since the first.
func (o *rollbackOptions) offsets(ctx context.Context, app *cli.App, c *metaclient.Client) (from, to int64, err error) {
	if o.undo != "" {
		first, last, ranged := strings.Cut(o.undo, "..")
		if !ranged {
			last = first
		}
		from, err = strconv.ParseInt(first, 10, 64)
		if err == nil {
			to, err = strconv.ParseInt(last, 10, 64)
		}
		if err != nil || from < 0 || to < from {
			return 0, 0, cli.Usagef("--undo %s: must be FROM..TO or one offset", o.undo).WithNext("chronikctl metadata tail --from @-1h --summary   (shows the offsets)")
		}
		return from, to, nil
	}
	p := past{app: app, c: c}
	if o.toTime != "" {
		r, err := p.at(ctx, "@"+strings.TrimPrefix(o.toTime, "@"))
		if err != nil {
			return 0, 0, err
		}
		return r.Image.Offset() + 1, -1, nil
	}
	last, err := p.offset(ctx, o.toOffset)
	return last + 1, -1, err
}

func requestRollback(parent context.Context, app *cli.App, c *metaclient.Client, p *plannedRollback, allow, dryRun bool) (*chronikapi.RollbackResponse, error) {
	ctx, cancel := context.WithTimeout(parent, max(app.Timeout, rollbackTimeout))
	defer cancel()
	req := &chronikapi.RollbackRequest{From: p.Request.From, To: p.Request.To, By: p.Request.By, Only: p.Request.Only, RecreateEmpty: p.Request.Recreate,
		AllowLoss: allow, ValidateOnly: dryRun}
	if !dryRun {
		req.Digest, req.At = p.Plan.Digest, p.Plan.At
	}
	return c.Rollback(ctx, req)
}

// outdated adds the next step to the refusal of a plan that is outdated.
func outdated(err error, o *rollbackOptions) error {
	var e *cli.Error
	if errors.As(err, &e) && e.Next == "" && errors.Is(err, kerr.InvalidUpdateVersion) {
		e.Next = "run the command again to see the new plan"
		if o.apply != "" {
			e.Next = "write a new plan: " + planAgain(o.apply).String()
		}
	}
	return err
}
