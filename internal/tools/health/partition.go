package health

import (
	"fmt"
	"maps"
	"slices"
)

// Assess derives the health of a partition from its leader, replicas and ISR. up reports whether a node answers; minISR is the topic's
// min.insync.replicas, or -1 if it is not known.
func (p *Partition) Assess(up func(node int32) bool, minISR int) {
	p.Live, p.MinISR = []int32{}, -1
	for _, id := range p.ISR {
		if up(id) {
			p.Live = append(p.Live, id)
		}
	}
	replicas := max(len(p.Replicas)-len(p.Adding), 1)
	if minISR >= 0 {
		p.MinISR = min(minISR, replicas) // as Kafka does for topics with fewer replicas
	}
	live := len(p.Live)
	p.Offline = p.Leader < 0 || !up(p.Leader)
	p.UnderReplicated = live < replicas
	p.UnderMinISR = p.MinISR >= 0 && live < p.MinISR
	p.AtMinISR = p.MinISR >= 0 && replicas > p.MinISR && live == p.MinISR
}

// AnyNode is the up function for Assess when only the metadata is known: all leaders and in-sync replicas count as up.
func AnyNode(int32) bool { return true }

// partitionName is a partition in a finding.
type partitionName struct {
	name     string
	internal bool
}

// troubled are the unhealthy partitions, by kind of problem.
type troubled struct {
	offline, underReplicated, underMinISR, unreadable, repairing []partitionName
	offlineNodes                                                 map[int32]bool // nodes that are not up and hold replicas of offline partitions
	stranded                                                     bool           // an offline partition has no in-sync replica that is up
	impaired                                                     bool           // the leader of an under-replicated partition is full or damaged
}

// assess fills in the partitions and their counts.
func (s *Status) assess(f *Facts) *troubled {
	t := &troubled{offlineNodes: map[int32]bool{}}
	damaged := f.damaged()
	s.Partitions = slices.Grow(s.Partitions, len(f.Partitions))
	for _, p := range f.Partitions {
		minISR, known := f.MinISR[p.Topic]
		if !known {
			minISR = -1
		}
		p.Assess(f.up, minISR)
		p.LeaderFull = !p.Offline && f.Node(p.Leader).DiskFull
		name := partitionName{p.name(), p.Internal}
		if p.Hidden {
			s.Hidden = append(s.Hidden, p)
		} else {
			if p.Damaged = damaged[name.name]; p.Damaged == nil {
				p.Damaged = []int32{}
			}
			s.Partitions = append(s.Partitions, p)
		}
		s.count(f, &p)
		t.add(f, &p, name)
	}
	return t
}

// count adds a partition to the sums.
func (s *Status) count(f *Facts, p *Partition) {
	if p.Hidden && p.Partition == 0 {
		s.Counts.HiddenTopics++
	}
	s.Counts.Replicas += len(p.Replicas)
	for _, id := range p.Replicas {
		f.Node(id).Replicas++
	}
	if p.Leader >= 0 {
		f.Node(p.Leader).Leaders++
	}
	for _, c := range []struct {
		is bool
		n  *int
	}{{p.Offline, &s.Counts.Offline}, {p.UnderMinISR && !p.Offline, &s.Counts.UnderMinISR}, {p.UnderReplicated, &s.Counts.UnderReplicated},
		{p.AtMinISR, &s.Counts.AtMinISR}, {len(p.Damaged) > 0, &s.Counts.Damaged}} {
		if c.is {
			*c.n++
		}
	}
	if p.MinISR >= 0 {
		s.tolerates(len(p.Live) - p.MinISR)
	}
}

