package partition

import (
	"cmp"
	"container/heap"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/budget"
	"github.com/chronik-io/chronik/internal/storage/segment"
	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/storage/wal"
)

const (
	defaultMaxIndexBytes     = 128 << 20
	defaultCarryBytes        = 64 << 10
	defaultRetentionInterval = 5 * time.Minute
	defaultMaxOpenSegments   = 512
	defaultMaxProducers      = 16384
	defaultWALBytes          = 1 << 30
	defaultMaxUncommitted    = 64 << 20
	// admitPercent is the share of the WAL for client appends. The rest is for replication and States.
	admitPercent = 75
)

// Store owns the node WAL and the logs of all partitions on this node.
type Store struct {
	opts      StoreOptions
	fs        vfs.FS
	wal       *wal.WAL
	topicsDir string
	files     *segment.Cache
	logger    *slog.Logger
	fatal     func(error)

	viewBytes   atomic.Int64 // batches in the WAL that are not in segments
	viewEntries atomic.Int64
	uncommitted atomic.Int64 // bytes above the high watermarks; too high for a log until it is counted again
	noSpace     atomic.Bool  // free space is below the low-water mark, or a write found the disk full

	costlyAt atomic.Uint64 // where the WAL was being written when cheapToRecycle last refused

	space     spaceState
	placing   placing
	walDamage walDamageState

	obsolete obsoleteSet
	dropping map[ID]unfinishedDrop // guarded by mu

	recordsLists atomic.Bool // see RecordListSums

	producers   producerBudget
	compaction  compactionCounters
	dedupeBytes atomic.Int64 // see SetCleanerLimits
	cleanRate   atomic.Int64

	maint   sync.Mutex // held while segment files are written; guards the next group
	buffers bufferList

	mu      sync.Mutex // guards the following fields
	closed  bool
	logs    map[ID]*Log
	byNeed  needHeap // all logs, ordered by the oldest WAL sequence that they need
	ready   []*Log   // logs with enough data in the WAL for a segment write
	toTrim  []*Log   // logs with segments below their start
	toClean []*Log   // logs whose clean goal is not reached
	configs map[LogConfig]*LogConfig
	wake    chan struct{} // capacity 1: wakes the maintenance
	cleanup chan struct{} // capacity 1: wakes the removal of segments
	compact chan struct{} // capacity 1: wakes the cleaner

	countedAt time.Time // when uncommitted was last counted

	running atomic.Pointer[context.Context] // the context of Run; nil while Run is not active
}

// OpenStore replays the node WAL and recovers all partitions. Segment files are opened when first needed. Partitions of
// unknown topics are kept: All returns them, and the caller must Drop those that were deleted.
func OpenStore(o StoreOptions) (*Store, error) {
	s := newStore(o)
	began := time.Now()
	r, err := newReplayer(s)
	if err != nil {
		return nil, err
	}
	w, rec, err := wal.Open(s.opts.WAL, r.record)
	if err != nil {
		return nil, fmt.Errorf("open node WAL: %w", err)
	}
	s.wal = w
	if err := r.finish(); err != nil {
		return nil, errors.Join(err, w.Close())
	}
	s.checkSpace()
	s.logger.Info("partitions recovered", "partitions", len(s.logs), "batches", s.viewEntries.Load(), "wal_records", rec.Records,
		"clean", rec.Clean, "took", time.Since(began))
	return s, nil
}

