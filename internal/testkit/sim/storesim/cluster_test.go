package storesim

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/remote/tier/owner"
	"github.com/chronik-io/chronik/internal/uuid"
)

var errDown = errors.New("the node is not reachable")

// cluster is one copy of the disks of a cluster.
type cluster struct {
	w        *world
	id, name string
	static   map[string]string
	running  bool
	quiet    bool // it begins no uploads, backups or sweeps

	*state           // the committed metadata
	history []*state // by offset
	nodes   []*node
	parts   []*part
	term    *term // of the current controller

	clients
	clusterLedger
}

// state is an entry of the metadata log. Its image and settings are those at the end of its proposal.
type state struct {
	image    *metadata.Image
	hash     owner.Hash
	more     bool
	settings map[uuid.UUID]*settings
}

// settings stands for partition.LogConfig.
type settings struct {
	compact, delete             bool
	policy                      metadata.StorePolicy
	retentionMs, retentionBytes int64
	localMs                     int64
	pausedMs, resumedMs         int64
}

// part is a partition. Each node has a replica.
type part struct {
	c        *cluster
	name     string
	folder   object.Folder
	replicas []*replica
	partLedger
}

func (c *cluster) String() string { return c.name }
func (c *cluster) runs() bool     { return c.running }
func (p *part) String() string    { return fmt.Sprintf("%s of %s", p.name, p.c) }

// in returns the topic and the partition in an image, or nil if they do not exist.
func (p *part) in(im *metadata.Image) (*metadata.Topic, *metadata.Partition) {
	return im.Partition(p.folder.Topic, p.folder.Partition)
}

func (p *part) headIn(im *metadata.Image) *metadata.Head {
	return im.Head(p.folder.Topic, p.folder.Partition)
}

// leader returns the leader of the latest epoch, or nil.
func (p *part) leader() *leadership {
	for _, r := range p.replicas {
		if r.leader != nil && r.leader.current() {
			return r.leader
		}
	}
	return nil
}

// part returns the partition of a topic that clients see, or nil.
func (c *cluster) part(topic string) *part {
	if t := c.image.ClientTopic(topic); t != nil {
		return c.partOf(t.ID)
	}
	return nil
}

func (c *cluster) partOf(topic uuid.UUID) *part {
	if i := slices.IndexFunc(c.parts, func(p *part) bool { return p.folder.Topic == topic }); i >= 0 {
		return c.parts[i]
	}
	return nil
}

// somePart returns a partition, which may be in the trash, or nil.
func (c *cluster) somePart() *part {
	if p := c.part(c.w.focus); p != nil && c.w.chance(75) {
		return p
	}
	if len(c.parts) == 0 {
		return nil
	}
	return pick(&c.w.schedule, c.parts...)
}

// found returns a new cluster, which does not run yet. retentionMs is its default.
func (w *world) found(id string, retentionMs int64) *cluster {
	c := &cluster{w: w, id: id, name: id, state: &state{image: metadata.Empty()},
		static: map[string]string{"log.retention.ms": strconv.FormatInt(retentionMs, 10)}}
	var events []metadata.Event
	for id := range w.nodes {
		c.nodes = append(c.nodes, &node{c: c, w: w, id: id + 1, state: c.state})
		events = append(events, &metadata.BrokerRegistered{BrokerID: id + 1, BrokerEpoch: int64(id + 1), Incarnation: w.newID(), DiskID: uuid.UUID{byte(id + 1)}})
	}
	one := []int32{1}
	c.mustCommit(append(events,
		&metadata.ClusterFounded{ClusterID: id, MetadataVersion: metadata.StoreVersion, Founders: []metadata.Voter{{NodeID: 1, DiskID: uuid.UUID{1}}}},
		&metadata.TopicCreated{Name: metadata.OffsetsTopic, TopicID: w.newID(), Internal: true,
			Partitions: []metadata.PartitionState{{Replicas: one, ISR: one, Leader: 1}}})...)
	w.clusters = append(w.clusters, c)
	return c
}

// copyDisks returns a copy of the cluster, which does not run yet.
func (c *cluster) copyDisks() *cluster {
	o := &cluster{w: c.w, id: c.id, name: "the copy", static: c.static, state: c.state, history: slices.Clone(c.history)}
	o.offset, o.inexact, o.backupWasOff, o.disownedMs = c.offset, true, c.backupWasOff, c.disownedMs
	for _, n := range c.nodes {
		o.nodes = append(o.nodes, &node{c: o, w: c.w, id: n.id, state: n.state})
	}
	for _, p := range c.parts {
		q := o.addPart(p.name, p.folder.Topic)
		q.uncleans, q.uncleanUntiered = p.uncleans+1, true // its producers do not know how their transactions have ended in the original
		for i, r := range p.replicas {
			q.replicas[i].localLog = r.clone()
		}
	}
	c.w.clusters = append(c.w.clusters, o)
	return o
}

func (c *cluster) addPart(name string, topic uuid.UUID) *part {
	p := &part{c: c, name: name, folder: object.Folder{Cluster: c.id, Topic: topic}}
	for _, n := range c.nodes {
		p.replicas = append(p.replicas, &replica{w: c.w, part: p, node: n})
	}
	c.parts = append(c.parts, p)
	return p
}

