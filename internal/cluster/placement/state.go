package placement

import (
	"cmp"
	"slices"
)

// host is a node with its load at the current point of the plan.
type host struct {
	Node
	Load
	rack   int     // number of the rack
	held   []int   // indexes of the partitions with a replica here, ascending: the largest first
	topics []int32 // replicas here, by the number of their topic
	limit  int64   // of the disk's use, in bytes
	// gained and lost count the moves to and from the host.
	gained, lost int
	// The disk usage is disk when the stage begins, at most disk+arriving while it runs, and disk+arriving-leaving when it ends.
	disk, arriving, leaving int64
	promised                int64 // bytes that a host without room gets in the next stage
	refused                 int64 // bytes that it should get and cannot
}

// open reports whether the host can get replicas.
func (h *host) open() bool {
	return h.Live && !h.Leaving && h.Capacity > 0
}

// fits reports whether the disk has room for the given bytes during this stage, in addition to the space already promised.
func (h *host) fits(bytes int64) bool {
	return h.disk+h.arriving+bytes <= h.limit && h.ahead()+bytes <= 0
}

// ahead returns by how many bytes the usage exceeds the limit when the stage has ended and the promised replicas have arrived.
func (h *host) ahead() int64 { return h.disk + h.arriving - h.leaving + h.promised - h.limit }

// excess returns by how many bytes the disk usage would exceed the limit if nothing were refused.
func (h *host) excess() int64 { return h.disk + h.arriving + h.refused - h.limit }

// part is a partition at the current point of the plan. Its lists contain indexes of hosts.
type part struct {
	*Partition
	size     int64 // 0 if unknown
	topic    int   // number of the topic
	factor   int
	complete int // live replicas with all data when the plan began
	replicas []int
	before   []int // replicas when the stage began
	busy     bool  // a reassignment or a repair is in progress during this stage
}

// movable reports whether the partition can be copied.
func (p *part) movable() bool { return p.complete > 0 && p.Size >= 0 }

func (p *part) has(host int) bool {
	return slices.Contains(p.replicas, host)
}

// state is the model of the cluster during planning. Hosts are sorted by id, partitions in descending order of their sizes.
type state struct {
	goal  Goal
	hosts []host
	known int // hosts in the input; the ones behind them are only named by partitions
	parts []part
	busy  int // partitions that are busy
	share []share

	cursors map[[2]int]*cursor // by source and destination
	visited int                // partitions that smallest has looked at; tests of scale read it
}

func newState(c Cluster, goal Goal) *state {
	s := &state{goal: goal, known: len(c.Nodes), hosts: make([]host, len(c.Nodes)), parts: make([]part, len(c.Partitions))}
	s.cursors = map[[2]int]*cursor{}
	nodes := slices.SortedFunc(slices.Values(c.Nodes), func(a, b Node) int { return cmp.Compare(a.ID, b.ID) })
	index, racks := make(map[int32]int, len(nodes)), map[string]int{}
	topics := map[string]int{}
	for i := range c.Partitions {
		if _, ok := topics[c.Partitions[i].Topic]; !ok {
			topics[c.Partitions[i].Topic] = len(topics)
		}
	}
	for i, n := range nodes {
		if _, ok := racks[n.Rack]; !ok {
			racks[n.Rack] = len(racks)
		}
		s.hosts[i] = host{Node: n, rack: racks[n.Rack], limit: n.Capacity / 100 * DiskLimitPercent, disk: n.Used, topics: make([]int32, len(topics))}
		index[n.ID] = i
	}
	find := func(id int32) int {
		i, ok := index[id]
		if !ok {
			i = len(s.hosts)
			index[id] = i
			s.hosts = append(s.hosts, host{Node: Node{Broker: Broker{ID: id}, Leaving: true}, rack: -1, topics: make([]int32, len(topics))})
		}
		return i
	}
	order := make([]*Partition, len(c.Partitions))
	for i := range order {
		order[i] = &c.Partitions[i]
	}
	slices.SortFunc(order, func(a, b *Partition) int {
		return cmp.Or(cmp.Compare(b.Size, a.Size), cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Number, b.Number))
	})
	for i, p := range order {
		s.load(i, p, topics[p.Topic], find)
	}
	return s
}

