package manifest

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/ctl/history"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

type applyOptions struct {
	out    cli.Output
	change cli.Change
	prune  []string
	allow  bool
	reason string
}

// NewApplyCommand returns `chronikctl apply`.
func NewApplyCommand(app *cli.App) *cobra.Command {
	o := applyOptions{out: cli.Output{Formats: []cli.Format{cli.Table, cli.Wide, cli.JSON, cli.YAML}}}
	cmd := &cobra.Command{
		Use: "apply FILE", Short: "Make topics, settings, ACLs and quotas match a file", Args: cobra.ExactArgs(1),
		Long: `Make topics, settings, ACLs and quotas match a YAML file such as chronikctl export prints; - is standard input. This needs Chronik.

  cluster: {log.retention.ms: 3d}
  topicDefaults: {retention.bytes: 100GiB}   # retention and compaction of the listed topics, unless they or cluster set it
  topics: [{name: orders, partitions: 12, replicationFactor: 3, settings: {retention.ms: 7d}}]
  acls: [{principal: "User:anna", operation: read, resource: topic, name: log-, pattern: prefixed}]   # also permission, host
  quotas: [{user: anna, clientId: <default>, limits: {producer_byte_rate: 10MiB}}]   # or address

The command shows the plan and asks. All steps are one change, which is refused if the plan has changed meanwhile. A listed topic or
quota loses the settings that the file does not give it; anything else is only deleted by --prune. Another replication factor and fewer
partitions are reported, not applied (exit code 5). --dry-run exits with 10 if the cluster differs from the file.
A value of topicDefaults is set on a topic only where the defaults of this cluster differ, or cannot be read.
A file can have 16 MiB, 10,000 topics, 50,000 ACLs, and 10,000 quotas.`,
		Example: "  chronikctl export | chronikctl apply - --dry-run\n  chronikctl export | chronikctl apply - --prune 'topic/log-*' --yes",
		RunE:    func(cmd *cobra.Command, args []string) error { return o.run(cmd.Context(), app, args[0]) },
	}
	o.out.Register(cmd)
	o.change.Register(cmd)
	cmd.Flags().StringArrayVar(&o.prune, "prune", nil, "delete what the file lacks in this `scope`: topic/PREFIX*, acl/PREFIX* (of the resource's name) or quota/*; can be repeated")
	cmd.Flags().BoolVar(&o.allow, "allow-data-loss", false, "permit steps that can lose records")
	cmd.Flags().StringVar(&o.reason, "reason", "", "reason to record in the metadata history")
	return cmd
}

// read returns the file with the scopes of --prune. A file that is cut short or was exported in part must not delete what it lacks.
func (o *applyOptions) read(name string, in io.Reader) (*file, error) {
	if name == "-" {
		name = "standard input"
	} else {
		opened, err := os.Open(name)
		if err != nil {
			return nil, cli.Failf("%v", err)
		}
		defer func() { _ = opened.Close() }() // it is only read
		in = opened
	}
	f, err := readFile(name, in)
	if err != nil {
		return nil, err
	}
	for _, scope := range o.prune {
		kind, pattern, _ := strings.Cut(scope, "/")
		prefix, starred := strings.CutSuffix(pattern, "*")
		switch kind += "s"; {
		case !starred || strings.ContainsAny(prefix, "*?[") || kind != chronikapi.ApplyTopics && kind != chronikapi.ApplyACLs && scope != "quota/*":
			return nil, cli.Usagef("--prune %s: must be topic/PREFIX*, acl/PREFIX* or quota/*", scope)
		case len(f.seen) == 0 && kind != chronikapi.ApplyQuotas: // such as the export of an empty cluster
			f.fail(1, "the file lists nothing, so --prune would delete all of %s; for that, use chronikctl %s delete",
				scope, strings.TrimSuffix(kind, "s"))
		case f.node(f.top[kind], yaml.SequenceNode, kind).Kind == 0:
			f.fail(f.top.line(kind, 1), "--prune %s needs a list of %s in the file; to delete all, add %[2]s: []", scope, kind)
		}
		f.request.Prune = append(f.request.Prune, chronikapi.ApplyScope{Kind: kind, Prefix: prefix})
	}
	return f, f.err
}

// send sends the request, and adds the line to a refusal.
func (f *file) send(parent context.Context, app *cli.App, c *metaclient.Client) (*chronikapi.ApplyResponse, error) {
	ctx, cancel := context.WithTimeout(parent, app.Timeout+chronikapi.ApplyTime)
	defer cancel()
	resp, err := c.Apply(ctx, &f.request)
	if err != nil && resp != nil && resp.ErrorIndex >= 0 && int(resp.ErrorIndex) < len(f.places[resp.ErrorList]) {
		at := f.places[resp.ErrorList][resp.ErrorIndex]
		err = &cli.Error{Code: cli.ExitCode(err), What: fmt.Sprintf("%s:%d", f.name, at.settings.line(resp.ErrorField, at.line)), Err: err}
	}
	return resp, err
}

