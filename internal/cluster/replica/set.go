package replica

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/uuid"
)

// sweepPeriod is how often expired waits and offline replicas are checked.
const sweepPeriod = 500 * time.Millisecond

// dropBatch is how many logs are dropped with one sync of the WAL. Between batches, dropping stops if the
// node stops.
const dropBatch = 1024

// Options configure a set. Defaults of zero fields are in brackets.
type Options struct {
	NodeID int32
	// Incarnation is what this process registers as. It leads no partition until the image shows this
	// registration. [zero: not checked]
	Incarnation uuid.UUID
	Store       *partition.Store
	Settings    Settings // [Kafka's defaults for every topic]
	WriteOnce   bool     // busy logs place their batches, if the metadata.version allows it (W14)
	// Open dials a stream to another node; nil if there are no other nodes.
	Open func(ctx context.Context, node int32, class peer.Class) (peer.Stream, error)
	// ChangeISR sends proposals to the controller. It returns an outcome for each, or an error if all
	// outcomes are unknown.
	ChangeISR func(ctx context.Context, changes []metadata.ISRChange) ([]error, error)
	// Compare asks another node for its checksum of a range that this node leads; nil disables comparisons.
	Compare      func(ctx context.Context, node int32, x *Range) (Comparison, error)
	CompareEvery time.Duration // the time in which 16 MiB are compared [5 s]
	CompactEvery time.Duration // between two moves of the clean points [15 s]
	// Donate sends a damaged leader's request to another node's Set.Donate; nil if there are no other nodes.
	Donate func(ctx context.Context, node int32, q *MendRequest) (MendAnswer, error)
	// Fatal stops the process, because this node's data contradicts its leader's. [log the error and exit]
	Fatal func(error)
	// Retried is called after offline replicas were retried: some of them may lead now, without a new image.
	// It is also called after damage was repaired or discarded. [nothing]
	Retried func()

	InternalTimeout time.Duration // how long AppendInternal waits for the commit [5 s]
	DropRetry       time.Duration // the pause after logs could not be dropped, as on a full disk [10 s]
	Now             func() time.Time
	Logger          *slog.Logger
}

// Set contains all replicas of this node.
type Set struct {
	o   Options
	log *slog.Logger

	compaction *time.Ticker // moves the clean points

	wakes       commitWakes
	notified    atomic.Pointer[func()] // OnCommitted
	mirrorRoles atomic.Pointer[func()] // OnMirrorRoles
	started     time.Time
	done        atomic.Bool   // Run has ended
	isr         chan struct{} // capacity 1: check the ISRs now
	gather      atomic.Bool   // hand-overs wait for each other, to be proposed together
	moving      atomic.Bool   // an operation moves replicas
	taking      atomic.Bool   // the image shows this incarnation: pushes may be accepted
	reports     chan report   // capacity maxReports
	copies      copies        // to this node
	admission   admission
	throttles   throttles
	store       storeLink
	verdicts    verdicts

	elsewhere elsewhereLink
	hold      atomic.Pointer[DeleteHold] // nil unless a backup runs
	pace      pace
	fileRate  int64 // this node's rate as a follower, unless the metadata has one
	stats     struct{ damaged, repaired, compared, differ atomic.Int64 }

	peersMu   sync.Mutex // guards the four below; after Replica.mu in the lock order
	senders   map[senderID]*sender
	receivers map[*receiver]struct{}
	sending   sync.WaitGroup
	sendCtx   context.Context // nil before Run

	mu     sync.RWMutex // guards the rest
	topics map[uuid.UUID]*topicReplicas
	all    []*Replica                      // the replicas in topics; nil after a change. Replaced, never modified
	drops  map[partition.ID]*partition.Log // to be dropped
	wake   chan struct{}

	applying       sync.Mutex // one image at a time; guards the rest. Before mu in the lock order.
	image          *metadata.Image
	registered     bool // the image shows this incarnation
	isolated       bool // no controller has answered for so long that other nodes may lead this node's partitions
	offline        bool // some replica's log could not be created
	mirrorsChanged bool // a replica of a mirror topic was updated or dropped; see endApplying
	defaultsOf     *metadata.Image
	defaults       TopicSettings     // of topics without settings of their own, in defaultsOf
	inherited      inheritedSettings // since the last updateAll
}

