package statelog

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Host runs a machine for each partition of a coordinator's topic that this node leads.
type Host[M Machine] struct {
	o          Options[M]
	start      time.Time    // origin of the timers' clock
	partitions atomic.Int32 // of the topic; 0 if unknown

	ctx     context.Context // canceled when Run ends
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu      sync.RWMutex // protects the fields below
	shards  map[int32]*shard[M]
	sorted  []*shard[M] // by partition; replaced, never changed
	stopped bool

	sleep     atomic.Int64 // when the timer goroutine wakes up next, since start
	timerWake chan struct{}
	cleanWake chan struct{}
	loadSlots chan struct{}
}

// NewHost returns a host that serves nothing until SetPartitions and Elected are called. The caller must call Run.
func NewHost[M Machine](o Options[M]) *Host[M] {
	h := &Host[M]{o: o.withDefaults(), start: time.Now(), shards: map[int32]*shard[M]{},
		timerWake: make(chan struct{}, 1), cleanWake: make(chan struct{}, 1), loadSlots: make(chan struct{}, maxLoads)}
	h.ctx, h.cancel = context.WithCancel(context.Background())
	return h
}

// Run fires timers and cleans partitions until ctx ends. Waiting requests then fail with Options.Stopped.
func (h *Host[M]) Run(ctx context.Context) error {
	h.Go(h.runTimers)
	h.Go(h.runCleaner)
	<-ctx.Done()
	h.mu.Lock()
	h.stopped = true
	h.mu.Unlock()
	h.cancel()
	for _, s := range h.all() {
		if t := s.term.Swap(nil); t != nil {
			t.drop(h.o.Stopped)
		}
	}
	h.running.Wait()
	return nil
}

// Go runs work in a goroutine that Run waits for. The work must end soon after the context of its term. Work that is started after the host
// has stopped is not waited for. Go may be called under a machine's lock.
func (h *Host[M]) Go(work func()) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if h.stopped {
		go work()
		return
	}
	h.running.Go(work)
}

// SetPartitions sets the number of partitions of the topic. It never changes while the topic exists.
func (h *Host[M]) SetPartitions(n int32) { h.partitions.Store(n) }

// PartitionOf returns the partition that holds an id, or -1 if the topic does not exist.
func (h *Host[M]) PartitionOf(id string) int32 { return PartitionOf(id, h.partitions.Load()) }

// Elected starts to load a partition, which this node now leads at leaderEpoch. It does not block. It does nothing if the node already
// leads the partition at this epoch or a higher one.
func (h *Host[M]) Elected(partition, leaderEpoch int32) {
	h.mu.Lock()
	s := h.shards[partition]
	if s == nil {
		s = newShard(h, partition)
		h.shards[partition] = s
		h.sorted = slices.SortedFunc(maps.Values(h.shards), func(a, b *shard[M]) int { return cmp.Compare(a.partition, b.partition) })
	}
	h.mu.Unlock()
	for { // a reload may replace the term meanwhile
		if old := s.term.Load(); old != nil && old.epoch >= leaderEpoch || s.begin(old, leaderEpoch, 0) {
			return
		}
	}
}

// Resigned ends the term of a partition that this node no longer leads. Waiting requests fail with ErrNotCoordinator. It does not block.
func (h *Host[M]) Resigned(partition int32) {
	if s := h.shard(partition); s != nil {
		if old := s.term.Swap(nil); old != nil {
			old.end()
		}
	}
}

// Mended reports that damage of a partition's log was repaired or discarded (L12). A loaded machine still has the discarded state, and
// writes it again. Otherwise the next attempt to load starts now. It does not block.
func (h *Host[M]) Mended(partition int32) {
	s := h.shard(partition)
	if s == nil {
		return
	}
	if t := s.term.Load(); t != nil && t.loaded() {
		h.Go(func() { t.With(func(M) { t.mended = true }) })
	} else if t != nil {
		s.begin(t, t.epoch, 0)
	}
}

// TopicDeleted ends all terms, because the coordinator's own topic was deleted: a new one has none of its state, and its leader epochs start again.
func (h *Host[M]) TopicDeleted() {
	h.SetPartitions(0)
	for _, s := range h.all() {
		h.Resigned(s.partition)
	}
}

// Current returns the term of a partition without waiting: ErrNotCoordinator if there is none, ErrLoading if it is not loaded yet.
func (h *Host[M]) Current(partition int32) (*Term[M], error) {
	var t *Term[M]
	if s := h.shard(partition); s != nil {
		t = s.term.Load()
	}
	switch {
	case t == nil:
		return nil, ErrNotCoordinator
	case !t.loaded():
		return nil, ErrLoading
	}
	return t, nil
}

// Await is Current, but waits up to Options.LoadWait while the partition is loading. It may also return Options.Stopped, or ctx's error.
func (h *Host[M]) Await(ctx context.Context, partition int32) (*Term[M], error) {
	if t, err := h.Current(partition); err != ErrLoading {
		return t, err
	}
	s := h.shard(partition)
	timeout := time.NewTimer(h.o.LoadWait)
	defer timeout.Stop()
	for {
		t := s.term.Load()
		if t == nil {
			return nil, ErrNotCoordinator
		}
		select {
		case <-t.ready:
			return t, nil
		case <-t.ctx.Done(): // another term may follow
			if s.term.Load() == t {
				return nil, h.o.Stopped
			}
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-timeout.C:
			return nil, ErrLoading
		}
	}
}

// maxTerms is how many terms may end during a request before it fails.
const maxTerms = 3

// Enter runs fn on the machine of a partition, under its lock, and returns the term in which it ran. It waits and fails as Await does.
func (h *Host[M]) Enter(ctx context.Context, partition int32, fn func(M)) (*Term[M], error) {
	for range maxTerms {
		t, err := h.Await(ctx, partition)
		if err != nil {
			return nil, err
		}
		if t.With(fn) {
			return t, nil
		}
	}
	return nil, ErrLoading
}

// Terms returns the loaded terms, by partition. It also returns ErrLoading if other partitions are still loading.
func (h *Host[M]) Terms() (loaded []*Term[M], err error) {
	for _, s := range h.all() {
		switch t := s.term.Load(); {
		case t == nil:
		case t.loaded():
			loaded = append(loaded, t)
		default:
			err = ErrLoading
		}
	}
	return loaded, err
}

// Led returns the partitions that this node leads, loaded or not, in order.
func (h *Host[M]) Led() (partitions []int32) {
	for _, s := range h.all() {
		if s.term.Load() != nil {
			partitions = append(partitions, s.partition)
		}
	}
	return partitions
}

func (h *Host[M]) shard(partition int32) *shard[M] {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return h.shards[partition]
}

func (h *Host[M]) all() []*shard[M] {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return h.sorted
}

// runTimers fires the machines' timers.
func (h *Host[M]) runTimers() {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		h.sleep.Store(noDeadline) // any change from here on wakes this goroutine
		next := noDeadline
		for _, s := range h.all() {
			if s.deadline.Load() <= int64(time.Since(h.start)) {
				s.tick()
			}
			next = min(next, s.deadline.Load())
		}
		h.sleep.Store(next)
		if next != noDeadline {
			timer.Reset(time.Duration(next) - time.Since(h.start))
		}
		select {
		case <-h.ctx.Done():
			return
		case <-timer.C:
		case <-h.timerWake:
			timer.Stop()
		}
	}
}

func wake(ch chan struct{}) {
	select {
	case ch <- struct{}{}:
	default: // a wakeup is already pending
	}
}