// start starts the nodes and their faults.
func (c *cluster) start() {
	w := c.w
	c.running = true
	c.changeController()
	for _, n := range c.nodes {
		n.start()
	}
	w.repeat(80, c.runs, c.tick)
	anyNode := func() *node { return pick(&w.schedule, c.nodes...) }
	w.sometimes(50, 300, 1500, c.runs, func() { c.somePart().elect() }, elections, switches, backups, restores)
	w.sometimes(35, 400, 1500, c.runs, func() { c.somePart().strand() }, elections, restores)
	w.sometimes(25, 1000, 3000, c.runs, func() { anyNode().crash() })
	w.sometimes(25, 1000, 3000, c.runs, func() { anyNode().cutOffUntilMs = w.now + w.lasting(1200) }, backups)
	w.sometimes(40, 500, 2000, c.runs, func() { anyNode().deafUntilMs = w.now + w.lasting(deafMs) }, backups, sweeps)
	w.sometimes(40, 500, 2500, c.runs, c.changeController, restores)
}

// stop stops all nodes for good.
func (c *cluster) stop() {
	c.w.tracef("%s stops", c)
	c.running = false
	for _, n := range c.nodes {
		n.stop()
	}
}

// tick is the background work of all replicas.
func (c *cluster) tick() {
	for _, p := range c.parts {
		for _, r := range p.replicas {
			r.tick()
		}
	}
}

func (c *cluster) mustCommit(events ...metadata.Event) {
	if err := c.commit(events); err != nil {
		panic(err)
	}
}

// commit appends events to the metadata log. Each node applies them later, and may skip images.
func (c *cluster) commit(events []metadata.Event) error {
	w, before := c.w, c.state
	b := metadata.NewBatch(before.image)
	for i, e := range events {
		if err := b.Apply(before.image.Offset()+1+int64(i), e); err != nil {
			return err
		}
	}
	im, delta := b.Done()
	settings := before.settings
	if slices.ContainsFunc(events, changesTopics) {
		settings = c.settingsIn(im)
	}
	for i, e := range events {
		if w.Trace != nil {
			w.tracef("%s commits %d: %s %+v", c, len(c.history), e.Type(), e)
		}
		c.state = &state{image: im, hash: owner.Hash(w.newID()), more: i < len(events)-1, settings: settings}
		c.history = append(c.history, c.state)
	}
	c.checkCommit(before.image, events, delta.Heads)
	if c.running && (len(delta.Heads) > 0 || delta.Backups) {
		c.term.keeper.wake(w.between(1, w.ownerMs))
	}
	next := c.state
	for _, n := range c.nodes {
		w.after(max(n.deafUntilMs-w.now, 0)+w.between(1, 20), func() { n.apply(next) })
	}
	return nil
}

func changesTopics(e metadata.Event) bool {
	switch e.(type) {
	case *metadata.HeadsCommitted, *metadata.SetLeader, *metadata.UpdateISR, *metadata.BackupCommitted, *metadata.BackupsExpired, *metadata.StoreSwept:
		return false
	}
	return true
}

func (c *cluster) layers(im *metadata.Image, t *metadata.Topic) config.Layers {
	return config.Layers{Topic: im.Config(metadata.ResourceTopic, t.Name), Static: c.static}
}

// settingsIn returns the settings of all topics, and creates the partitions of new ones.
func (c *cluster) settingsIn(im *metadata.Image) map[uuid.UUID]*settings {
	all := map[uuid.UUID]*settings{}
	for t := range im.Topics() {
		if t.Internal {
			continue
		}
		if c.partOf(t.ID) == nil {
			c.addPart(t.Name, t.ID)
		}
		l := c.layers(im, t)
		compact := config.Compacts(l)
		localMs, _ := config.LocalRetention(l)
		c.backupWasOff = c.backupWasOff || !config.TopicBool(config.BackupEnable, l)
		all[t.ID] = &settings{compact: compact && !t.InTrash(), delete: !compact && !t.InTrash(), policy: im.StorePolicy(t, l),
			retentionMs: config.TopicInt(config.RetentionMs, l), retentionBytes: config.TopicInt(config.RetentionBytes, l), localMs: localMs,
			pausedMs: t.PausedMs, resumedMs: t.RestoredMs}
	}
	return all
}

// expiredBefore returns the time before which records are older than an age, which may be -1 (B9).
func (s *settings) expiredBefore(ageMs, nowMs int64) int64 {
	switch at := nowMs - ageMs; {
	case ageMs < 0 || !s.delete:
		return math.MinInt64
	case at < s.resumedMs:
		return at - s.pausedMs
	default:
		return at
	}
}

// elect makes a running member of the ISR the leader. The old leader continues until it learns of that.
func (p *part) elect() {
	if p == nil {
		return
	}
	if t, s := p.in(p.c.image); s != nil {
		leader := metadata.NoLeader
		if up := slices.DeleteFunc(slices.Clone(s.ISR), func(id int32) bool { return !p.c.nodes[id-1].up }); len(up) > 0 {
			leader = pick(&p.c.w.schedule, up...)
		}
		p.c.mustCommit(&metadata.SetLeader{Name: t.Name, TopicID: t.ID, Leader: leader, ISR: s.ISR, LeaderEpoch: s.LeaderEpoch + 1, PartitionEpoch: s.PartitionEpoch + 1})
	}
}

// strand cuts a replica off, and elects it once it has left the ISR.
func (p *part) strand() {
	if p == nil {
		return
	}
	c, w := p.c, p.c.w
	r := pick(&w.schedule, p.replicas...)
	ms := w.between(200, 800)
	r.cutOffUntilMs = min(w.now+ms+20, w.calmMs)
	w.after(ms, func() {
		if t, s := p.in(c.image); s != nil && w.faulty() && r.node.up && !s.InISR(r.node.id) {
			c.mustCommit(&metadata.SetLeader{Name: t.Name, TopicID: t.ID, Leader: r.node.id, ISR: []int32{r.node.id}, Unclean: true,
				LeaderEpoch: s.LeaderEpoch + 1, PartitionEpoch: s.PartitionEpoch + 1})
		}
	})
}
