package mirrorsim

import (
	"context"
	"errors"
	"slices"

	"github.com/chronik-io/chronik/internal/coordinator/group/copied"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/remote/mirror/round"
	"github.com/chronik-io/chronik/internal/uuid"
)

const nodes = 3

var errDeposed = errors.New("not the controller")

// node is a node of this cluster. Each has a replica of every partition.
type node struct {
	w     *world
	id    int32
	image *metadata.Image

	down                     bool
	cutOffUntilMs, deafUntil int64 // it gets no pushes and requests; no metadata
}

func (n *node) reachable() bool { return !n.down && n.w.now >= n.cutOffUntilMs }

// part is a partition of this cluster. A topic that is copied again gets new ones.
type part struct {
	w    *world
	name round.Name
	id   copied.Partition
	logs [nodes]*localLog
	partLedger
}

// head returns the partition in the committed metadata, or nil if its topic was deleted.
func (p *part) head() *metadata.Partition {
	if t := p.w.image.ClientTopicByID(p.id.Topic); t != nil {
		return t.Partition(p.id.Index)
	}
	return nil
}

// leader returns the leader of the latest epoch, or nil.
func (p *part) leader() *leadership {
	if h := p.head(); h != nil && h.Leader != metadata.NoLeader {
		if d := p.logs[h.Leader-1].leader; d != nil && d.epoch == h.LeaderEpoch {
			return d
		}
	}
	return nil
}

// part returns the current partition with a name, or nil.
func (w *world) part(name round.Name) *part {
	if t := w.image.ClientTopic(name.Topic); t != nil {
		return w.partsByID[copied.Partition{Topic: t.ID, Index: name.Index}]
	}
	return nil
}

// founded is the metadata with which every run begins.
var founded = func() *metadata.Image {
	var events []metadata.Event
	for id := int32(1); id <= nodes; id++ {
		events = append(events, &metadata.BrokerRegistered{BrokerID: id, BrokerEpoch: int64(id), Incarnation: uuid.UUID{byte(id)}, DiskID: uuid.UUID{byte(id)}})
	}
	events = append(events, &metadata.ClusterFounded{ClusterID: "here", MetadataVersion: metadata.MirrorVersion,
		Founders: []metadata.Voter{{NodeID: 1, DiskID: uuid.UUID{1}}}})
	return must(applied(metadata.Empty(), events))
}()

func applied(im *metadata.Image, events []metadata.Event) (*metadata.Image, error) {
	b := metadata.NewBatch(im)
	for i, e := range events {
		if err := b.Apply(im.Offset()+1+int64(i), e); err != nil {
			return nil, err
		}
	}
	next, _ := b.Done()
	return next, nil
}

func (w *world) found() {
	w.image = founded
	for id := int32(1); id <= nodes; id++ {
		w.nodes = append(w.nodes, &node{w: w, id: id, image: founded})
	}
	w.coordinator = newCoordinator(w)
	w.changeController()
	anyNode := func() *node { return pick(&w.schedule, w.nodes) }
	w.sometimes(60, 400, 2000, func() { w.disturb(w.elect) })
	w.sometimes(8, 800, 3000, func() { w.disturb(w.electUnclean) })
	w.sometimes(40, 1500, 5000, func() { anyNode().crash() })
	w.sometimes(45, 1000, 4000, func() { anyNode().cutOffUntilMs = w.until(3000) })
	w.sometimes(40, 1000, 4000, func() { anyNode().deafUntil = w.until(2000) })
	w.sometimes(40, 1000, 5000, w.changeController)
	w.sometimes(40, 500, 3000, w.coordinator.reload)
}

// publish commits events. Each node applies them later, and may skip images.
func (w *world) publish(events ...metadata.Event) {
	next, err := applied(w.image, events)
	if err != nil {
		w.failf("the image refuses an event: %v", err)
		return
	}
	before := w.image
	w.image = next
	for _, e := range events {
		w.tracef("metadata: %s %+v", e.Type(), e)
		w.react(e)
	}
	w.checkMetadata(before, events)
	for _, n := range w.nodes {
		w.after(max(n.deafUntil-w.now, 0)+w.between(1, 30), func() { n.apply(next) })
	}
}

// react creates the partitions that an event adds. In some runs, elections follow the steps of a cut-over closely.
func (w *world) react(e metadata.Event) {
	switch e := e.(type) {
	case *metadata.TopicCreated:
		w.addParts(w.image.TopicByID(e.TopicID))
	case *metadata.PartitionsAdded:
		w.addParts(w.image.TopicByID(e.TopicID))
	case *metadata.MirrorTopicChanged:
		w.unsettle(w.partsByID[copied.Partition{Topic: e.TopicID}])
	case *metadata.PartitionCutOver:
		p := w.partsByID[copied.Partition{Topic: e.TopicID, Index: e.Partition}]
		w.unsettle(p)
		w.after(w.between(30, 400), func() { w.write(p) })
	}
}

