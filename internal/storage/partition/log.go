package partition

import (
	"fmt"
	"sort"
	"sync"
	"sync/atomic"

	"github.com/chronik-io/chronik/internal/storage/segment"
	"github.com/chronik-io/chronik/internal/storage/wal"
)

// entry is a batch of the view. It takes 40 bytes, because a node may have millions.
type entry struct {
	base  int64
	maxTs int64 // max timestamp of the batch in ms
	seq   uint64
	off   uint32 // of the payload in its commit; of a placed batch, its position in the active segment
	len   uint32 // of the payload; with inSegment for a placed batch, as if it were in an Append record
	delta uint32 // last offset - base; with inState for batches carried in a State
	epoch int32
}

// inState marks entries whose bytes are inside a State's payload. off and len are then those of the State.
const inState = 1 << 31

// inSegment marks the entries of placed batches. seq is then the commit of the record that refers to the batch.
const inSegment = 1 << 31

const entryBytes = 40

func (e *entry) last() int64   { return e.base + int64(e.delta&^inState) }
func (e *entry) carried() bool { return e.delta&inState != 0 }
func (e *entry) placed() bool  { return e.len&inSegment != 0 }
func (e *entry) gap() bool     { return e.maxTs == segment.NoMaxTs } // see recordbatch.Header.Gap
func (e *entry) ref() wal.Ref  { return wal.Ref{Seq: e.seq, Off: e.off, Len: e.len} }

// size returns the batch's size in bytes. It is 0 for carried batches, whose size is not known without reading them.
func (e *entry) size() int64 {
	if e.carried() {
		return 0
	}
	return int64(e.len&^inSegment) - prefixSize
}

// placedAt returns the entry of the same batch in a segment.
func (e entry) placedAt(at placement, seq uint64) entry {
	e.seq, e.off, e.len = seq, at.position, e.len|inSegment
	return e
}

// Log is the log of one replica. The package comment describes its concurrency.
type Log struct {
	store     *Store
	id        ID
	residency int32

	// Written under mu (hw and durable without it), read without locks.
	start   atomic.Int64
	end     atomic.Int64
	segEnd  atomic.Int64 // end of the synced records in segments; the view begins here
	durable atomic.Int64
	hw      atomic.Int64
	savedHW atomic.Int64 // by SaveHighWatermarks, or recovered

	stateBytes   atomic.Int64 // size of the last State that this process has written
	recoveredEnd int64        // does not change after the recovery

	transactional atomic.Bool  // a transaction may be open, or its marker may not be committed; written under mu
	readOnly      atomic.Bool  // see SetReadOnly; written under mu
	keepUntilMs   atomic.Int64 // see KeepUntil

	mu           sync.Mutex // guards all fields up to the next blank line; not held during file I/O, except to place a batch
	cfg          *LogConfig
	gone         error // set when dropped or closed
	fault        error // found by recovery: the log cannot be served
	damaged      error // found by the maintenance: segments cannot be written, so appends fail; intact records are still served
	view         []entry
	viewBytes    int64
	placedBytes  int64 // the part of viewBytes that is in the active segment
	countFrom    int64 // uncommitted includes the bytes of batches from this offset on; at or below the high watermark
	uncommitted  int64 // bytes, without carried batches
	movedEnd     int64 // from this offset on, the batches of the view are in the WAL in offset order; earlier ones may have moved
	carriedBytes int64 // of the batches in the last State
	untimedMs    int64 // Unix ms; no batch without a timestamp in the view was appended later
	untimedFrom  int64 // Unix ms; when such a batch was last appended to an empty view
	viewGen      uint32
	epochs       []epochStart
	leaderEpoch  int32
	held         bool          // see Hold
	paused       map[int64]int // by producer id: the requests that have called Pause
	txnPausedIn  int32         // 1 + the leader epoch of PauseTransactions; 0 for none
	tier         *tiering      // nil unless the log is or was tiered
	producers    *producerTable
	unsavedAges  bool // producers were replayed or have expired since the last State
	active       activeMark
	place        *placer // nil unless the log is busy
	removalSeq   uint64  // once this commit is durable, so are the records that have removed placed batches
	sub          *wal.Sub
	ready        bool               // in Store.ready
	dirty        bool               // segments below the start may exist
	dirtySeq     uint64             // the WAL commit that made them obsolete; they are removed once it is durable
	hadFiles     bool               // there were segments before a Reset
	stale        []*segment.Segment // segments from before a Reset; their files may be open
	fillBatch    []byte
	fillPrefix   prefix
	goal         cleanPair    // of the cleaner
	points       cleanPair    // reached; in the next State
	reached      cleanPair    // of the last durable State
	recorded     []sealedFile // by the last State before the start; outdated once segs is set

	fill      func([]byte) // writes fillPrefix and fillBatch; allocated once
	durableMu sync.Mutex   // guards subGen and its use for durable
	subGen    uint32
	hook      atomic.Pointer[func(int64)]

	moves moveWatches

	withdrawn atomic.Bool // see Withdraw
	follower  atomic.Bool // see SetLeading
	fetched   atomic.Bool // a snapshot was read since the last write to a segment

	rewriting sync.Mutex // held during a run of the cleaner or a mender; before Store.maint in the lock order

	segMu sync.Mutex // held while the segment list is read or changed
	segs  atomic.Pointer[[]*segment.Segment]

	damage damageState

	rewrites atomic.Uint64 // see Edition; raised under mu after batches were removed from the end
	version  atomic.Pointer[version]
	replaced []*version   // versions whose old segments may still exist; guarded by Store.maint
	verbatim atomic.Int64 // below it batches may be missing or lack records; written under mu

	// Guarded by Store.mu.
	oldest    uint64 // lower bound of the oldest WAL sequence that this log needs
	heapIndex int    // -1: not in the heap
	toClean   bool   // in Store.toClean
}

