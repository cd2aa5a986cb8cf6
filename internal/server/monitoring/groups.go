package monitoring

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
)

var (
	descLag           = describe("group_lag_records", "records that a group coordinated here has yet to read; absent while that is unknown", "group", "topic")
	descLagUnknown    = describe("group_lag_unknown_partitions", "partitions of a group's topics whose end is not known", "group")
	descMembers       = describe("group_members", "members of a group coordinated here", "group")
	descLagComplete   = describe("group_lag_complete", "1 if this node could read all groups that it coordinates")
	descUnnamedGroups = describe("metrics_unnamed_groups", "groups over metrics_max_groups, which are summed as "+other)

	descGroups      = describe("coordinator_groups", "groups coordinated here", "type", "state")
	descTypeMembers = describe("coordinator_members", "members of the groups coordinated here", "type")
	descRebalances  = describe("coordinator_rebalances_total", "rebalances that have begun in groups coordinated here", "type")
)

// collect reports the groups within the limits by name, and the sum of the others.
func (l lags) collect(ch chan<- prometheus.Metric, limits Limits) {
	groups := l.groups
	if len(groups) > limits.Groups {
		groups = slices.SortedFunc(slices.Values(groups), byActivity)
	}
	named := min(len(groups), limits.Groups)
	for _, g := range groups[:named] {
		g.collect(ch, groupLabel(g.name), min(topicsPerGroup, limits.Topics))
	}
	if len(groups) > named {
		sumOf(groups[named:]).collect(ch, other, 0)
	}
	ch <- gauge(descUnnamedGroups, len(groups)-named)
	ch <- prometheus.MustNewConstMetric(descLagComplete, prometheus.GaugeValue, oneIf(l.complete))
	for _, c := range l.census {
		for state, n := range c.Groups {
			ch <- gauge(descGroups, n, c.Kind.String(), state)
		}
		ch <- gauge(descTypeMembers, c.Members, c.Kind.String())
		ch <- prometheus.MustNewConstMetric(descRebalances, prometheus.CounterValue, float64(c.Rebalances), c.Kind.String())
	}
}

// byActivity puts the groups with members first, in a stable order, and then those that have committed last. So abandoned groups displace
// neither a running group nor one whose consumers have just died.
func byActivity(a, b groupLag) int {
	active := func(g groupLag) int64 {
		if g.members > 0 {
			return math.MaxInt64
		}
		return g.commitMs
	}
	if c := cmp.Compare(active(b), active(a)); c != 0 {
		return c
	}
	return strings.Compare(a.name, b.name)
}

// sumOf returns groups as one, with one topic.
func sumOf(groups []groupLag) groupLag {
	sum := groupLag{topics: []topicLag{{}}}
	for _, g := range groups {
		sum.members += g.members
		for _, t := range g.topics {
			sum.topics[0].add(t.lag)
		}
	}
	return sum
}

// collect reports a group with its first topics by name, and the sum of the others.
func (g groupLag) collect(ch chan<- prometheus.Metric, label string, namedTopics int) {
	ch <- gauge(descMembers, g.members, label)
	topics := g.topics
	if len(topics) > namedTopics {
		topics = slices.SortedFunc(slices.Values(topics), func(a, b topicLag) int { return strings.Compare(a.topic, b.topic) })
		rest := topicLag{topic: other}
		for _, t := range topics[namedTopics:] {
			rest.add(t.lag)
		}
		topics = append(topics[:namedTopics], rest)
	}
	unknown := 0
	for _, t := range topics {
		if unknown += t.unknown; t.unknown == 0 {
			ch <- gauge(descLag, t.records, label, t.topic)
		}
	}
	ch <- gauge(descLagUnknown, unknown, label)
}
