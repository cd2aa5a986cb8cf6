package mirror

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/health"
)

// mostTopics is how many topics of a mirror the table has, unless they are named or the output is wide.
const mostTopics = 25

func (o *statusOptions) write(w io.Writer, st cli.Style, doc *statusResult) error {
	var b strings.Builder
	if len(doc.Mirrors) == 0 {
		b.WriteString(st.Dim("no mirrors   ("+createHint+")") + "\n")
	}
	wide := o.out.Format == cli.Wide
	for i, m := range doc.Mirrors {
		if i > 0 {
			b.WriteString("\n")
		}
		fmt.Fprintf(&b, "%s %s\n\n", st.Bold("Mirror "+cli.Printable(m.Name)), cli.Printable(headline(&m)))
		shown, more := m, ""
		if !wide && !o.partitions && !o.groups && len(o.topics) == 0 && len(m.Topics) > mostTopics {
			shown.Topics = slices.SortedStableFunc(slices.Values(m.Topics), byUrgency)
			more = fmt.Sprintf("and %s   (-o wide lists all)", health.MirrorStates(shown.Topics[mostTopics:]))
			shown.Topics = shown.Topics[:mostTopics]
		}
		if m.Source == chronikapi.SourceUnreachable && !wide { // the finding below has the error once
			shown.Topics = slices.Clone(shown.Topics)
			for i := range shown.Topics {
				shown.Topics[i].Error = ""
			}
		}
		if err := o.grid(shown).Write(&b, st, wide); err != nil {
			return err
		}
		if more != "" {
			b.WriteString(st.Dim(more) + "\n")
		}
		if text := notes(&m, wide); len(text) > 0 {
			if err := lines(append([]string{""}, text...))(&b, st); err != nil {
				return err
			}
		}
	}
	command.WriteFindings(&b, st, doc.Findings)
	_, err := io.WriteString(w, b.String())
	return err
}

// byUrgency puts first what is wrong, and then what lags most.
func byUrgency(a, b health.MirrorTopic) int {
	rank := func(t *health.MirrorTopic) int {
		switch {
		case t.State == chronikapi.MirrorHalted, t.SourceGrown > 0, t.Lost > 0, t.Discarded > 0, t.Damaged > 0:
			return 0
		case t.State == chronikapi.MirrorClosing, t.State == chronikapi.MirrorUnknown, t.Error != "":
			return 1
		case t.Writable():
			return 3
		}
		return 2
	}
	return cmp.Or(cmp.Compare(rank(&a), rank(&b)), cmp.Compare(b.Lag, a.Lag))
}

// headline follows the name of a mirror.
func headline(m *health.Mirror) string {
	if m.Deleted {
		return "is deleted. Its topics were restored from the trash; failover makes them writable."
	}
	summary := m.Summary()
	return fmt.Sprintf("from %s: %s", strings.Join(m.Bootstrap, ","), summary.Text())
}

// notes returns the lines below the table: groups, and what is not copied or not certain.
func notes(m *health.Mirror, all bool) []string {
	text := groupLines(m)
	for _, kind := range []struct {
		label string
		items []string
	}{
		{"Skipped: ", skipLines(m.Skipped)},
		{"Deleted here, and not copied again: ", listed(m.Excluded)},
		{"Unverified, because no record that both sides have was left to compare: ", listed(m.TopicNames(func(t *health.MirrorTopic) bool { return t.Unverified > 0 }))},
		{"Group offsets do not wait for: ", listed(m.TopicNames(func(t *health.MirrorTopic) bool { return t.Ignored > 0 }))},
		{"ACLs differ: ", m.ACLDifferences},
		{"Trying again: ", recentErrors(m)},
		{"▲ ", m.Warnings},
	} {
		if n := len(kind.items) - mostListed; n > 0 && !all {
			kind.items = append(kind.items[:mostListed:mostListed], fmt.Sprintf("%s more   (-o wide lists all)", cli.Count(int64(n))))
		}
		text = append(text, prefixed(kind.label, kind.items)...)
	}
	return text
}