func newLog(s *Store, id ID, residency int32, cfg *LogConfig) *Log {
	l := &Log{store: s, id: id, residency: residency, cfg: cfg, leaderEpoch: -1, active: activeMark{base: -1}, heapIndex: -1}
	l.fill = func(dst []byte) {
		l.fillPrefix.put(dst)
		copy(dst[prefixSize:], l.fillBatch)
	}
	l.sub = l.newSub()
	l.version.Store(new(version))
	return l
}

// newSub creates a subscription whose marks are ends of this log. Marks of older ones are ignored from now on. The
// caller holds mu, or has the only reference to the log.
func (l *Log) newSub() *wal.Sub {
	l.durableMu.Lock()
	defer l.durableMu.Unlock()
	l.subGen++
	gen := l.subGen
	return &wal.Sub{Durable: func(mark int64) { l.becameDurable(gen, mark) }}
}

func (l *Log) becameDurable(gen uint32, mark int64) {
	if hook := l.hook.Load(); l.raiseDurable(gen, mark) && hook != nil {
		(*hook)(mark)
	}
}

// raiseDurable raises the durable end to the mark of a subscription, unless the subscription is outdated or the end is
// already there.
func (l *Log) raiseDurable(gen uint32, mark int64) (moved bool) {
	l.durableMu.Lock()
	defer l.durableMu.Unlock()
	if gen != l.subGen || mark <= l.durable.Load() {
		return false
	}
	l.durable.Store(mark)
	return true
}

// ID returns the partition's ID.
func (l *Log) ID() ID { return l.id }

// Residency returns the partition epoch that was passed to Create.
func (l *Log) Residency() int32 { return l.residency }

// Start returns the first offset on this disk. That is the log start offset unless the log is tiered (S7).
func (l *Log) Start() int64 { return l.start.Load() }

// End returns the offset of the next record.
func (l *Log) End() int64 { return l.end.Load() }

// DurableEnd returns the end of the synced records.
func (l *Log) DurableEnd() int64 { return l.durable.Load() }

// HighWatermark returns the offset below which records are committed. After a start it is a lower bound, until
// SetHighWatermark.
func (l *Log) HighWatermark() int64 { return l.hw.Load() }

// SetHighWatermark raises the high watermark; lower values are ignored. It must not exceed DurableEnd of any in-sync
// replica. It takes no lock.
func (l *Log) SetHighWatermark(hw int64) {
	for {
		old := l.hw.Load()
		if hw <= old || l.hw.CompareAndSwap(old, hw) {
			return
		}
	}
}

// OnDurable sets the hook that is called with each new DurableEnd, in commit order, on the WAL's completion goroutine.
// After a failed truncation it may be called later, on its own goroutine. It must not block.
func (l *Log) OnDurable(hook func(end int64)) { l.hook.Store(&hook) }

// Config returns the settings.
func (l *Log) Config() LogConfig {
	l.mu.Lock()
	defer l.mu.Unlock()
	return *l.cfg
}

// SetConfig replaces the settings. Logs with equal settings share them.
func (l *Log) SetConfig(c LogConfig) {
	cfg := l.store.internConfig(c)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cfg = cfg
}

// Producers returns the state of all known producers, ordered by id.
func (l *Log) Producers() []ProducerState {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.producers.states()
}

// find returns the index of the first view entry whose last offset is >= offset. The caller holds mu.
func (l *Log) find(offset int64) int {
	return sort.Search(len(l.view), func(i int) bool { return l.view[i].last() >= offset })
}

// dropViewFront removes the first n entries of the view. The caller holds mu.
func (l *Log) dropViewFront(n int) {
	if n == 0 {
		return
	}
	l.forgetSizes(l.view[:n])
	l.view = l.view[n:]
	switch live := len(l.view); {
	case live == 0:
		l.view = nil
	case n > 1024 && n > 4*live: // release the memory
		l.view = append(make([]entry, 0, 2*live), l.view...)
	}
	if len(l.view) == 0 || !l.view[0].carried() {
		l.carriedBytes = 0
	}
}

