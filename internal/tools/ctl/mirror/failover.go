package mirror

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// failoverWarnings apply to every failover (X13).
var failoverWarnings = []string{
	"A transaction that wrote to several partitions may survive in part.",
	"Positions saved outside groups (Flink, Streams' local state, Connect's source offsets) may be ahead of the data, and need resetting.",
}

func failoverCommand(app *cli.App) *cobra.Command {
	var o changing
	s := scope{patterns: true}
	cmd := &cobra.Command{
		Use: "failover TOPIC...|--all", Short: "Make topics writable without the source, losing what is not copied",
		Long: `Make topics writable without the source. Records that are not copied yet are lost, and open transactions are aborted.
` + patternHelp + `

Use it when the source is gone, or to get past a halt or a hanging transaction; otherwise use promote. It shows the last known lag and
asks for the mirror's name. It cannot be undone. Consumers continue from the offsets that were copied last, and may repeat records.`,
		Example: "  chronikctl mirror failover --all --dry-run\n  chronikctl mirror failover orders --yes",
		RunE: func(cmd *cobra.Command, _ []string) error {
			return o.run(cmd.Context(), app, func(ctx context.Context, c *metaclient.Client) error {
				return orNext(failover(ctx, app, c, &o, &s), "chronikctl mirror status")
			})
		},
	}
	o.register(cmd, true)
	s.registerWithAll(app, cmd)
	return cmd
}

func failover(ctx context.Context, app *cli.App, c *metaclient.Client, o *changing, s *scope) error {
	m, err := s.find(ctx, app, c)
	if err != nil {
		return err
	}
	w := newCutOver(app, c, s, m, true)
	r, err := w.plan(ctx)
	if err != nil {
		return err
	}
	plan := w.result(r)
	done := plan.names(chronikapi.MirrorPromoted, chronikapi.MirrorFailedOver)
	if len(done) > 0 && len(done) == len(plan.Topics) {
		if !o.change.DryRun {
			plan.State = chronikapi.CutOverDone
		}
		return app.Print(&o.out, plan.view("MirrorFailoverResult", plan.writable(done, "already writable")))
	}
	w.warn(failoverWarnings)
	if m.Source == chronikapi.SourceReachable && !slices.ContainsFunc(m.Topics, func(t health.MirrorTopic) bool { return s.has(&t) && t.State == chronikapi.MirrorHalted }) {
		w.warn([]string{"The source last answered " + span(m.SourceAgeMs).Text + " ago. If it still does, a promotion copies the rest first: " +
			s.command("mirror promote", m).String()})
	}
	plan.Warnings = w.warnings
	if o.change.DryRun {
		defer app.Hintf("dry run: nothing was changed")
		return app.Print(&o.out, plan.view("MirrorFailoverResult", lossText(plan)))
	}
	text := lossText(plan)
	for _, line := range text[:len(text)-1] {
		app.Hintf("%s", line)
	}
	if o.change.Yes {
		app.Hintf("%s", text[len(text)-1])
	}
	if _, err := app.Confirm(o.change, text[len(text)-1]+" Fail over?", m.Name); err != nil {
		return err
	}
	if r, err = w.wait(ctx); err != nil {
		return err
	}
	doc := w.result(r)
	for i, t := range doc.Topics { // what was lost is known only from the plan
		if at := slices.IndexFunc(plan.Topics, func(p cutOverTopic) bool { return p.Topic == t.Topic }); at >= 0 {
			doc.Topics[i] = plan.Topics[at]
			doc.Topics[i].State = t.State
		}
	}
	return app.Print(&o.out, doc.view("MirrorFailoverResult", doc.writable(doc.names(), "writable")))
}

// lossText describes the plan of a failover. Its last line sums up the loss.
func lossText(plan *cutOverResult) []string {
	var lag, age, transactions, unknown int64
	var names, lagging, damaged []string
	for _, t := range plan.Topics {
		if t.State == chronikapi.MirrorPromoted || t.State == chronikapi.MirrorFailedOver {
			continue
		}
		names = append(names, t.Topic)
		lag, age, transactions, unknown = lag+max(0, t.Lag), max(age, t.AgeMs), transactions+max(0, t.OpenTransactions), unknown+int64(max(0, t.UnknownPartitions))
		if t.Damaged > 0 {
			damaged = append(damaged, fmt.Sprintf("%s (%s)", t.Topic, cli.Plural(t.Damaged, "offset")))
		}
		if t.Lag > 0 {
			lagging = append(lagging, fmt.Sprintf("%s (%s)", t.Topic, cli.Count(t.Lag)))
		}
	}
	text := []string{fmt.Sprintf("Failover of %s of mirror %s: %s", cli.Plural(len(names), "topic"), plan.Mirror, some(names))}
	if len(lagging) > 0 {
		text = append(text, "Records that are not copied: "+some(lagging))
	}
	if len(damaged) > 0 {
		text = append(text, "Offsets that are damaged here, or were discarded: "+some(damaged))
	}
	if slices.ContainsFunc(plan.Topics, func(t cutOverTopic) bool { return t.AgeMs >= 0 }) {
		text = append(text, "The lag was last known "+span(age).Text+" ago. What the source has received since is missing too.")
	}
	loss := "No record is known to be missing"
	switch {
	case lag == 1:
		loss = "At least 1 record is missing"
	case lag > 1:
		loss = "At least " + cli.Count(lag) + " records are missing"
	case len(damaged) > 0:
		loss = "Some copied records are damaged or discarded"
	}
	loss += "; " + cli.Plural(transactions, "transaction") + " will be aborted."
	if unknown > 0 {
		loss += " Nothing is known about " + cli.Plural(unknown, "partition") + "."
	}
	return append(text, loss)
}
