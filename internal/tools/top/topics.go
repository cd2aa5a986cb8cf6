package top

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/tools/health"
)

// topicRow is a topic with the state of its partitions.
type topicRow struct {
	TopicRate
	replicas int // of each partition
	worst    trouble
	troubled int // partitions in that state
}

// trouble is the state of a partition, the worst first.
type trouble int

const (
	offline trouble = iota
	unreadable
	underMinISR
	leaderFull
	repairing
	underReplicated
	atMinISR
	fine
)

var troubleWords = [...]string{"offline", "unreadable", "under min ISR", "disk full", "repairing", "under-replicated", "at min ISR", "ok"}

func troubleOf(p *health.Partition) trouble {
	switch {
	case p.Offline:
		return offline
	case slices.Contains(p.Damaged, p.Leader):
		return unreadable
	case p.UnderMinISR:
		return underMinISR
	case p.LeaderFull:
		return leaderFull
	case len(p.Damaged) > 0:
		return repairing
	case p.UnderReplicated:
		return underReplicated
	case p.AtMinISR:
		return atMinISR
	}
	return fine
}

// health renders a state. count is the number of partitions in it, or 0 for a single partition.
func (t theme) health(x trouble, n int) cell {
	text := troubleWords[x]
	if n > 0 && x != fine {
		text = count(n) + " " + text
	}
	switch {
	case x <= leaderFull:
		return cell{t.glyphs.bad + " " + text, t.bad}
	case x < fine:
		return cell{t.glyphs.warn + " " + text, t.warn}
	}
	return cell{t.glyphs.good + " " + text, t.good}
}

func newTopicList() list[topicRow] {
	return list[topicRow]{name: func(r *topicRow) string { return r.Name }, orders: []order[topicRow]{
		{"records/s", func(a, b topicRow) int { return cmp.Compare(b.Steady, a.Steady) }},
		{"size", func(a, b topicRow) int { return cmp.Compare(b.Bytes, a.Bytes) }},
		{"health", func(a, b topicRow) int {
			return cmp.Or(cmp.Compare(a.worst, b.worst), cmp.Compare(b.troubled, a.troubled))
		}},
		{"records", func(a, b topicRow) int { return cmp.Compare(b.Records, a.Records) }},
		{"partitions", func(a, b topicRow) int { return cmp.Compare(b.Partitions, a.Partitions) }},
		{"name", func(a, b topicRow) int { return strings.Compare(a.Name, b.Name) }},
	}}
}

// partitions returns the partitions of the displayed state of the cluster, by topic and number.
func (m *model) partitions() []health.Partition {
	if m.asOfEvent() != nil {
		return m.status().Partitions
	}
	return m.snap.Partitions
}

// ratesOf returns what was sampled of a topic. Past states have no samples.
func (m *model) ratesOf(topic string) *TopicRate {
	i, ok := slices.BinarySearchFunc(m.snap.Topics, topic, func(t TopicRate, name string) int { return strings.Compare(t.Name, name) })
	if !ok || m.asOfEvent() != nil {
		return &TopicRate{TopicGauge: TopicGauge{Name: topic, Bytes: -1, Records: -1}, Rate: -1, Steady: -1}
	}
	return &m.snap.Topics[i]
}

// selectTopics returns the topics that the filter selects. Internal ones are shown only with a filter, as long as they are healthy.
func (m *model) selectTopics() []topicRow {
	out := make([]topicRow, 0, len(m.snap.Topics))
	all := m.partitions()
	if len(all) == 0 && m.asOfEvent() == nil { // recordings of older versions
		for _, t := range m.snap.Topics {
			out = append(out, topicRow{TopicRate: t, worst: fine})
		}
	}
	for len(all) > 0 {
		n := 1
		for n < len(all) && all[n].Topic == all[0].Topic {
			n++
		}
		r := topicRow{TopicRate: *m.ratesOf(all[0].Topic), replicas: len(all[0].Replicas) - len(all[0].Adding), worst: fine}
		r.Partitions, r.Internal = n, all[0].Internal
		for i := range all[:n] {
			switch x := troubleOf(&all[i]); {
			case x < r.worst:
				r.worst, r.troubled = x, 1
			case x == r.worst:
				r.troubled++
			}
		}
		out, all = append(out, r), all[n:]
	}
	return slices.DeleteFunc(out, func(r topicRow) bool {
		if m.filter.empty() {
			return r.Internal && r.worst == fine
		}
		return !m.filter.matchRow(r.Name, "topic", r.Name, "state", troubleWords[r.worst])
	})
}

// partitionRow is a partition with its samples, which are -1 if they are not known.
type partitionRow struct {
	health.Partition
	rate                float64
	records, bytes, end int64
}

func newPartitionList() list[partitionRow] {
	return list[partitionRow]{name: func(r *partitionRow) string { return fmt.Sprintf("%09d", r.Partition.Partition) }, orders: []order[partitionRow]{
		{"number", func(a, b partitionRow) int { return cmp.Compare(a.Partition.Partition, b.Partition.Partition) }},
		{"records/s", func(a, b partitionRow) int { return cmp.Compare(b.rate, a.rate) }},
		{"size", func(a, b partitionRow) int { return cmp.Compare(b.bytes, a.bytes) }},
		{"health", func(a, b partitionRow) int { return cmp.Compare(troubleOf(&a.Partition), troubleOf(&b.Partition)) }},
		{"leader", func(a, b partitionRow) int { return cmp.Compare(a.Leader, b.Leader) }},
	}}
}

// selectPartitions returns the partitions of the open topic that the filter selects.
func (m *model) selectPartitions() []partitionRow {
	var out []partitionRow
	all := m.partitions()
	rates := m.ratesOf(m.item)
	from, _ := slices.BinarySearchFunc(all, m.item, func(p health.Partition, name string) int { return strings.Compare(p.Topic, name) })
	for _, p := range all[from:] {
		if p.Topic != m.item {
			break
		}
		r := partitionRow{Partition: p, rate: -1, records: -1, bytes: -1, end: -1}
		if i := int(p.Partition); i < len(rates.Extents) && i < len(rates.Rates) && i < len(rates.Sizes) {
			x := rates.Extents[i]
			r.rate, r.records, r.end, r.bytes = rates.Rates[i], x.End-x.Start, x.End, rates.Sizes[i]
			if x.End < 0 {
				r.rate, r.records = -1, -1
			}
		}
		number := fmt.Sprint(p.Partition)
		if m.filter.empty() || m.filter.matchRow(number, "state", troubleWords[troubleOf(&p)], "leader", fmt.Sprint(p.Leader), "node", fmt.Sprint(p.Replicas)) {
			out = append(out, r)
		}
	}
	return out
}

// behind returns how many records a replica lacks, or -1 if it is not known.
func (m *model) lagOf(p *health.Partition, node int32) int64 {
	for _, r := range m.snap.Lagging {
		if r.Node == node && r.Partition == p.Partition && r.Topic == p.Topic {
			return r.Behind
		}
	}
	return -1
}
