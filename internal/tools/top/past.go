package top

import (
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient/logreader"
)

// statusAt returns the state of the cluster according to an image. It has no sizes, addresses of silent nodes or other samples, and
// brokers that were not fenced count as up.
func statusAt(im *metadata.Image) *health.Status {
	f := health.NewFacts()
	f.ClusterID, f.Topics, f.MinISR = im.Cluster().ID, im.TopicCount()-im.TrashSize().Topics, map[string]int{}
	for b := range im.Brokers() {
		n := f.Node(b.ID)
		n.State, n.Address, n.Rack = health.Up, logreader.ClientAddress(b.Endpoints), b.Rack
		if b.Fenced {
			n.State = health.Fenced
		}
	}
	for t := range im.ClientTopics() {
		for i, p := range t.Partitions {
			f.MinISR[t.Name] = im.MinISR(t.Name, len(p.OriginalReplicas()))
			f.Partitions = append(f.Partitions, health.Partition{Topic: t.Name, Partition: int32(i), Internal: t.Internal, Leader: p.Leader, LeaderEpoch: p.LeaderEpoch, Replicas: p.Replicas, ISR: p.ISR,
				Adding: p.Adding})
		}
	}
	s := health.Judge(f)
	for i := range s.Nodes {
		if n := im.Node(s.Nodes[i].ID); n != nil {
			s.Nodes[i].Cordoned, s.Nodes[i].Draining, s.Nodes[i].Leaving = n.Cordoned, n.Draining, n.Leaving
		}
		if slices.ContainsFunc(im.Voters(), func(v metadata.Voter) bool { return v.NodeID == s.Nodes[i].ID }) {
			s.Nodes[i].Role = "voter"
		}
	}
	return s
}

// status returns the displayed state of the cluster: the latest, or that at the selected event. It is nil before the first answer.
func (m *model) status() *health.Status {
	e := m.asOfEvent()
	if e == nil {
		return m.snap.Status
	}
	at := m.around(e)
	if at.status == nil {
		at.status = statusAt(at.after)
	}
	return at.status
}

// moment caches what is shown of one event.
type moment struct {
	offset        int64
	hash          string
	before, after *metadata.Image          // nil if the cache is empty
	status        *health.Status           // after the event; nil until it is needed
	changes       []logreader.EntityChange // likewise
}

// around returns the images before and after an event.
func (m *model) around(e *Event) *moment {
	if m.then.after == nil || m.then.offset != e.Offset || m.then.hash != e.Hash {
		m.then = moment{offset: e.Offset, hash: e.Hash}
		m.then.before, m.then.after = m.snap.around(e)
	}
	return &m.then
}

// diff returns what the event changed. One event may change every partition.
func (at *moment) diff() []logreader.EntityChange {
	if at.changes == nil && at.before != at.after {
		at.changes = logreader.DiffImages(at.before, at.after)
	}
	return at.changes
}