// recentErrors returns the errors of rounds and of settings that have not lasted long enough to be findings.
func recentErrors(m *health.Mirror) []string {
	if m.Source == chronikapi.SourceUnreachable {
		return nil
	}
	findings := m.Findings(time.Time{})
	return slices.DeleteFunc(slices.Compact([]string{m.RoundError, m.SettingsError}), func(text string) bool {
		return text == "" || slices.ContainsFunc(findings, func(f health.Finding) bool { return strings.Contains(f.Text, text) })
	})
}

func listed(names []string) []string {
	if len(names) == 0 {
		return nil
	}
	return []string{some(names)}
}

func groupLines(m *health.Mirror) []string {
	var text []string
	if m.RoundAgeMs >= 0 && m.GroupCount >= 0 && !m.Deleted {
		text = append(text, fmt.Sprintf("Group offsets, as the source had them %s ago: %s of %s equal", span(m.RoundAgeMs).Text, count(m.EqualGroups), count(m.GroupCount)))
	} else if len(m.TopicNames((*health.MirrorTopic).Active)) > 0 {
		text = append(text, "Group offsets have not been copied yet.")
	}
	for _, kind := range [][2]string{
		{chronikapi.MirrorGroupEqual, "equal"},
		{chronikapi.MirrorGroupBehind, "behind"},
		{chronikapi.MirrorUnknown, "unknown, because the source is not being read"},
		{chronikapi.MirrorGroupMembers, "not overwritten, because they have members here"},
		{chronikapi.MirrorGroupCommitted, "not overwritten, because they have committed here (group delete-offsets resumes the copying)"},
	} {
		var names []string
		for _, g := range m.Groups {
			if g.State == kind[0] {
				names = append(names, g.Group)
			}
		}
		text = append(text, prefixed("  "+kind[1]+": ", listed(names))...)
	}
	return text
}

func topicDetail(t *health.MirrorTopic) string {
	var halt, watch string
	if t.NotWatched {
		watch = "the source is not watched"
	}
	if i := slices.IndexFunc(t.Partitions, func(p health.MirrorPartition) bool { return p.Halt != nil }); i >= 0 {
		halt = fmt.Sprintf("partition %d, %s", t.Partitions[i].Partition, t.Partitions[i].Halt.Describe())
	}
	return join(halt, counted(int64(t.Halted)-1, "%s more halted"), t.Error, counted(t.SourceGrown, "the source has grown by %s since"), watch,
		withUnit(int64(t.Damaged), "partition", "damaged"),
		withUnit(t.Discarded, "offset", "discarded"),
		withUnit(t.Lost, "offset", "lost"),
		withUnit(t.AcceptedMissing, "offset", "missing (accepted)"),
		withUnit(int64(t.Unverified), "partition", "unverified"),
		withUnit(int64(t.Ignored), "partition", "ignored by group offsets"),
		withUnit(t.SkippedOffsets, "offset", "skipped"))
}

func partitionDetail(p *health.MirrorPartition) string {
	var parts []string
	if p.Halt != nil {
		parts = append(parts, p.Halt.Describe())
	}
	if p.CutOverOffset >= 0 {
		parts = append(parts, fmt.Sprintf("cut over at offset %d", p.CutOverOffset))
	}
	if p.Unverified {
		parts = append(parts, "unverified")
	}
	if p.Ignored {
		parts = append(parts, "ignored by group offsets")
	}
	return join(append(parts, p.Error, counted(p.OpenTransactions, "open transactions: %s"), withUnit(p.SkippedOffsets, "offset", "skipped"))...)
}

// counted formats a number, or returns nothing unless it is positive.
func counted(n int64, format string) string {
	if n <= 0 {
		return ""
	}
	return fmt.Sprintf(format, cli.Count(n))
}

// withUnit returns a phrase such as "3 offsets lost", or nothing unless n is positive.
func withUnit(n int64, unit, state string) string {
	if n <= 0 {
		return ""
	}
	return cli.Plural(n, unit) + " " + state
}

func join(parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(s string) bool { return s == "" }), "; ")
}