func (t *troubled) add(f *Facts, p *Partition, name partitionName) {
	switch {
	case slices.Contains(p.Damaged, p.Leader):
		t.unreadable = append(t.unreadable, f.withDamage(name, p, p.Leader))
	case len(p.Damaged) > 0:
		t.repairing = append(t.repairing, f.withDamage(name, p, p.Damaged[0]))
	}
	switch {
	case p.Offline:
		t.offline, t.stranded = append(t.offline, name), t.stranded || len(p.Live) == 0
		for _, id := range p.Replicas {
			if !f.up(id) && !f.lostDisk(id) {
				t.offlineNodes[id] = true
			}
		}
	case p.UnderMinISR:
		t.underMinISR = append(t.underMinISR, name)
	case p.UnderReplicated:
		t.underReplicated = append(t.underReplicated, name)
		t.impaired = t.impaired || p.LeaderFull || slices.Contains(p.Damaged, p.Leader)
	}
}

// damaged lists the nodes that have found their own replica of a partition damaged, by topic-partition.
func (f *Facts) damaged() map[string][]int32 {
	by := map[string][]int32{}
	for _, id := range f.ids() {
		if info := f.Nodes[id].Info; info != nil {
			for _, d := range info.Damaged {
				name := fmt.Sprintf("%s-%d", d.Topic, d.Partition)
				by[name] = append(by[name], id)
			}
		}
	}
	return by
}

// report adds a finding for each kind of problem.
func (t *troubled) report(s *Status, f *Facts) {
	var down []int32
	for _, id := range f.ids() {
		if !f.up(id) {
			down = append(down, id)
		}
	}
	away, strict := f.underMinISR(s.AllPartitions())
	lagging := "a replica that is not in sync"
	if !t.impaired && !slices.ContainsFunc(s.Findings, func(f Finding) bool { return f.Severity == Unavailable }) { // such as no quorum
		lagging += ", but no outage"
	}
	leaders := "their leaders"
	if len(t.unreadable) == 1 {
		leaders = "its leader"
	}
	for _, r := range []struct {
		code       Code
		severity   State
		partitions []partitionName
		what       string
		nodes      []int32
		strict     []StrictTopic
	}{
		{PartitionOffline, Unavailable, t.offline, "no live leader and cannot be read or written", slices.Sorted(maps.Keys(t.offlineNodes)), nil},
		{PartitionUnderMinISR, Unavailable, t.underMinISR, "fewer live replicas than min.insync.replicas, acks=all is refused", away, strict},
		{PartitionUnreadable, Unavailable, t.unreadable, "damaged data on " + leaders + ", damaged records cannot be read", nil, nil},
		{PartitionRepairing, Degraded, t.repairing, "a damaged replica, which is being rebuilt", nil, nil},
		{PartitionUnderReplicated, Degraded, t.underReplicated, lagging, down, nil},
	} {
		if n := len(r.partitions); n > 0 {
			verb := "partitions have"
			if n == 1 {
				verb = "partition has"
			}
			s.add(Finding{Code: r.code, Severity: r.severity, Nodes: r.nodes, Strict: r.strict, Unconfirmed: r.code == PartitionOffline && !t.stranded,
				Text: fmt.Sprintf("%d %s %s: %s", n, verb, r.what, some(names(r.partitions))), Next: s.adviseOnDamage(f, r.code)})
		}
	}
}

// names returns the names of partitions, those of users' topics first.
func names(partitions []partitionName) []string {
	var users, internal []string
	for _, p := range partitions {
		if p.internal {
			internal = append(internal, p.name)
		} else {
			users = append(users, p.name)
		}
	}
	return append(users, internal...)
}

// underMinISR returns the nodes that are not up and hold replicas of partitions under min ISR, and those partitions' strict topics.
func (f *Facts) underMinISR(partitions []Partition) (away []int32, strict []StrictTopic) {
	topics, nodes := map[string]bool{}, map[int32]bool{}
	for i := range partitions {
		if p := &partitions[i]; p.UnderMinISR && !p.Offline {
			topics[p.Topic] = true
			for _, id := range p.Replicas {
				if !f.up(id) {
					nodes[id] = true
				}
			}
		}
	}
	return slices.Sorted(maps.Keys(nodes)), f.strict(func(topic string) bool { return topics[topic] })
}
