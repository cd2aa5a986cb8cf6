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
It refuses a copy with damaged records, or with discarded ones that mirror accept has not accepted.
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
	var damage copyDamage
	if r.State == chronikapi.CutOverDone {
		damage = checkDamage(ctx, app, c, doc.names(chronikapi.MirrorPromoted))
		w.warn(damage.warnings())
		doc.Warnings = health.NotNil(w.warnings)
		doc.Lockout = lockout(m, doc.names(chronikapi.MirrorPromoted))
		if bare := slices.DeleteFunc(doc.names(chronikapi.MirrorPromoted), func(t string) bool { return !slices.Contains(r.WithoutACL, t) }); len(bare) > 0 {
			w.warn([]string{"the lock-out would be the first ACL of " + some(bare) + " on the source: readers that no ACL allows lose access there, " +
				"and the mirror's login needs Describe to keep watching"})
			doc.Warnings, doc.KeepWatching = w.warnings, keepWatching(m, r.SourceUser, bare)
		}
		if !m.ACLs && len(doc.Lockout) > 0 {
			w.warn([]string{"this mirror does not read the source's ACLs: where the lock-out is a topic's first ACL, readers lose access there, " +
				"and the mirror's login needs Describe to keep watching"})
			doc.Warnings = w.warnings
		}
	}
	if err := app.Print(&o.out, doc.view("MirrorPromoteResult", promoteText(doc, m, damage))); err != nil {
		return err
	}
	blocked := findBlockingDamage(doc, m)
	if r.State == chronikapi.CutOverGaveUp && len(blocked.topics) > 0 {
		e := cli.Failf("cannot promote: %s; the topics are still copied and read-only", blocked.cause())
		e.Next = strings.Join(append(blocked.remedies(m), w.again.String()+"   (afterwards)"), "\n")
		return e
	}
	if r.State == chronikapi.CutOverGaveUp {
		return cli.Failf("gave up waiting; the topics are still copied and read-only").WithNext(
			"%s   (after stopping the clients on the source, or removing the obstacle)\n%s   (if the source is gone; may lose records)",
			w.again, s.command("mirror failover", m).With("--dry-run"))
	}
	if o.change.DryRun && len(blocked.topics) > 0 {
		app.Hintf("next: %s", cli.Lines(strings.Join(blocked.remedies(m), "\n      ")))
	}
	if o.change.DryRun {
		app.Hintf("dry run: nothing was changed")
	}
	if caveat := lockoutCaveat(m.Bootstrap); caveat != "" && len(doc.Lockout) > 0 {
		app.Hintf("warning: %s", caveat)
	}
	return nil
}

func promoteText(r *cutOverResult, m *health.Mirror, damage copyDamage) []string {
	switch {
	case len(r.Topics) == 0 && r.State != chronikapi.CutOverGaveUp:
		return []string{"Mirror " + r.Mirror + " has no topic to promote."}
	case r.State == chronikapi.CutOverPlanned:
		return planText(r, m)
	case r.State == chronikapi.CutOverGaveUp:
		return prefixed("✗ ", r.Obstacles)
	}
	var complete, grown, lost, accepted, unwatched, damaged, unchecked []string
	lacks := map[string]bool{}
	for _, t := range r.Topics {
		lacks[t.Topic] = t.Lag > 0
	}
	for _, name := range r.names(chronikapi.MirrorPromoted) {
		switch t := m.Topic(name); {
		case slices.Contains(damage.damaged, name):
			damaged = append(damaged, name)
		case t != nil && t.SourceGrown > 0:
			grown = append(grown, name)
		case t != nil && t.Lost > 0:
			lost = append(lost, name)
		case lacks[name]:
			accepted = append(accepted, name)
		case t != nil && t.NotWatched:
			unwatched = append(unwatched, name)
		case slices.Contains(damage.unchecked, name):
			unchecked = append(unchecked, name)
		default:
			complete = append(complete, name)
		}
	}
	text := slices.Concat(r.writable(complete, "complete and writable"),
		r.writable(damaged, "writable, but with damaged records"),
		r.writable(unchecked, "writable, but could not be checked for damage"),
		r.writable(grown, "writable, but without the records that the source has got since the promotion"),
		r.writable(lost, "writable, but without the records that the source deleted before they were copied"),
		r.writable(accepted, "writable, but without some records of the source"),
		r.writable(unwatched, "writable, but may lack later records: the source is not watched"),
		r.writable(r.names(chronikapi.MirrorFailedOver), "writable after a failover, and may lack records"))
	if len(r.Lockout) == 0 {
		return text
	}
	text = append(text, "To lock a forgotten producer out of the source, if it checks permissions, add your login to one of these:",
		"  Kafka:    "+r.Lockout[0], "  Chronik:  "+r.Lockout[1])
	if len(r.KeepWatching) == 0 {
		return text
	}
	return append(text, "Then let the mirror keep watching the source:", "  Kafka:    "+r.KeepWatching[0], "  Chronik:  "+r.KeepWatching[1])
}

// planText says what a promotion would do, and which of its topics need none.
func planText(r *cutOverResult, m *health.Mirror) (text []string) {
	var moved, pending []string
	for _, name := range r.names() {
		if t := m.Topic(name); t != nil && (t.State == chronikapi.MirrorPromoted || t.State == chronikapi.MirrorFailedOver) {
			moved = append(moved, name)
		} else {
			pending = append(pending, name)
		}
	}
	if len(moved) > 0 {
		text = append(text, "Already cut over: "+some(moved))
	}
	if blocked := findBlockingDamage(r, m); len(blocked.topics) > 0 { // the topics are promoted together
		text = append(text, "Would not promote "+some(pending)+": "+blocked.cause()+".")
		return append(text, prefixed("✗ ", r.Obstacles)...)
	}
	if len(pending) > 0 {
		text = append(text, "Would promote "+some(pending)+", once the source has not changed for 10 s.")
	}
	return append(text, prefixed("Would wait: ", r.Obstacles)...)
}

// lockout returns the commands that deny everybody to write to topics on the source. They name each topic, because the source may
// have others that the mirror cannot see (X20).
func lockout(m *health.Mirror, topics []string) []string {
	return onSource(m, topics, "--deny-principal 'User:*' --operation Write", cli.Ctl("acl create", "*", "write", prefixed("topic/", topics)).With("--deny"))
}

// keepWatching returns the commands that let the mirror's user describe topics that a lock-out would hide from it.
func keepWatching(m *health.Mirror, user string, topics []string) []string {
	if user == "" {
		return nil
	}
	return onSource(m, topics, "--allow-principal "+cli.Quote("User:"+user)+" --operation Describe", cli.Ctl("acl create", user, "describe", prefixed("topic/", topics)))
}

// onSource returns a command for Kafka and one for Chronik, which add an ACL to topics on the source.
func onSource(m *health.Mirror, topics []string, kafkaFlags string, ctl cli.Command) []string {
	if len(topics) == 0 || len(m.Bootstrap) == 0 {
		return nil
	}
	from := cli.Quote(strings.Join(m.Bootstrap, ","))
	kafka := "kafka-acls.sh --bootstrap-server " + from + " --add " + kafkaFlags
	for _, topic := range topics {
		kafka += " --topic=" + cli.Quote(topic) // a name may begin with a dash
	}
	// With -b before the command, the flags that reach this cluster are not added.
	program, rest, _ := strings.Cut(ctl.String(), " ")
	return []string{kafka, program + " -b " + from + " " + rest}
}
