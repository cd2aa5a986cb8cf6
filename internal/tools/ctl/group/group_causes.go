package group

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// lagCause is a fact that explains the lag of a group. Code is stable.
type lagCause struct {
	Code string `json:"code"`
	Text string `json:"text"`
}

const (
	stallMs = 30_000 // six times the clients' default interval between commits
	// A partition is hot if it has hotPercent of the group's lag, and at least hotRecords.
	hotPercent = 80
	hotRecords = 100
)

// stalled reports whether a partition has unread records and no recent commit. An old commit is normal if the records are new.
func stalled(p *metaclient.GroupPartition) bool {
	return p.Lag > 0 && p.CommitAgeMs != nil && *p.CommitAgeMs >= stallMs && (p.BehindMs < 0 || p.BehindMs >= stallMs)
}

// lagCauses returns what is known about why a group lags, and nothing if no lag was found.
func lagCauses(g *metaclient.Group, now time.Time) (causes []lagCause) {
	if g.Lag <= 0 || g.CaughtUp() {
		return nil
	}
	add := func(code, format string, args ...any) {
		causes = append(causes, lagCause{code, fmt.Sprintf(format, args...)})
	}
	lagging := func(matches func(*metaclient.GroupPartition) bool) []metaclient.GroupPartition {
		return slices.DeleteFunc(slices.Clone(g.Partitions), func(p metaclient.GroupPartition) bool { return p.Unread() <= 0 || !matches(&p) })
	}
	switch g.State {
	case "Empty":
		if age := newestCommit(g.Partitions); age >= 0 { // consumers that assign partitions themselves commit without being members
			add("no-members", "the group has no members; its last commit was %s ago", command.Behind(age))
		} else {
			add("no-members", "the group has no members")
		}
	case "PreparingRebalance", "CompletingRebalance", "Assigning", "Reconciling":
		add("rebalance", "the group is rebalancing, and partitions that change hands are not read meanwhile")
	case "Stable":
		known := slices.ContainsFunc(g.Members, func(m metaclient.GroupMember) bool { return m.Partitions > 0 || len(m.Topics) > 0 })
		if some := lagging(func(p *metaclient.GroupPartition) bool { return p.ClientID+p.Host == "" }); known && len(some) > 0 {
			add("unassigned", "no member is assigned %s", partitionNames(some))
		}
	}
	if g.HasMembers() && g.Type != metaclient.ShareGroup {
		if some := lagging(stalled); len(some) > 0 {
			age := newestCommit(some)
			add("no-commits", "no commit for %s, since %s, in %s", command.Behind(age), now.Add(-time.Duration(age)*time.Millisecond).UTC().Format(time.RFC3339), partitionNames(some))
		}
		if some := lagging(func(p *metaclient.GroupPartition) bool { return p.Committed < 0 }); len(some) > 0 {
			add("no-offset", "no offset is committed in %s, so all records there count as lag", partitionNames(some))
		}
	}
	if hot := hotPartition(g); hot != "" {
		add("hot-partition", "%s", hot)
	}
	switch {
	case len(causes) > 0:
	case g.Type != metaclient.ShareGroup && newestCommit(g.Partitions) < 0:
		add("unknown", "no cause is evident, but the times of commits are unknown; group watch shows whether the lag shrinks")
	default:
		add("unknown", "no cause is evident; group watch shows whether the lag shrinks")
	}
	return causes
}

// newestCommit returns the lowest age of a commit in milliseconds, or -1 if none is known.
func newestCommit(partitions []metaclient.GroupPartition) int64 {
	age := int64(-1)
	for i := range partitions {
		if ms := partitions[i].CommitAgeMs; ms != nil && (age < 0 || *ms < age) {
			age = *ms
		}
	}
	return age
}

// hotPartition describes the partition that has most of the lag, or returns "". Its share of the records tells skewed keys from a slow member.
func hotPartition(g *metaclient.Group) string {
	hot := slices.MaxFunc(g.Partitions, func(a, b metaclient.GroupPartition) int { return cmp.Compare(a.Lag, b.Lag) })
	partitions, records := 0, int64(0)
	for _, p := range g.Partitions {
		if p.Topic == hot.Topic {
			partitions, records = partitions+1, records+p.End-p.Start
		}
	}
	if g.LagError != "" || partitions < 2 || records <= 0 || hot.Unread() < hotRecords || hot.Lag*100 < g.Lag*hotPercent {
		return ""
	}
	return fmt.Sprintf("%s-%d has %d %% of the lag, and %d %% of the records in the %d partitions of its topic", hot.Topic, hot.Partition, hot.Lag*100/g.Lag,
		(hot.End-hot.Start)*100/records, partitions)
}

func partitionNames(some []metaclient.GroupPartition) string {
	first := fmt.Sprintf("%s-%d", some[0].Topic, some[0].Partition)
	if len(some) == 1 {
		return first
	}
	return first + " and " + cli.Plural(len(some)-1, "other partition")
}