func (w *world) unsettle(p *part) {
	if w.fault(w.upheavalPercent) {
		elect := pick(&w.schedule, []func(*part){w.elect, w.elect, w.elect, w.elect, w.elect, w.elect, w.elect, w.electUnclean})
		w.after(w.between(0, 120), func() { elect(p) })
	}
}

func (w *world) addParts(t *metadata.Topic) {
	for i := range int32(len(t.Partitions)) {
		id := copied.Partition{Topic: t.ID, Index: i}
		if w.partsByID[id] != nil {
			continue
		}
		p := &part{w: w, name: round.Name{Topic: t.Name, Index: i}, id: id, partLedger: partLedger{visible: map[*record]bool{}, createdMs: w.now}}
		for k, n := range w.nodes {
			p.logs[k] = &localLog{part: p, node: n}
		}
		w.parts, w.partsByID[id] = append(w.parts, p), p
	}
}

func (n *node) apply(im *metadata.Image) {
	if n.down || im.Offset() < n.image.Offset() {
		return
	}
	n.image = im
	for _, p := range n.w.parts {
		l := p.logs[n.id-1]
		if t := im.ClientTopicByID(p.id.Topic); t != nil && t.Partition(p.id.Index) != nil {
			l.apply(im, t)
		} else {
			l.state, l.leader = nil, nil
		}
	}
}

// crash stops a node. It leads nothing in the epochs that it had when it starts again.
func (n *node) crash() {
	w := n.w
	if n.down {
		return
	}
	w.note("node crashes")
	w.tracef("node %d", n.id)
	n.down = true
	for _, p := range w.parts {
		p.logs[n.id-1].crash()
	}
	failOver := func() {
		for _, p := range w.parts {
			if h := p.head(); h != nil && (h.Leader == n.id || h.Leader == metadata.NoLeader && !n.down && h.InISR(n.id)) {
				w.elect(p)
			}
		}
	}
	downMs := max(w.until(2500)-w.now, 0)
	w.after(w.between(0, min(downMs, 300)), failOver)
	w.after(downMs, func() {
		n.down = false
		failOver()
		n.apply(w.image)
	})
}

// disturb calls elect for some partition.
func (w *world) disturb(elect func(*part)) {
	if len(w.parts) > 0 {
		elect(pick(&w.schedule, w.parts))
	}
}

// elect makes a running member of the ISR the leader. The old leader continues until it learns of that.
func (w *world) elect(p *part) {
	h := p.head()
	if h == nil {
		return
	}
	e := p.election(metadata.NoLeader, h.ISR)
	if running := slices.DeleteFunc(slices.Clone(h.ISR), func(id int32) bool { return w.nodes[id-1].down }); len(running) > 0 {
		e.Leader = pick(&w.schedule, running)
	}
	w.publish(e)
}

func (w *world) electUnclean(p *part) {
	for _, n := range w.nodes {
		if h := p.head(); h != nil && !n.down && !h.InISR(n.id) {
			w.note("unclean election here")
			e := p.election(n.id, []int32{n.id})
			e.Unclean = true
			p.discardCommitted(e.LeaderEpoch)
			w.publish(e)
			return
		}
	}
}

func (p *part) election(leader int32, isr []int32) *metadata.SetLeader {
	h := p.head()
	return &metadata.SetLeader{Name: p.name.Topic, TopicID: p.id.Topic, Partition: p.id.Index, Leader: leader, ISR: isr, LeaderEpoch: h.LeaderEpoch + 1,
		PartitionEpoch: h.PartitionEpoch + 1}
}

// Image and Propose make a director the metadata log of its controller. A deposed one keeps its last image.
func (d *director) Image() *metadata.Image {
	if d.deposed != nil {
		return d.deposed
	}
	return d.w.image
}

func (d *director) Propose(_ context.Context, p metalog.Proposal) (int64, error) {
	if d.deposed != nil {
		return 0, errDeposed
	}
	events, err := p(d.w.image)
	if err == nil && len(events) > 0 {
		d.w.publish(events...)
	}
	return d.w.image.Offset(), err
}

// succeeded reports whether the controller has accepted all items of a request.
func succeeded(results []error, err error) bool { return errors.Join(append(results, err)...) == nil }