func newStore(o StoreOptions) *Store {
	if o.FS == nil {
		o.FS = vfs.OS
	}
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.DefaultConfig == (LogConfig{}) {
		o.DefaultConfig = DefaultLogConfig()
	}
	o.MaxIndexBytes = cmp.Or(o.MaxIndexBytes, defaultMaxIndexBytes)
	o.CarryBytes = cmp.Or(o.CarryBytes, defaultCarryBytes)
	o.RetentionInterval = cmp.Or(o.RetentionInterval, defaultRetentionInterval)
	o.MaxOpenSegments = cmp.Or(o.MaxOpenSegments, defaultMaxOpenSegments)
	o.MaxProducers = cmp.Or(o.MaxProducers, defaultMaxProducers)
	o.CleanerDedupeBytes = cmp.Or(o.CleanerDedupeBytes, defaultDedupeBytes)
	o.Place = o.Place.withDefaults()
	if o.WAL.FS == nil {
		o.WAL.FS = o.FS
	}
	if o.WAL.Dir == "" {
		o.WAL.Dir = filepath.Join(o.Dir, "wal")
	}
	if o.WAL.Logger == nil {
		o.WAL.Logger = o.Logger
	}
	o.WAL.SlotBytes = cmp.Or(o.WAL.SlotBytes, wal.DefaultSlotBytes)
	o.WAL.MaxBytes = cmp.Or(o.WAL.MaxBytes, defaultWALBytes)
	o.MaxNodeUncommittedBytes = cmp.Or(o.MaxNodeUncommittedBytes, o.WAL.MaxBytes/4)
	o.MaxUncommittedBytes = cmp.Or(o.MaxUncommittedBytes, min(defaultMaxUncommitted, o.MaxNodeUncommittedBytes))
	o.MinFreeBytes = cmp.Or(o.MinFreeBytes, uint64(2*o.WAL.SlotBytes)+64<<20)
	o.WAL.KeepFree = uint64(o.reserve())
	o.WAL.Salvage = salvageRecord
	s := &Store{opts: o, fs: o.FS, topicsDir: filepath.Join(o.Dir, "topics"), logger: o.Logger, logs: map[ID]*Log{},
		configs: map[LogConfig]*LogConfig{}, wake: make(chan struct{}, 1), cleanup: make(chan struct{}, 1),
		compact: make(chan struct{}, 1), fatal: o.WAL.OnFatal}
	if s.fatal == nil {
		s.fatal = func(err error) {
			s.logger.Error("stopping: the state of the disk is unknown", "error", err)
			os.Exit(1)
		}
	}
	s.fs = segment.FS{FS: s.fs, Prefix: s.topicsDir + string(filepath.Separator)}
	s.space.starved = map[*Log]*noRoom{}
	s.files = segment.NewCache(s.fs, o.cachedSegments())
	s.producers.Budget = cmp.Or(o.ProducerBudget, budget.New(budget.ProducerIDs, defaultProducerBytes, nil))
	s.producers.wake = make(chan struct{}, 1)
	s.SetCleanerLimits(o.CleanerDedupeBytes, o.CleanerBytesPerSecond)
	return s
}

// Create creates an empty log. On disk this is only a record in the WAL. residency is the partition epoch in which this
// replica was added.
func (s *Store) Create(id ID, residency int32, cfg LogConfig) (*Log, error) {
	config := s.internConfig(cfg)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, fmt.Errorf("create %s: %w", id, ErrDropped)
	}
	if s.logs[id] != nil {
		return nil, fmt.Errorf("create %s: %w", id, ErrExists)
	}
	l := newLog(s, id, residency, config)
	l.segs.Store(&noSegments)
	l.oldest = s.wal.DurableSeq() + 1
	if _, err := s.appendSmall(kindReset, prefix{id: id, epoch: -1}, residencyBytes(residency), nil, 0); err != nil {
		return nil, fmt.Errorf("create %s: %w", id, mapWALError(err))
	}
	s.logs[id] = l
	heap.Push(&s.byNeed, l)
	return l, nil
}

var noSegments []*segment.Segment

func residencyBytes(r int32) []byte {
	return []byte{byte(r >> 24), byte(r >> 16), byte(r >> 8), byte(r)}
}

// Get returns the log of a partition, or nil if it is not on this node.
func (s *Store) Get(id ID) *Log {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.logs[id]
}

// All returns all logs, unordered.
func (s *Store) All() []*Log {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := make([]*Log, 0, len(s.logs))
	for _, l := range s.logs {
		out = append(out, l)
	}
	return out
}

// Close makes everything appended durable and closes the WAL and all files. Run must have returned.
func (s *Store) Close() error {
	s.maint.Lock()
	defer s.maint.Unlock()
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	for _, l := range s.All() {
		l.mu.Lock()
		if l.gone == nil {
			l.gone = fmt.Errorf("use %s: store is closed: %w", l.id, ErrDropped)
		}
		l.mu.Unlock()
	}
	err := s.wal.Close()
	s.producers.Charge("", -s.producers.Used())
	s.closePlacers()
	s.files.CloseAll()
	if err != nil {
		return fmt.Errorf("close node WAL: %w", err)
	}
	return nil
}

// NoSpace reports whether client appends fail because the disk has less than MinFreeBytes free, or because a write
// found it full.
func (s *Store) NoSpace() bool { return s.noSpace.Load() || s.wal.Usage().NoSpace }

// Pace returns how long the commits of the node WAL take. Placing a batch counts as a pending commit. It does not wait for the disk.
func (s *Store) Pace() wal.Pace {
	p := s.wal.Pace()
	p.Pending = max(p.Pending, s.placing.writes.pending())
	return p
}

// Interrupt makes appends fail with ErrWALFull while the disk has hung for this long; see wal.WAL.Interrupt.
func (s *Store) Interrupt(after time.Duration) {
	s.wal.Interrupt(after)
	if s.Pace().Pending >= after {
		s.placing.writes.interrupt()
	}
}