// dropViewBack removes the entries from index i on. The caller holds mu.
func (l *Log) dropViewBack(i int) {
	l.forgetSizes(l.view[i:])
	l.view = l.view[:i]
	if i == 0 {
		l.view, l.carriedBytes = nil, 0
	}
}

// countSizes adds new entries of the view to the counters. The caller holds mu.
func (l *Log) countSizes(some []entry) { l.addSizes(some, 1) }

// forgetSizes subtracts entries that leave the view from the counters. The caller holds mu.
func (l *Log) forgetSizes(some []entry) { l.addSizes(some, -1) }

func (l *Log) addSizes(some []entry, sign int64) {
	var bytes, uncommitted, placed int64
	for i := range some {
		size := sign * some[i].size()
		bytes += size
		if some[i].base >= l.countFrom {
			uncommitted += size
		}
		if some[i].placed() {
			placed += size
		}
	}
	l.viewBytes += bytes
	l.store.viewBytes.Add(bytes)
	l.store.viewEntries.Add(sign * int64(len(some)))
	l.addUncommitted(uncommitted)
	if placed != 0 {
		l.placedBytes += placed
		l.store.placing.inViews.Add(placed)
	}
}

func (l *Log) pushView(e entry) {
	l.view = append(l.view, e)
	l.countSizes(l.view[len(l.view)-1:])
}

// moveStart applies a new log start that is already recorded. It reports whether segments became obsolete. The caller
// holds mu.
func (l *Log) moveStart(n int64) {
	if n <= l.start.Load() {
		return
	}
	l.start.Store(n)
	l.moves.notify()
	l.dirty = true
	i := 0
	for i < len(l.epochs)-1 && l.epochs[i+1].start <= n {
		i++
	}
	l.epochs = l.epochs[i:]
	if len(l.epochs) > 0 && l.epochs[0].start < n {
		l.epochs[0].start = n
	}
	if n < l.segEnd.Load() {
		return
	}
	if end, _ := l.placedEnd(); end > n { // W8: the active segment has the only copy, and its holes must still be filled
		return
	}
	// No segment is needed any more. The log is now the view alone, from the batch that contains n.
	l.dropViewFront(l.find(n))
	segEnd := l.end.Load()
	if len(l.view) > 0 {
		segEnd = l.view[0].base
	}
	l.segEnd.Store(segEnd)
	l.active = activeMark{base: -1}
	l.viewGen++
	l.forgetEnded()
}

// AdvanceStart moves the log start to n, at most to the high watermark (DeleteRecords). Lower values are ignored.
// SyncStart makes it durable. It returns ErrTiered while the metadata decides the log start.
func (l *Log) AdvanceStart(n int64) error {
	if l.readOnly.Load() {
		return fmt.Errorf("advance log start of %s: %w", l.id, ErrReadOnly)
	}
	return l.FollowSourceStart(n)
}

// FollowSourceStart is AdvanceStart that also works on the log of a mirror (X5).
func (l *Log) FollowSourceStart(n int64) error {
	moved, err := l.advanceOwnStart(n)
	if err != nil || !moved {
		return err
	}
	l.store.needTrim(l)
	return nil
}

// SyncStart makes the log start durable. It returns immediately if it already is.
func (l *Log) SyncStart() error {
	l.mu.Lock()
	seq := l.dirtySeq
	l.mu.Unlock()
	if seq <= l.store.wal.DurableSeq() {
		return nil
	}
	if err := l.store.syncWAL(); err != nil {
		return fmt.Errorf("sync log start of %s: %w", l.id, err)
	}
	return nil
}

func (l *Log) advanceStart(n int64) (moved bool, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.recordStart(n)
}

// advanceOwnStart is advanceStart for a move that clients see. The check and the move are one step, so that no move gets between
// FreezeStart and the head that begins tiering (S8).
func (l *Log) advanceOwnStart(n int64) (moved bool, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if t := l.tier; t != nil && (t.tiered || t.freezes > 0) {
		return false, fmt.Errorf("advance log start of %s: %w", l.id, ErrTiered)
	}
	return l.recordStart(n)
}

// recordStart implements advanceStart. The caller holds mu.
func (l *Log) recordStart(n int64) (moved bool, err error) {
	if err := l.usable(); err != nil {
		return false, err
	}
	if n > l.hw.Load() || n > l.end.Load() {
		return false, fmt.Errorf("advance log start of %s to %d, high watermark %d: %w", l.id, n, l.hw.Load(), ErrOutOfRange)
	}
	if n <= l.start.Load() {
		return false, nil
	}
	ref, err := l.store.appendSmall(kindLogStart, prefix{id: l.id, epoch: l.leaderEpoch, offset: n}, nil, nil, 0)
	if err != nil {
		return false, fmt.Errorf("advance log start of %s: %w", l.id, mapWALError(err))
	}
	l.dirtySeq = ref.Seq
	l.beforeRemoval()
	l.moveStart(n)
	return true, nil
}

// usable returns an error if the log cannot be used. The caller holds mu.
func (l *Log) usable() error {
	if l.gone != nil {
		return l.gone
	}
	return l.fault
}