func (o *applyOptions) run(ctx context.Context, app *cli.App, name string) error {
	f, err := o.read(name, app.In)
	if err != nil {
		return err
	}
	c, err := command.Connect(ctx, app)
	if err != nil {
		return err
	}
	defer c.Close()
	c.SetReason(o.reason)
	reading, cancel := context.WithTimeout(ctx, app.Timeout+chronikapi.ApplyTime)
	defer cancel()
	if err := f.resolveDefaults(reading, c); err != nil {
		return err
	}
	f.request.ValidateOnly = true
	plan, err := f.send(ctx, app, c)
	has := func(is func(chronikapi.ApplyStep) bool) bool { return slices.ContainsFunc(plan.Steps, is) }
	switch {
	case err != nil:
		return err
	case len(plan.Steps) == 0:
		return o.print(app, plan, "the cluster matches the file", cli.ExitOK)
	case o.change.DryRun:
		command.NoteTrashed(ctx, app, c, topicsOf(plan, chronikapi.StepCreateTopic), false)
		return o.print(app, plan, "dry run: nothing was changed", cli.ExitNo)
	case !has(func(s chronikapi.ApplyStep) bool { return s.Kind != chronikapi.StepNone }):
		return o.print(app, plan, "nothing was changed", cli.ExitPartial)
	}
	for _, line := range history.ApplyLines(plan.Steps, o.out.Format == cli.Wide) {
		app.Hintf("%s", line)
	}
	created := topicsOf(plan, chronikapi.StepCreateTopic)
	command.NoteTrashed(ctx, app, c, created, true)
	word, lossy := "", has(func(s chronikapi.ApplyStep) bool { return s.Class == string(metadata.UndoLossy) })
	switch {
	case has(func(s chronikapi.ApplyStep) bool { return s.Denied != "" }):
		return &cli.Error{Code: cli.ExitDenied, What: "some steps need permissions that you lack; nothing was changed"}
	case lossy && !o.allow:
		return app.Retype(cli.Failf("some steps can lose records; nothing was changed"), "if that is intended", "--allow-data-loss")
	case lossy:
		if word, err = command.ClusterName(ctx, app, c); err != nil {
			return err
		}
	}
	if _, err := app.Confirm(o.change, "Apply these changes?", word); err != nil {
		return err
	}
	mayRestore := len(c.Unrestorable(ctx, topicsOf(plan, chronikapi.StepDeleteTopic))) == 0
	f.request.ValidateOnly, f.request.Digest, f.request.AllowLoss = false, plan.Digest, lossy
	done, err := f.send(ctx, app, c)
	if err != nil {
		return err
	}
	code, undo := cli.ExitOK, cli.Ctl("cluster rollback").With("--undo", done.First)
	if has(func(s chronikapi.ApplyStep) bool { return s.Kind == chronikapi.StepNone }) {
		code = cli.ExitPartial
	}
	if has(func(s chronikapi.ApplyStep) bool { return strings.HasPrefix(s.Entity, "acl/") }) {
		undo = undo.With("--only", "topics,settings,acls")
	}
	if done.First < 0 { // somebody else has taken the steps meanwhile
		return o.print(app, done, "nothing was changed", code)
	}
	next := "undoing it needs permissions that you lack"
	if mayRestore && c.MayRollBack(ctx, created) {
		next = fmt.Sprintf("to undo it: %s", undo)
	}
	return o.print(app, done, fmt.Sprintf("● applied in one step, offset %d.     %s", done.First, next), code)
}

// topicsOf returns the topics of the steps of one kind.
func topicsOf(plan *chronikapi.ApplyResponse, kind string) (names []string) {
	for i := range plan.Steps {
		if plan.Steps[i].Kind == kind {
			names = append(names, strings.TrimPrefix(plan.Steps[i].Entity, "topic/"))
		}
	}
	return names
}

// stepDoc is a step in documents. Command makes a change that apply only reports.
type stepDoc struct {
	Kind       string  `json:"kind"`
	Class      string  `json:"class"`
	Entity     string  `json:"entity"`
	Field      string  `json:"field"`
	Now        *string `json:"now"`
	After      *string `json:"after"`
	Reason     string  `json:"reason,omitempty"`
	Undo       string  `json:"undo,omitempty"`
	UndoReason string  `json:"undoReason,omitempty"`
	Denied     string  `json:"denied,omitempty"`
	Command    string  `json:"command,omitempty"`
}

// print prints a plan or a result, and returns an error with the exit code.
func (o *applyOptions) print(app *cli.App, r *chronikapi.ApplyResponse, end string, code int) error {
	doc := struct {
		Done  bool      `json:"done"`
		First int64     `json:"first"` // offsets of the change, -1 if nothing was done
		Last  int64     `json:"last"`
		Steps []stepDoc `json:"steps"`
	}{r.First >= 0, r.First, r.Last, []stepDoc{}}
	var lines []string
	if !doc.Done && len(r.Steps) > 0 {
		lines = history.ApplyLines(r.Steps, o.out.Format == cli.Wide)
	}
	for _, s := range r.Steps {
		d := stepDoc{s.Kind, s.Class, s.Entity, s.Field, history.Text(s.Now), history.Text(s.After), s.Reason, s.Undo, s.UndoReason, s.Denied, ""}
		if s.Kind == chronikapi.StepNone && s.Field == "replication-factor" {
			alter := cli.Ctl("topic alter", strings.TrimPrefix(s.Entity, "topic/")).With("-r", s.After.Text).String()
			d.Command, lines = app.Connection().Add(alter), append(lines, "to change the replication factor: "+alter)
		}
		doc.Steps = append(doc.Steps, d)
	}
	err := app.Print(&o.out, cli.View{Kind: "Apply", Doc: doc, Text: func(w io.Writer, _ cli.Style) (err error) {
		for _, line := range append(lines, end) {
			_, err = fmt.Fprintln(w, cli.Printable(line))
		}
		return err
	}})
	if err != nil || code == cli.ExitOK {
		return err
	}
	return cli.SilentExit(code)
}
