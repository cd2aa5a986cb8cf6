package mirror

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

func promoteCommand(app *cli.App) *cobra.Command {
	var o changing
	s := scope{patterns: true}
	cmd := &cobra.Command{
		Use: "promote TOPIC...|--all", Short: "Finish the copy of topics and open them for writes",
		Long: `Finish the copy of topics and open them for writes. Stop their producers and consumers on the source first.
` + patternHelp + `

Waits until the topics and their group offsets have not changed on the source for 10 s, everything is copied, and no transaction is open.
After a minute it gives up with exit code 1, names the obstacle, and has changed nothing. Ctrl-C ends the wait.
It returns when the topics are writable. That cannot be undone: they no longer follow the source.
A producer that still writes to the source is not stopped, so the command prints the ACL that locks it out.`,
		Example: "  chronikctl mirror promote orders --dry-run\n  chronikctl mirror promote orders\n  chronikctl mirror promote --all --reason 'move to Chronik'",
		RunE: func(cmd *cobra.Command, _ []string) error {
			return o.run(cmd.Context(), app, func(ctx context.Context, c *metaclient.Client) error {
				return orNext(promote(ctx, app, c, &o, &s), "chronikctl mirror status")
			})
		},
	}
	o.register(cmd, false)
	s.registerWithAll(app, cmd)
	return cmd
}

func promote(ctx context.Context, app *cli.App, c *metaclient.Client, o *changing, s *scope) error {
	m, err := s.find(ctx, app, c)
	if err != nil {
		return err
	}
	w := newCutOver(app, c, s, m, false)
	step := w.wait
	if o.change.DryRun {
		step = w.plan
	}
	r, err := step(ctx)
	if err != nil {
		return err
	}
	doc := w.result(r)
	if r.State == chronikapi.CutOverDone {
		doc.Lockout = lockout(m, doc.names(chronikapi.MirrorPromoted))
	}
	if err := app.Print(&o.out, doc.view("MirrorPromoteResult", promoteText(doc, m))); err != nil {
		return err
	}
	if r.State == chronikapi.CutOverGaveUp {
		return cli.Failf("gave up waiting; the topics are still copied and read-only").WithNext(
			"%s   (after stopping the clients on the source, or removing the obstacle)\n%s   (if the source is gone; may lose records)",
			w.again, s.command("mirror failover", m).With("--dry-run"))
	}
	if o.change.DryRun {
		app.Hintf("dry run: nothing was changed")
	}
	if caveat := lockoutCaveat(m.Bootstrap); caveat != "" && len(doc.Lockout) > 0 {
		app.Hintf("warning: %s", caveat)
	}
	return nil
}

func promoteText(r *cutOverResult, m *health.Mirror) []string {
	switch {
	case len(r.Topics) == 0 && r.State != chronikapi.CutOverGaveUp:
		return []string{"Mirror " + r.Mirror + " has no topic to promote."}
	case r.State == chronikapi.CutOverPlanned:
		return append([]string{"Would promote " + some(r.names()) + ", once the source has not changed for 10 s."}, prefixed("Would wait: ", r.Obstacles)...)
	case r.State == chronikapi.CutOverGaveUp:
		return prefixed("✗ ", r.Obstacles)
	}
	var complete, grown, lost []string
	for _, name := range r.names(chronikapi.MirrorPromoted) {
		switch t := m.Topic(name); {
		case t != nil && t.SourceGrown > 0:
			grown = append(grown, name)
		case t != nil && t.Lost > 0:
			lost = append(lost, name)
		default:
			complete = append(complete, name)
		}
	}
	text := slices.Concat(r.writable(complete, "complete and writable"),
		r.writable(grown, "writable, but without the records that the source has got since the promotion"),
		r.writable(lost, "writable, but without the records that the source deleted before they were copied"),
		r.writable(r.names(chronikapi.MirrorFailedOver), "writable after a failover, and may lack records"))
	if len(r.Lockout) == 0 {
		return text
	}
	return append(text, "To lock a forgotten producer out of the source, if it checks permissions, add your login to one of these:",
		"  Kafka:    "+r.Lockout[0], "  Chronik:  "+r.Lockout[1])
}

// lockout returns the commands that deny everybody to write to topics on the source. X11 does not copy this ACL.
func lockout(m *health.Mirror, topics []string) []string {
	if len(topics) == 0 || len(m.Bootstrap) == 0 {
		return nil
	}
	whole := len(m.TopicPatterns)+len(m.Excluded)+int(m.HiddenTopics) == 0 && len(topics) >= len(m.Topics) &&
		!slices.ContainsFunc(m.Skipped, func(s health.MirrorSkip) bool { return s.Setting == "" })
	if whole && len(topics) > mostListed {
		topics = []string{"*"}
	}
	from := cli.Quote(strings.Join(m.Bootstrap, ","))
	kafka := "kafka-acls.sh --bootstrap-server " + from + " --add --deny-principal 'User:*' --operation Write"
	for _, topic := range topics {
		kafka += " --topic=" + cli.Quote(topic) // a name may begin with a dash
	}
	// With -b before the command, the flags that reach this cluster are not added.
	program, rest, _ := strings.Cut(cli.Ctl("acl create", "*", "write", prefixed("topic/", topics)).With("--deny").String(), " ")
	return []string{kafka, program + " -b " + from + " " + rest}
}