// topicReplicas are this node's replicas of one topic by partition number; nil for partitions without one. It
// is replaced, never modified.
type topicReplicas struct {
	name       string
	partitions []*Replica
	traffic    *Traffic
}

// NewSet returns an empty set. Load fills it, and Apply keeps it current.
func NewSet(o Options) *Set {
	if o.Settings == nil {
		o.Settings = func(*metadata.Image, string, string) string { return "" }
	}
	if o.InternalTimeout == 0 {
		o.InternalTimeout = 5 * time.Second
	}
	if o.DropRetry == 0 {
		o.DropRetry = 10 * time.Second
	}
	if o.CompareEvery == 0 {
		o.CompareEvery = compareEvery
	}
	if o.CompactEvery == 0 {
		o.CompactEvery = compactEvery
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
	if o.Fatal == nil {
		o.Fatal = func(err error) {
			o.Logger.Error("stopping: replicas diverged below the high watermark", "error", err)
			os.Exit(1)
		}
	}
	s := &Set{o: o, log: o.Logger, topics: map[uuid.UUID]*topicReplicas{}, drops: map[partition.ID]*partition.Log{},
		wake: make(chan struct{}, 1), started: time.Now(), isr: make(chan struct{}, 1), reports: make(chan report, maxReports), senders: map[senderID]*sender{}, receivers: map[*receiver]struct{}{}}
	s.admission.started = s.started
	s.verdicts = loadVerdicts(o.Store)
	s.compaction = time.NewTicker(o.CompactEvery)
	s.copies.wake, s.copies.streams = make(chan struct{}, 1), map[*intake]chan struct{}{}
	s.throttles.wake, s.throttles.followers = make(chan struct{}, 1), map[int32]*bucket{}
	s.store.markers, s.store.starts = make(chan struct{}, 1), make(chan struct{}, 1)
	s.fileRate = rateOf(o.Settings(metadata.Empty(), "", config.FollowerThrottledRate))
	o.Store.OnNotified(s.storeTold)
	o.Store.OnStartMoved(s.startMoved)
	return s
}

// Get returns this node's replica of a partition, or nil.
func (s *Set) Get(topic uuid.UUID, n int32) *Replica {
	s.mu.RLock()
	t := s.topics[topic]
	s.mu.RUnlock()
	if t == nil || n < 0 || int(n) >= len(t.partitions) {
		return nil
	}
	return t.partitions[n]
}

// All returns all replicas in no particular order. The slice is shared and must not be modified.
func (s *Set) All() []*Replica {
	s.mu.RLock()
	all := s.all
	s.mu.RUnlock()
	if all != nil {
		return all
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all == nil {
		all = make([]*Replica, 0, len(s.topics))
		for _, t := range s.topics {
			for _, r := range t.partitions {
				if r != nil {
					all = append(all, r)
				}
			}
		}
		s.all = all
	}
	return s.all
}

// Load applies the image that was recovered at start. It drops logs of deleted topics and of replicas that
// were removed, and keeps logs of unknown topics, because the metadata may only be behind.
func (s *Set) Load(im *metadata.Image) error {
	s.applying.Lock()
	defer s.endApplying()
	s.image = im
	s.throttles.image.Store(im)
	s.setRegistered(s.isRegistered(im))
	for _, l := range s.o.Store.All() {
		l.SetLeading(false) // or the log of a topic that the image lacks would get the default retention
	}
	for t := range im.Topics() {
		if err := s.updateTopic(im, t); err != nil {
			return err
		}
	}
	s.sweepLogs(im)
	return nil
}

// sweepLogs drops remaining logs of deleted topics and removed replicas, and logs a warning for those of
// unknown topics. The image is known to contain everything that was in the metadata log before the start only
// after this process is registered.
func (s *Set) sweepLogs(im *metadata.Image) {
	for _, l := range s.o.Store.All() {
		id := l.ID()
		t, p := im.Partition(id.Topic, id.Partition)
		switch {
		case im.Tombstone(id.Topic) != nil || p != nil && s.removed(l, p):
			s.queueDrop(id)
		case t == nil && s.registered:
			s.log.Warn("keeping the log of an unknown topic", "partition", id.String())
		}
	}
}

// removed reports whether a log belongs to a replica that was removed since, even if this node has a replica
// again (G3). The image may be older than the log: then it does not prove a removal.
func (s *Set) removed(l *partition.Log, p *metadata.Partition) bool {
	if p.HasReplica(s.o.NodeID) {
		return l.Residency() < p.AddedIn(s.o.NodeID)
	}
	return l.Residency() <= p.PartitionEpoch
}

// Apply applies a new image; it is a metalog subscriber.
func (s *Set) Apply(_, cur *metadata.Image, d *metadata.Delta) {
	s.applying.Lock()
	defer s.endApplying()
	s.throttles.image.Store(cur)
	s.image = cur
	s.moving.Store(movesReplicas(cur))
	s.o.Store.SetPlacing(s.o.WriteOnce && cur.Cluster().MetadataVersion >= metadata.PlacingVersion)
	if s.mends() {
		s.o.Store.RecordListSums()
	}
	if cur.Cluster().MetadataVersion >= metadata.WALDamageVersion {
		s.o.Store.AllowPlaceholders()
	}
	for _, t := range d.TopicsDeleted {
		s.dropTopic(t)
	}
	for _, h := range d.Heads {
		if r := s.Get(h.Topic.ID, h.Partition); r != nil {
			r.setHead(h.New)
			r.wakeFetches() // the head has the log start of a tiered partition
		}
	}
	if registered := s.isRegistered(cur); registered != s.registered {
		s.setRegistered(registered)
		s.updateAll(cur)
		if registered {
			s.sweepLogs(cur)
			s.offerAll() // earlier pushes were refused
		}
		s.pokeSenders()
		return
	}
	if len(d.Brokers) > 0 || d.Cluster { // every view contains the brokers' incarnations and states; settings depend on the metadata.version
		s.updateAll(cur)
		s.pokeSenders()
		return
	}
	touched := map[uuid.UUID]*metadata.Topic{}
	for _, t := range d.TopicsCreated {
		touched[t.ID] = t
	}
	for _, t := range d.TopicsRenamed {
		touched[t.ID] = t
	}
	for _, c := range d.Configs {
		switch c.Type {
		case metadata.ResourceTopic:
			if t := cur.Topic(c.Name); t != nil {
				touched[t.ID] = t
			}
		case metadata.ResourceBroker: // defaults of every topic
			s.updateAll(cur)
			return
		}
	}
	for _, t := range s.updateChanged(cur, d.Partitions, touched) {
		s.update(cur, t)
	}
}

func (s *Set) updateAll(im *metadata.Image) {
	s.inherited = nil
	for t := range im.Topics() {
		if s.done.Load() {
			return // the node is stopping and waits for this call, which takes a second with 100,000 replicas
		}
		s.update(im, t)
	}
}

// update is updateTopic for callers that cannot return an error: the affected partitions stay offline and are
// retried.
func (s *Set) update(im *metadata.Image, t *metadata.Topic) {
	if err := s.updateTopic(im, t); err != nil {
		s.offline = true
		s.log.Error("cannot apply the metadata to a replica", "topic", t.Name, "error", err)
	}
}

// retryOffline retries the creation of logs that failed, for example because the disk was full.
func (s *Set) retryOffline() {
	s.applying.Lock()
	tried := s.offline
	if tried {
		s.offline = false
		s.updateAll(s.image)
	}
	s.endApplying()
	if tried && s.o.Retried != nil {
		s.o.Retried()
	}
}

// SetIsolated makes this node's replicas stop leading, whatever the image says, or lead again.
func (s *Set) SetIsolated(isolated bool) {
	s.applying.Lock()
	defer s.endApplying()
	if s.isolated == isolated {
		return
	}
	s.isolated = isolated
	if s.image != nil {
		s.updateAll(s.image)
	}
}

// isRegistered reports whether the image shows this process as this node's registration (R7).
func (s *Set) isRegistered(im *metadata.Image) bool {
	if s.o.Incarnation.IsZero() {
		return true
	}
	b := im.Broker(s.o.NodeID)
	return b != nil && b.Incarnation == s.o.Incarnation
}

// updateTopic creates, updates and drops this node's replicas of a topic as the image requires.
func (s *Set) updateTopic(im *metadata.Image, t *metadata.Topic) error {
	s.mu.RLock()
	old := s.topics[t.ID]
	s.mu.RUnlock()
	s.mirrorsChanged = s.mirrorsChanged || t.Mirror != nil
	settings := s.settings(im, t)
	if settings.Log.Compact && !t.Internal && im.Cluster().MetadataVersion < metadata.CompactionVersion {
		settings.Log.Compact, settings.Log.Delete = false, true // the node's default, which does not apply yet
	}
	next := &topicReplicas{name: t.Name, partitions: make([]*Replica, len(t.Partitions)), traffic: old.keptTraffic()}
	throttles := s.throttlesOf(im, t)
	var errs []error
	var follow []*Replica
	for n, p := range t.Partitions {
		var r *Replica
		if old != nil && n < len(old.partitions) {
			r = old.partitions[n]
		}
		if !p.HasReplica(s.o.NodeID) {
			if r != nil {
				r.drop()
				if l := s.o.Store.Get(r.id); l != nil && s.removed(l, p) {
					s.queueDrop(r.id)
				}
			}
			continue
		}
		if r != nil && r.log != nil && s.removed(r.log, p) { // removed and added again, in one step for this node
			r.drop()
			r = nil
		}
		if r == nil {
			r = &Replica{id: partition.ID{Topic: t.ID, Partition: int32(n)}, set: s, traffic: next.traffic}
			r.leader.Store(metadata.NoLeader)
			r.epoch.Store(-1)
		}
		r.setTopic(t.Label())
		if r.log == nil {
			r = r.open(p, settings.Log, &errs)
		}
		r.throttled.Store(throttles[n])
		if r.log != nil {
			r.log.SetConfig(settings.Log)
			r.setCompacts(settings.Log.Compact && !t.Internal)
		}
		follows, err := s.applyState(im, t, p, r)
		if err != nil {
			errs = append(errs, err)
		}
		if follows {
			follow = append(follow, r)
		}
		next.partitions[n] = r
	}
	s.mu.Lock()
	if s.topics[t.ID] = next; old == nil || !slices.Equal(old.partitions, next.partitions) {
		s.all = nil
	}
	s.mu.Unlock()
	for _, r := range follow { // only now can a push that this causes find the replica
		s.announce(r)
	}
	return errors.Join(errs...)
}

// settings returns a topic's settings. Most topics have none of their own, so the defaults are looked up once
// per image. In the trash, retention and compaction stop (B9).
func (s *Set) settings(im *metadata.Image, t *metadata.Topic) TopicSettings {
	var out TopicSettings
	if own := im.Config(metadata.ResourceTopic, t.Name); own != nil {
		out = topicSettings(s.inherited.below(own, s.o.Settings), im, t.Name)
	} else {
		if s.defaultsOf != im {
			s.defaultsOf, s.defaults = im, topicSettings(s.o.Settings, im, "")
		}
		out = s.defaults
	}
	if t.InTrash() {
		out.Log.Delete, out.Log.Compact = false, false
	}
	out.Log.PausedMs, out.Log.ResumedMs = t.PausedMs, t.RestoredMs
	return out
}

// open finds or creates the log of a replica without one. On success it returns a new replica, because r may
// be in use. While the store still has the log of a replica that was removed, r remains offline: dropQueued
// retries.
func (r *Replica) open(p *metadata.Partition, c partition.LogConfig, errs *[]error) *Replica {
	store := r.set.o.Store
	l := store.Get(r.id)
	if l != nil && r.set.removed(l, p) {
		r.set.queueDrop(r.id)
		r.set.offline = true
		return r
	}
	if l == nil {
		var err error
		if l, err = store.Create(r.id, p.AddedIn(r.set.o.NodeID), c); err != nil {
			*errs = append(*errs, fmt.Errorf("create log of %s-%d: %w", r.Topic(), r.id.Partition, err))
			return r
		}
	}
	opened := &Replica{id: r.id, set: r.set, log: l, traffic: r.traffic}
	opened.topic.Store(r.topic.Load())
	opened.leader.Store(metadata.NoLeader)
	opened.epoch.Store(-1)
	l.OnDurable(opened.durable)
	return opened
}

// dropTopic removes a deleted topic's replicas from the table. Their logs are dropped in the background.
func (s *Set) dropTopic(t *metadata.Topic) {
	s.mirrorsChanged = s.mirrorsChanged || t.Mirror != nil
	s.mu.Lock()
	old := s.topics[t.ID]
	delete(s.topics, t.ID)
	s.all = nil
	s.mu.Unlock()
	if old == nil {
		return
	}
	for _, r := range old.partitions {
		if r != nil {
			r.drop()
			s.queueDrop(r.id)
		}
	}
}

// queueDrop schedules the partition's current log to be dropped in the background. A log that replaces it is not affected.
func (s *Set) queueDrop(id partition.ID) {
	l := s.o.Store.Get(id)
	if l == nil {
		return
	}
	s.mu.Lock()
	s.drops[id] = l
	s.mu.Unlock()
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// Run pushes to followers, maintains the ISRs, drops logs and ends expired waits until ctx is done. Each task
// has its own goroutine, so that a slow disk or controller does not delay the others.
func (s *Set) Run(ctx context.Context) error {
	s.startSenders(ctx)
	var running sync.WaitGroup
	for _, run := range []func(context.Context){s.runISR, s.runRepairs, s.runComparisons, s.runCompaction, s.runDrops, s.runRetries, s.runExpiry, s.runSaves, s.runCredits, s.runThrottles, s.runChase,
		s.runMending, s.runSearches, s.runVerdicts, s.runMarkers, s.runMirrorStarts, s.runPauses} {
		running.Go(func() { run(ctx) })
	}
	<-ctx.Done()
	s.done.Store(true)
	running.Wait()
	s.sending.Wait()
	return nil
}

// runExpiry ends waits whose deadline has passed.
func (s *Set) runExpiry(ctx context.Context) {
	every(ctx, sweepPeriod, func() {
		now := s.o.Now().UnixMilli()
		for _, r := range s.All() {
			r.expire(now)
		}
	})
}

// runRetries retries the creation of logs that failed.
func (s *Set) runRetries(ctx context.Context) { every(ctx, sweepPeriod, s.retryOffline) }

// every calls fn once per period until ctx is done.
func every(ctx context.Context, period time.Duration, fn func()) {
	t := pause.NewTicker(period)
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-t.C:
			fn()
		}
	}
}

// runDrops drops the logs in the queue, and retries those that fail.
func (s *Set) runDrops(ctx context.Context) {
	var retry <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.wake:
		case <-retry:
		}
		retry = nil
		if !s.dropQueued(ctx) {
			retry = time.After(s.o.DropRetry)
		}
	}
}

