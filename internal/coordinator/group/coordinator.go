package group

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// TopicName is the internal topic that holds all group state.
const TopicName = "__consumer_offsets"

// Coordinator serves the groups whose partition of __consumer_offsets this node leads. All methods may be called concurrently.
type Coordinator struct {
	cfg        Config
	store      statelog.Log
	start      time.Time // origin of the timers' clock
	usage      usage
	partitions atomic.Int32 // of __consumer_offsets; 0 if unknown

	ctx     context.Context // canceled when Run ends
	cancel  context.CancelFunc
	loaders sync.WaitGroup

	mu      sync.RWMutex // protects the fields below; only a shard's doneMu is locked inside it
	shards  map[int32]*shard
	stopped bool
	changed []statelog.TopicChange // topics whose offsets are to be moved or deleted

	sleep       atomic.Int64 // when the timer goroutine wakes up next, since start
	timerWake   chan struct{}
	cleanWake   chan struct{}
	changedWake chan struct{}
	loadSlots   chan struct{}
	connections connections
}

const (
	maxLoads     = 4 // partitions that are read concurrently
	loadRetryMin = 200 * time.Millisecond
	loadRetryMax = 30 * time.Second
	expireBatch  = 10_000 // tombstones appended before other requests are served
)

// New returns a coordinator that serves no group until SetPartitions and Elected are called. The caller must call Run.
func New(cfg Config, log statelog.Log) *Coordinator {
	c := &Coordinator{cfg: cfg.withDefaults(), store: log, start: time.Now(), shards: map[int32]*shard{},
		timerWake: make(chan struct{}, 1), cleanWake: make(chan struct{}, 1), changedWake: make(chan struct{}, 1),
		loadSlots: make(chan struct{}, maxLoads)}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	return c
}

// Run fires the timers and loads, expires and cleans partitions until ctx ends. Waiting requests then fail with ErrStopped.
func (c *Coordinator) Run(ctx context.Context) error {
	var wg sync.WaitGroup
	wg.Go(func() { c.runTimers(ctx) })
	wg.Go(func() { c.runCleaner(ctx) })
	wg.Go(func() { c.runUpkeep(ctx) })
	<-ctx.Done()
	c.stop()
	wg.Wait()
	c.loaders.Wait()
	return nil
}

func (c *Coordinator) stop() {
	c.mu.Lock()
	c.stopped = true
	shards := c.allLocked()
	c.mu.Unlock()
	c.cancel()
	for _, s := range shards {
		s.end(ErrStopped)
	}
}

// SetPartitions sets the number of partitions of __consumer_offsets. It never changes once the topic exists.
func (c *Coordinator) SetPartitions(n int32) { c.partitions.Store(n) }

// PartitionOf returns the partition of __consumer_offsets that holds the group, or -1 before SetPartitions is called.
func (c *Coordinator) PartitionOf(group string) int32 {
	return statelog.PartitionOf(group, c.partitions.Load())
}

// Elected starts to load the partition, which this node now leads at leaderEpoch. It does not block. It does nothing if the node already
// leads the partition at this epoch or a higher one.
func (c *Coordinator) Elected(partition, leaderEpoch int32) {
	c.mu.Lock()
	s := c.shards[partition]
	if s == nil {
		s = &shard{c: c, partition: partition, builder: recordbatch.NewBuilder()}
		s.deadline.Store(noDeadline)
		c.shards[partition] = s
	}
	c.mu.Unlock()
	if old := s.term.Load(); old == nil || old.epoch < leaderEpoch {
		c.begin(s, old, leaderEpoch, 0)
	}
}

// Resigned drops the groups of a partition that this node no longer leads. Waiting requests fail with statelog.ErrNotCoordinator. It does not
// block.
func (c *Coordinator) Resigned(partition int32) {
	s := c.shard(partition)
	if s == nil {
		return
	}
	if old := s.term.Swap(nil); old != nil {
		old.cancel()
		c.spawn(func() { s.dropTerm(old, statelog.ErrNotCoordinator) }) // in the background: it may wait for an append
	}
}

// begin replaces a shard's term with one that is loading. It does not block.
func (c *Coordinator) begin(s *shard, old *term, leaderEpoch int32, retry time.Duration) {
	t := &term{epoch: leaderEpoch, ready: make(chan struct{})}
	t.ctx, t.cancel = context.WithCancel(c.ctx)
	if !s.term.CompareAndSwap(old, t) {
		t.cancel()
		return
	}
	if old != nil {
		old.cancel()
		c.spawn(func() { s.dropTerm(old, statelog.ErrNotCoordinator) })
	}
	c.spawn(func() { c.load(s, t, retry) })
}

// spawn runs work in a goroutine that Run waits for. The work must end soon after the coordinator stops. Work spawned after that is
// not waited for; it only answers pending requests.
func (c *Coordinator) spawn(work func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stopped {
		go work()
		return
	}
	c.loaders.Go(work)
}