// load adds a partition as it will be after the reassignment in progress has ended.
func (s *state) load(i int, in *Partition, topic int, find func(int32) int) {
	p := &s.parts[i]
	*p = part{Partition: in, size: max(in.Size, 0), topic: topic, replicas: make([]int, 0, len(in.Replicas)+1)}
	for _, id := range in.Replicas {
		h := find(id)
		copying, removing := slices.Contains(in.Copying, id), slices.Contains(in.Removing, id)
		if copying {
			s.hosts[h].disk += p.size
		} else if s.hosts[h].Live {
			p.complete++
		}
		if removing {
			s.hosts[h].leaving += p.size
		} else {
			p.replicas = append(p.replicas, h)
			s.count(i, h, 1)
		}
		p.busy = p.busy || copying || removing
	}
	if p.busy {
		s.busy++
	}
	p.factor = cmp.Or(in.Factor, len(p.replicas))
	if len(p.replicas) > 0 {
		s.hosts[p.replicas[0]].Leaders++
	}
}

// begin starts a stage. All earlier moves count as complete.
func (s *state) begin(stage int) {
	if stage > 0 {
		s.busy = 0
		for i := range s.hosts {
			h := &s.hosts[i]
			h.disk += h.arriving - h.leaving
			h.arriving, h.leaving, h.promised, h.refused = 0, 0, 0, 0
		}
	}
	for i := range s.parts {
		p := &s.parts[i]
		p.before = append(p.before[:0], p.replicas...)
		p.busy = p.busy && stage == 0
	}
}

// count adds partition i to the load of host h, or removes it if n is -1.
func (s *state) count(i, h, n int) {
	l := &s.hosts[h]
	l.Replicas += n
	l.topics[s.parts[i].topic] += int32(n)
	l.Bytes += int64(n) * s.parts[i].size
	at, _ := slices.BinarySearch(l.held, i)
	if n > 0 {
		l.held = slices.Insert(l.held, at, i)
	} else {
		l.held = slices.Delete(l.held, at, at+1)
	}
}

// none is the source host of a replica that is added, and the destination of one that is dropped.
const none = -1

// move replaces the replica of partition i on host a by one on host b, which takes its place in the list.
func (s *state) move(i, a, b int) {
	p := &s.parts[i]
	if a != none {
		s.count(i, a, -1)
		s.hosts[a].lost++
		if slices.Contains(p.before, a) {
			s.hosts[a].leaving += p.size
		} else {
			s.hosts[a].arriving -= p.size
		}
	}
	if b != none {
		s.count(i, b, 1)
		s.hosts[b].gained++
		if slices.Contains(p.before, b) {
			s.hosts[b].leaving -= p.size
		} else {
			s.hosts[b].arriving += p.size
		}
	}
	if len(p.replicas) > 0 {
		s.hosts[p.replicas[0]].Leaders--
	}
	at := slices.Index(p.replicas, a)
	switch {
	case at < 0:
		p.replicas = append(p.replicas, b)
	case b == none:
		p.replicas = slices.Delete(p.replicas, at, at+1)
	default:
		p.replicas[at] = b
	}
	if len(p.replicas) > 0 {
		s.hosts[p.replicas[0]].Leaders++
	}
}

// sharing is Racks.Crowding for host h among the replicas of a partition, apart from the one on host except.
func (s *state) sharing(p *part, h, except int) int {
	n := 0
	for _, r := range p.replicas {
		if r != h && r != except && s.hosts[r].rack == s.hosts[h].rack {
			n++
		}
	}
	return crowding(s.hosts[h].Rack, n)
}
