package health

import (
	"fmt"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

const (
	// FarBehind is the age from which the records or the group offsets of a mirror count as outdated.
	FarBehind = 5 * time.Minute
	// mirrorPatience is how long an error is retried, or a cut-over may take, before it is a finding.
	mirrorPatience = time.Minute
)

// judgeMirrors adds the findings of all mirrors. They are notes: the cluster itself is sound, and a script that waits for a healthy
// cluster between two restarts must not depend on another cluster.
func (s *Status) judgeMirrors(f *Facts) {
	for i := range f.Mirrors {
		s.Mirrors = append(s.Mirrors, f.Mirrors[i].Summary())
		s.Findings = append(s.Findings, f.Mirrors[i].Findings(f.Now)...)
	}
}

// Findings returns what is wrong with a mirror, with at most one finding of each code.
func (m *Mirror) Findings(now time.Time) []Finding {
	all := []Finding{m.halted(), m.stuck(now), m.grown(), m.unreachable()}
	all = append(all, m.lost(), m.damaged(), m.unchecked(), m.skipped(), m.accessDiffers())
	if m.Source != chronikapi.SourceUnreachable { // which would be the cause of these
		all = append(all, m.behind(), m.staleOffsets(), m.staleSettings())
	}
	all = append(all, m.diverged())
	all = slices.DeleteFunc(all, func(f Finding) bool { return f.Code == "" })
	for i := range all {
		all[i].Severity, all[i].Mirror, all[i].Text = Healthy, m.Name, "mirror "+m.Name+": "+all[i].Text
	}
	return all
}

// Describe says where and why a partition is halted.
func (h *MirrorHalt) Describe() string {
	if h.Offset < 0 {
		return h.Text
	}
	return fmt.Sprintf("offset %d: %s", h.Offset, h.Text)
}

func (m *Mirror) halted() Finding {
	count, first, next := int(m.HiddenHalted), "", ""
	for i := range m.Topics {
		t := &m.Topics[i]
		if t.State != chronikapi.MirrorHalted {
			continue
		}
		count += int(t.Halted)
		if at := slices.IndexFunc(t.Partitions, func(p MirrorPartition) bool { return p.Halt != nil }); at >= 0 && first == "" {
			next, first = t.Partitions[at].Halt.next(t.Topic), fmt.Sprintf("%s-%d, %s", t.Topic, t.Partitions[at].Partition, t.Partitions[at].Halt.Describe())
		}
	}
	switch {
	case count == 0:
		return Finding{}
	case first == "":
		return Finding{Code: MirrorHalted, Text: "copying has halted in " + Plural(count, "partition") + " that this user may not describe",
			Next: "chronikctl mirror status   (as a super user)"}
	}
	return Finding{Code: MirrorHalted, Text: fmt.Sprintf("copying has halted in %s (%s)", Plural(count, "partition"), first), Next: next}
}

// next returns the ways out of a halt. If the source's topic is gone, the copy may be the last one, and recopy would put it in the trash.
func (h *MirrorHalt) next(topic string) string {
	resume := cli.Ctl("mirror resume", topic).String() + "   (checks again)\n"
	if metadata.HaltCode(h.Code) == metadata.HaltTombstones {
		resume = cli.Ctl("mirror resume", topic).With("--force").String() + "   (accepts that deleted keys remain)\n"
	}
	if code := metadata.HaltCode(h.Code); code == metadata.HaltMissing || code == metadata.HaltOtherCluster {
		return resume + cli.Ctl("mirror failover", topic).With("--dry-run").String() + "   (if the source's topic is gone for good)"
	}
	return resume + cli.Ctl("mirror recopy", topic).String() + "   (copies the topic from the beginning)"
}

func (m *Mirror) stuck(now time.Time) Finding {
	names := m.TopicNames(func(t *MirrorTopic) bool {
		return t.State == chronikapi.MirrorClosing && t.CutOverMs > 0 && now.Sub(time.UnixMilli(t.CutOverMs)) > mirrorPatience
	})
	if len(names) == 0 {
		return Finding{}
	}
	return Finding{Code: MirrorCutOverStuck, Text: "the cut-over of " + some(names) + " has not ended after a minute, so some partitions are still read-only",
		Next: "chronikctl partition status   (it ends by itself once each partition has a leader and enough in-sync replicas)"}
}

func (m *Mirror) grown() Finding {
	names := m.TopicNames(func(t *MirrorTopic) bool { return t.SourceGrown > 0 })
	if len(names) == 0 {
		return Finding{}
	}
	var offsets int64
	for i := range m.Topics {
		offsets += max(0, m.Topics[i].SourceGrown)
	}
	return Finding{Code: MirrorSourceGrew, Text: fmt.Sprintf("the source has grown by %s in %s since the cut-over; those records are not here", cli.Plural(offsets, "offset"), some(names)),
		Next: "stop the producer that still writes to the source, and send its records here again\n" +
			cli.Ctl("mirror verify", names[0]).String() + "   (names the first such record of each partition)" + m.accept("afterwards")}
}

func (m *Mirror) unreachable() Finding {
	if m.Source != chronikapi.SourceUnreachable {
		return Finding{}
	}
	text := "the source cannot be read"
	if m.SourceAgeMs >= 0 {
		text += ", and last answered " + ageText(m.SourceAgeMs) + " ago"
	}
	next := "check the source, the network and the mirror's login; copying continues by itself\n" +
		cli.Ctl("mirror failover").With("--all").With("--mirror", m.Name).With("--dry-run").String() + "   (if the source is gone for good)"
	if len(m.Topics) > 0 && m.HiddenTopics == 0 && len(m.TopicNames((*MirrorTopic).Writable)) == len(m.Topics) {
		next = cli.Ctl("mirror delete", m.Name).String() + "   (all of its topics are writable)"
	}
	return Finding{Code: MirrorSourceUnreachable, Text: text + because(m.SourceError), Next: next}
}

// behind reports topics that have fallen behind, or whose fetches keep failing. A first copy is behind by nature.
func (m *Mirror) behind() Finding {
	var worst *MirrorTopic
	names := m.TopicNames(func(t *MirrorTopic) bool {
		late := t.State == chronikapi.MirrorFollowing && t.BehindMs > FarBehind.Milliseconds()
		failing := t.Active() && t.State != chronikapi.MirrorHalted && t.Error != "" && (t.AgeMs < 0 || t.AgeMs > mirrorPatience.Milliseconds())
		if (late || failing) && (worst == nil || t.BehindMs > worst.BehindMs) {
			worst = t
		}
		return late || failing
	})
	if worst == nil {
		return Finding{}
	}
	text := "cannot copy " + some(names)
	if worst.BehindMs > FarBehind.Milliseconds() {
		text = "the copy of " + some(names) + " is up to " + ageText(worst.BehindMs) + " behind"
	}
	return Finding{Code: MirrorBehind, Text: text + because(worst.Error),
		Next: cli.Ctl("mirror status", worst.Topic).With("--partitions").String() + "   (then check the source's quotas and rights, the network, and the disks here)"}
}

func (m *Mirror) staleOffsets() Finding {
	following := m.TopicNames(func(t *MirrorTopic) bool { return t.State == chronikapi.MirrorFollowing })
	failing := m.RoundError != "" && (m.RoundAgeMs < 0 || m.RoundAgeMs > mirrorPatience.Milliseconds())
	if len(following) == 0 || !failing && m.RoundAgeMs <= FarBehind.Milliseconds() {
		return Finding{}
	}
	text := "group offsets have not been copied yet"
	if m.RoundAgeMs >= 0 {
		text = "group offsets have not been copied for " + ageText(m.RoundAgeMs)
	}
	return Finding{Code: MirrorOffsetsStale, Text: text + because(m.RoundError),
		Next: cli.Ctl("mirror status").With("--mirror", m.Name).With("--partitions").String() + "   (offsets wait for partitions that lag or have an open transaction)"}
}

// diverged reports the groups that work on both clusters (X22).
func (m *Mirror) diverged() Finding {
	var names []string
	for _, g := range m.Groups {
		if g.Diverged {
			names = append(names, g.Group)
		}
	}
	if len(names) == 0 {
		return Finding{}
	}
	return Finding{Code: MirrorGroupDiverged, Text: "offsets advance on the source, but are not copied for groups that have been used here: " + some(names),
		Next: "if the group has moved here, stop its consumers on the source; otherwise stop those here, and delete its offsets in the copied topics:\n" +
			cli.Ctl("group describe", names[0]).String() + "   (lists the topics for group delete-offsets)"}
}

func (m *Mirror) staleSettings() Finding {
	if m.SettingsError == "" || m.SettingsAgeMs >= 0 && m.SettingsAgeMs <= 2*mirrorPatience.Milliseconds() {
		return Finding{}
	}
	return Finding{Code: MirrorSettingsStale, Text: "new topics, settings and ACLs are not being copied" + because(m.SettingsError),
		Next: "remove the cause, such as a missing right of the mirror's user on the source; the mirror tries again every 30 s"}
}

func ageText(ms int64) string { return cli.Age(time.Duration(ms) * time.Millisecond) }

func because(cause string) string {
	if cause == "" {
		return ""
	}
	return ": " + cause
}