// Probe makes an idle WAL write a commit; see wal.WAL.Probe.
func (s *Store) Probe() { s.wal.Probe() }

// OnLastReserve reports whether the disk is full, with less than half of MinFreeBytes and less than two WAL slots free.
// Replicated records should wait then, because the WAL may still grow: dropping a log, which frees space, needs room in it.
func (s *Store) OnLastReserve() bool {
	return s.low() && uint64(s.fullestFreeBytes()) < min(s.opts.MinFreeBytes/2, uint64(2*s.opts.WAL.SlotBytes))
}

// Admit returns nil if a client may append n bytes, else ErrNoSpace or ErrWALFull.
func (s *Store) Admit(n int) error {
	u := s.wal.Usage()
	if s.noSpace.Load() || u.NoSpace {
		return ErrNoSpace
	}
	if !admits(&u, n) {
		s.walDamage.refused.Store(true)
		s.poke()
		return ErrWALFull
	}
	return nil
}

// admits reports whether n more bytes fit into the share of the WAL for client appends.
func admits(u *wal.Usage, n int) bool {
	return u.UsedBytes+u.Pending+int64(n) <= u.MaxBytes/100*admitPercent
}

// OnNotified sets a function that is called on the WAL's completion goroutine after the OnDurable hooks of each commit.
func (s *Store) OnNotified(fn func()) { s.wal.OnNotified(fn) }

// LastSeq returns the newest commit of the node WAL that contains anything appended so far. That is durable when
// DurableSeq has reached the returned value.
func (s *Store) LastSeq() uint64 { return s.wal.LastSeq() }

// DurableSeq returns the newest synced commit of the node WAL.
func (s *Store) DurableSeq() uint64 { return s.wal.DurableSeq() }

// Usage returns the space used by the node WAL.
func (s *Store) Usage() wal.Usage { return s.wal.Usage() }

// internConfig lets logs with equal settings share one copy.
func (s *Store) internConfig(c LogConfig) *LogConfig {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.configs[c]; p != nil {
		return p
	}
	if len(s.configs) >= maxInterned {
		clear(s.configs)
	}
	own := c // so that c stays on the stack if it is known
	s.configs[c] = &own
	return &own
}

const maxInterned = 1024

func (s *Store) syncWAL() error {
	if err := s.wal.Sync(context.Background()); err != nil {
		return fmt.Errorf("sync node WAL: %w", mapWALError(err))
	}
	return nil
}

func (s *Store) addReady(l *Log) {
	s.mu.Lock()
	s.ready = append(s.ready, l)
	s.mu.Unlock()
}

func (s *Store) needTrim(l *Log) {
	s.mu.Lock()
	s.toTrim = append(s.toTrim, l)
	s.mu.Unlock()
	signal(s.cleanup)
}

// poke wakes the maintenance.
func (s *Store) poke() { signal(s.wake) }

// signal sends a token to a channel of capacity 1 unless it is full.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// checkSpace compares the disk's free space with the low-water mark.
func (s *Store) checkSpace() {
	free, walFree, err := s.measureSpace()
	if err != nil {
		s.logger.Warn("cannot read free space", "dir", s.opts.Dir, "error", err)
		return
	}
	s.wal.NoteFree(walFree)
	s.checkTight(free, walFree)
	low := free < s.opts.MinFreeBytes
	s.placing.room.Store(int64(min(free-min(free, s.opts.MinFreeBytes), math.MaxInt64)))
	if s.noSpace.Swap(low) != low {
		if low {
			s.logger.Error("disk is full: refusing appends", "free_bytes", free, "min_free_bytes", s.opts.MinFreeBytes)
		} else {
			s.logger.Info("disk has free space again: accepting appends", "free_bytes", free)
		}
	}
}

// needHeap orders logs by the oldest WAL sequence that they need. Guarded by Store.mu.
type needHeap []*Log

func (h needHeap) Len() int           { return len(h) }
func (h needHeap) Less(i, j int) bool { return h[i].oldest < h[j].oldest }
func (h needHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].heapIndex, h[j].heapIndex = i, j
}

// Push implements heap.Interface.
func (h *needHeap) Push(x any) {
	l := x.(*Log)
	l.heapIndex = len(*h)
	*h = append(*h, l)
}

// Pop implements heap.Interface.
func (h *needHeap) Pop() any {
	old := *h
	l := old[len(old)-1]
	old[len(old)-1] = nil
	l.heapIndex = -1
	*h = old[:len(old)-1]
	return l
}