// load loads the machine of a term. On failure a new term retries, with increasing delays.
func (c *Coordinator) load(s *shard, t *term, retry time.Duration) {
	if !sleep(t.ctx, retry) {
		return
	}
	m, err := c.loadInTurn(s, t)
	if err == nil {
		s.mu.Lock()
		t.m = m
		if s.term.Load() != t {
			m.drop(statelog.ErrNotCoordinator)
		} else {
			m.placeAll()
		}
		s.unlock()
		close(t.ready)
		return
	}
	if t.ctx.Err() != nil {
		return
	}
	level := slog.LevelError
	if errors.Is(err, statelog.ErrNotCoordinator) { // the next metadata image names the leader
		level = slog.LevelInfo
	}
	c.cfg.Logger.Log(t.ctx, level, "cannot load group partition", "partition", s.partition, "leader_epoch", t.epoch, "error", err)
	c.begin(s, t, t.epoch, min(max(2*retry, loadRetryMin), loadRetryMax))
}

// loadInTurn waits until the partition's log is settled, then loads it when a load slot is free. A partition that waits for its followers,
// which may take long, occupies no slot.
func (c *Coordinator) loadInTurn(s *shard, t *term) (*machine, error) {
	began := time.Now()
	start, end, err := s.settle(t)
	if err != nil {
		return nil, err
	}
	select {
	case c.loadSlots <- struct{}{}:
		defer func() { <-c.loadSlots }()
	case <-t.ctx.Done():
		return nil, t.ctx.Err()
	}
	return s.load(t, start, end, began)
}

func sleep(ctx context.Context, d time.Duration) bool {
	if d <= 0 {
		return ctx.Err() == nil
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// restart reloads a shard whose machine does not match its log. The caller holds the shard's lock.
func (c *Coordinator) restart(s *shard, t *term) {
	if broken := t.m.broken; errors.Is(broken, statelog.ErrNotCoordinator) { // the metadata image that says so is in flight
		c.cfg.Logger.Info("group partition lost its leadership: an append was not committed", "partition", s.partition, "leader_epoch", t.epoch)
		t.m.drop(statelog.ErrNotCoordinator)
	} else {
		c.cfg.Logger.Error("reloading group partition: an accepted append failed", "partition", s.partition, "error", broken)
		t.m.drop(statelog.ErrNotAvailable)
	}
	c.begin(s, t, t.epoch, loadRetryMin)
}

// TopicsChanged makes the committed offsets follow their topics into the trash and out of it, and drops those of topics that were deleted for
// good. If __consumer_offsets itself was deleted, it drops all groups: a new topic has none of them, and its leader epochs start again from the
// same value. It does not block.
func (c *Coordinator) TopicsChanged(changes []statelog.TopicChange) {
	if slices.ContainsFunc(changes, func(t statelog.TopicChange) bool { return t.Deleted && t.Name == TopicName }) {
		c.SetPartitions(0)
		for _, s := range c.all() {
			c.Resigned(s.partition)
		}
	}
	c.mu.Lock()
	c.changed = append(c.changed, changes...)
	c.mu.Unlock()
	wake(c.changedWake)
}

// Await returns nil when the partition is loaded on this node. Otherwise it returns statelog.ErrNotCoordinator, statelog.ErrLoading (not loaded within
// Config.LoadWait) or ctx's error.
func (c *Coordinator) Await(ctx context.Context, partition int32) error {
	s := c.shard(partition)
	if s == nil {
		return statelog.ErrNotCoordinator
	}
	_, err := s.await(ctx)
	return err
}

func (c *Coordinator) shard(partition int32) *shard {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.shards[partition]
}

func (c *Coordinator) all() []*shard {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.allLocked()
}

func (c *Coordinator) allLocked() []*shard {
	list := make([]*shard, 0, len(c.shards))
	for _, s := range c.shards {
		list = append(list, s)
	}
	return list
}

func wake(ch chan struct{}) {
	select {
	case ch <- struct{}{}:
	default: // a wakeup is already pending
	}
}

func (c *Coordinator) wakeCleaner() { wake(c.cleanWake) }

// wakeTimer wakes the timer goroutine if next is earlier than its planned wakeup.
func (c *Coordinator) wakeTimer(next int64) {
	if next < c.sleep.Load() {
		wake(c.timerWake)
	}
}

// runTimers fires the machines' timers.
func (c *Coordinator) runTimers(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		c.sleep.Store(noDeadline) // any change from here on wakes this goroutine
		next := noDeadline
		for _, s := range c.all() {
			if s.deadline.Load() <= int64(time.Since(c.start)) {
				s.tick()
			}
			next = min(next, s.deadline.Load())
		}
		c.sleep.Store(next)
		if next != noDeadline {
			timer.Reset(time.Duration(next) - time.Since(c.start))
		}
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		case <-c.timerWake:
			timer.Stop()
		}
	}
}

// runUpkeep deletes expired offsets, and moves or deletes the offsets of changed topics.
func (c *Coordinator) runUpkeep(ctx context.Context) {
	ticker := time.NewTicker(c.cfg.RetentionCheck)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			for _, s := range c.all() {
				for more := true; more && ctx.Err() == nil; {
					more = false // the partition may not be loaded here
					s.withMachine(func(m *machine) { more = m.expire(expireBatch) })
				}
			}
		case <-c.changedWake:
			c.mu.Lock()
			changes := c.changed
			c.changed = nil
			c.mu.Unlock()
			for _, s := range c.all() {
				if _, err := s.await(ctx); err != nil && !errors.Is(err, statelog.ErrNotCoordinator) {
					c.cfg.Logger.Warn("cannot move the offsets of changed topics before the partition is loaded", "partition", s.partition, "error", err)
					continue
				}
				s.withMachine(func(m *machine) { m.topicsChanged(changes) })
			}
		}
	}
}