// dropQueued drops the queued logs, dropBatch of them with one sync of the WAL. It returns false if some have
// failed; they are queued again. Logs that remain when ctx ends are dropped at the next start because of the
// metadata. Replicas that were added again and waited for the drop of their former log get their new one.
func (s *Set) dropQueued(ctx context.Context) (ok bool) {
	s.mu.Lock()
	drops := s.drops
	s.drops = map[partition.ID]*partition.Log{}
	s.mu.Unlock()
	maps.DeleteFunc(drops, func(id partition.ID, l *partition.Log) bool {
		return s.o.Store.Get(id) != l // otherwise it remains the current log, because only this goroutine drops logs
	})
	failed := false
	for ids := range slices.Chunk(slices.Collect(maps.Keys(drops)), dropBatch) {
		if ctx.Err() != nil {
			return true
		}
		if err := s.o.Store.Drop(ids...); err != nil {
			failed = true
			s.log.Error("cannot drop logs", "partitions", len(ids), "first", ids[0].String(), "error", err)
		}
	}
	if failed {
		s.mu.Lock()
		maps.Copy(drops, s.drops) // those that were queued meanwhile are newer
		s.drops = drops
		s.mu.Unlock()
	} else if len(drops) > 0 {
		s.retryOffline()
	}
	return !failed
}
