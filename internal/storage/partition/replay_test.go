package partition

import (
	"bytes"
	"cmp"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/storage/wal"
	"github.com/chronik-io/chronik/internal/testkit/mutation"
)

// The replay test runs random operations on a real store and on a model. The store is on an in-memory file system with
// crash semantics. Power fails at random file system operations. Each time, a store is opened on what the disk may then
// contain. It must equal the model after some operation between the last one known to be durable and the last one
// started.

var firstSeed = flag.Uint64("seed", 0, "first seed of the replay test")

// modelBatch is a batch in the model.
type modelBatch struct {
	base, last int64
	bytes      []byte
}

// modelProducer is the last batch of a producer.
type modelProducer struct {
	pid        int64
	lastSeq    int32
	lastOffset int64
}

// modelLog is one partition in the model, or nil if it does not exist. It is replaced, never changed.
type modelLog struct {
	residency  int32
	start, end int64
	lowered    bool         // the last operation may have lowered the high watermark
	committed  int64        // what was committed before that operation
	loose      bool         // an unclean truncation may have removed producers
	batches    []modelBatch // from the first one that reaches start; some older ones may remain
	producers  []modelProducer
	epoch      int32
	clean      cleanPair // the log has reached at least these points of compaction
	purging    int64     // the highest purge point that the cleaner may have worked towards
}

// model is the state of all partitions after some operations. It is replaced, never changed.
type model map[ID]*modelLog

// run is the run of one seed.
type run struct {
	rng  *rand.Rand
	mem  *vfs.Mem
	fs   *crashFS
	opts StoreOptions
	s    *Store
	ids  []ID
	seq  int

	writers int // of a group; with one, a seed decides the order of their calls

	place    *placingRun // nil if the run does not place batches
	fullDisk atomic.Int64
	copied   int           // appends past the WAL
	told     atomic.Uint64 // commits whose subscribers were notified

	interfering sync.Mutex            // held in interfere, which the writers of a group call
	cleaning    bool                  // the cleaner runs
	inside      bool                  // in interfere: Store.maint is held
	interfered  error                 // of interfere
	fatal       atomic.Pointer[error] // the first error that would have ended the process

	history   []model // history[i] is the model after i operations
	committed map[ID]int64
	seqs      map[int64]int32
}

// snapshot is the disk at a power failure, and the range of operations it may contain.
type snapshot struct {
	disk    *vfs.Mem
	durable int64 // operations known to be durable
	begun   int64
	earlier bool // more may have been committed since
}

// crashFS takes snapshots before random operations.
type crashFS struct {
	vfs.FS
	mem     *vfs.Mem
	durable atomic.Int64
	begun   atomic.Int64

	fullDisk *atomic.Int64 // calls that found the disk full
	unlocked func(string)  // called with the path when the maintenance does I/O without the lock of a log

	atRemovals atomic.Bool // the power fails at each removal of a file

	placingFaults

	mu    sync.Mutex
	rng   *rand.Rand
	every int
	taken []snapshot
}

// before begins each call that changes the disk.
func (c *crashFS) before() error {
	c.yield()
	if c.killed.Load() {
		return errKilled
	}
	c.maybe()
	return nil
}

func (c *crashFS) maybe() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.every == 0 || len(c.taken) >= 2 || c.rng.IntN(c.every) != 0 {
		return
	}
	durable := c.durable.Load()
	disk := c.mem.Crash(c.rng)
	c.taken = append(c.taken, snapshot{disk: disk, durable: durable, begun: c.begun.Load()})
}

func (c *crashFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	if err := errors.Join(c.before(), c.descriptor(name)); err != nil {
		return nil, err
	}
	f, err := c.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return &crashFile{File: f, c: c, places: opensToPlace(name, perm)}, nil
}

func (c *crashFS) Remove(name string) error {
	if err := c.before(); err != nil {
		return err
	}
	if c.atRemovals.Load() {
		if err := c.failAfterRemoval(name); err != nil {
			return err
		}
	}
	return c.FS.Remove(name)
}

func (c *crashFS) RemoveAll(name string) error {
	if err := c.before(); err != nil {
		return err
	}
	return c.FS.RemoveAll(name)
}

func (c *crashFS) SyncDir(dir string) error {
	if err := c.before(); err != nil {
		return err
	}
	return c.FS.SyncDir(dir)
}

type crashFile struct {
	vfs.File
	c      *crashFS
	places bool // appends write to it, and the WAL syncs it
}

func (f *crashFile) WriteAt(p []byte, off int64) (int, error) {
	if err := f.c.before(); err != nil {
		return 0, err
	}
	if f.places {
		f.c.unsynced.Store(f.Name(), true)
	}
	if f.c.isFull(f.Name()) {
		n, _ := f.File.WriteAt(p[:len(p)/2], off)
		return n, syscall.ENOSPC
	}
	return f.File.WriteAt(p, off)
}

func (f *crashFile) ReadAt(p []byte, off int64) (int, error) {
	if strings.Contains(f.Name(), "/wal/") {
		f.c.unlocked(f.Name())
	} else {
		f.c.segmentReads.Add(1)
	}
	return f.File.ReadAt(p, off)
}

// Sync on a full disk may lose what was written: it remains visible but is never written to the disk.
func (f *crashFile) Sync() error {
	if err := f.c.before(); err != nil {
		return err
	}
	_, placed := f.c.unsynced.LoadAndDelete(f.Name())
	if f.places {
		return f.File.Sync()
	}
	if !placed && f.c.isFull(f.Name()) { // the loss of placed bytes ends the process: see TestLostPlacedBytesAreFatal
		return errors.Join(syscall.ENOSPC, f.c.mem.LoseUnsynced(f.Name()))
	}
	if strings.Contains(f.Name(), "/topics/") {
		defer f.c.unlocked(f.Name())
	}
	return f.File.Sync()
}

func (c *crashFS) FreeSpace(dir string) (free, total uint64, err error) {
	c.unlocked(dir)
	return c.FS.FreeSpace(dir)
}

// isFull simulates a full disk for some calls on segment files.
func (c *crashFS) isFull(name string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.every == 0 || !strings.Contains(name, "/topics/") || c.rng.IntN(cmp.Or(c.fullEvery, 12)) != 0 {
		return false
	}
	c.fullDisk.Add(1)
	return true
}

func (f *crashFile) Truncate(size int64) error {
	if err := f.c.before(); err != nil {
		return err
	}
	return f.File.Truncate(size)
}

// options returns options with small sizes, so that all limits are reached often.
func (r *run) options(fsys vfs.FS) StoreOptions {
	o := StoreOptions{FS: fsys, Dir: "/data", MinFreeBytes: 1, CarryBytes: 700, MaxOpenSegments: r.writers*writersShare + 1, Logger: quiet(),
		CleanerDedupeBytes: 5 * bytesPerKey,
		WAL: wal.Options{SlotBytes: 32 << 10, MaxBytes: 8 * 32 << 10, ZeroStep: 8 << 10, RingBytes: 32 << 10, SealAfter: -1,
			OnFatal: func(err error) { r.fatal.CompareAndSwap(nil, &err) }}}
	if r.place != nil {
		o.Place = r.place.options
	}
	return o
}

func (r *run) config() LogConfig {
	c := DefaultLogConfig()
	c.SegmentBytes, c.IndexIntervalBytes = 2048, 300
	if r.place != nil {
		r.vary(&c)
	}
	return c
}

func newRun(seed uint64) (*run, error) {
	r := emptyRun(seed)
	return r, r.open(vfs.NewMem())
}

// emptyRun returns a run that has no store yet.
func emptyRun(seed uint64) *run {
	r := &run{rng: rand.New(rand.NewPCG(seed, 1)), history: []model{{}}, committed: map[ID]int64{}, seqs: map[int64]int32{}}
	r.writers = []int{1, 3}[seed%2]
	for i := range 3 {
		r.ids = append(r.ids, testID(byte(i), int32(i)))
	}
	return r
}

func (r *run) open(mem *vfs.Mem) error {
	now := int64(len(r.history) - 1)
	return r.openOn(snapshot{disk: mem, durable: now, begun: now})
}

func (r *run) openOn(sn snapshot) error {
	mem := sn.disk
	r.mem = mem
	if err := mem.MkdirAll("/data", 0o755); err != nil {
		return err
	}
	if err := mem.SyncDir("/"); err != nil {
		return err
	}
	r.fs = &crashFS{FS: mem, mem: mem, fullDisk: &r.fullDisk, unlocked: r.interfere, rng: rand.New(rand.NewPCG(r.rng.Uint64(), 2))}
	r.fs.begun.Store(sn.begun)
	r.fs.durable.Store(sn.durable)
	r.opts = r.options(r.fs)
	open := OpenStore
	if r.place != nil {
		open = r.openPlacing
	}
	s, err := open(r.opts)
	if err != nil {
		return err
	}
	r.s = s
	r.told.Store(0)
	disk := r.fs
	s.OnNotified(func() {
		disk.acknowledge(s.DurableSeq())
		r.told.Add(1)
	})
	return nil
}

// powerMayFail enables snapshots.
func (r *run) powerMayFail() { r.powerFailsEvery(60) }

// powerFailsEvery makes the power fail at one of n file system operations.
func (r *run) powerFailsEvery(n int) {
	r.fs.mu.Lock()
	defer r.fs.mu.Unlock()
	r.fs.every = n
}

func (r *run) now() model { return r.history[len(r.history)-1] }

// begin records the model after the next operation, which counts as started from here on.
func (r *run) begin(id ID, l *modelLog) {
	m := maps.Clone(r.now())
	if l == nil {
		delete(m, id)
	} else {
		m[id] = l
	}
	r.history = append(r.history, m)
	r.fs.begun.Store(int64(len(r.history) - 1))
}

// undo removes a started operation that was refused.
func (r *run) undo() {
	r.history = r.history[:len(r.history)-1]
	r.fs.begun.Store(int64(len(r.history) - 1))
}

func (r *run) allDurable() { r.fs.durable.Store(int64(len(r.history) - 1)) }

func (r *run) sync() error {
	if err := r.s.syncWAL(); err != nil {
		return err
	}
	r.allDurable()
	return nil
}

// pick prefers the first partitions, so that the last one is idle most of the time.
func (r *run) pick() ID { return r.ids[min(r.rng.IntN(5)/2, r.rng.IntN(3))] }

func (r *run) step() error {
	id := r.pick()
	m, l := r.now()[id], r.s.Get(id)
	if (m == nil) != (l == nil) {
		return fmt.Errorf("%s: in the model %v, in the store %v", id, m != nil, l != nil)
	}
	switch k := r.rng.IntN(100); {
	case m == nil:
		return r.create(id)
	case k < 24:
		return r.append(id, m, l)
	case k < 32:
		return r.replicate(id, m, l)
	case k < 36:
		return r.copyCommitted(id, m, l)
	case k < 38:
		return r.reset(id, m, l)
	case k < 40:
		return r.truncateUnclean(id, m, l)
	case k < 48:
		return r.commit(id)
	case k < 55:
		return r.truncate(id, m, l)
	case k < 58:
		return r.advance(id, m, l)
	case k < 60:
		return r.followStart(id, m, l)
	case k < 63:
		return r.drop(id)
	case k < 66:
		return errors.Join(r.writeAll(), r.interfered)
	case k < 72:
		r.s.maint.Lock()
		defer r.s.maint.Unlock()
		enough := []int64{allBytes, 1, 2000}[k%3]
		return errors.Join(spaceIsFine(r.s.materializeSome(l, enough, noSeal)), r.interfered)
	case k < 78:
		r.s.maint.Lock()
		defer r.s.maint.Unlock()
		if r.place != nil { // placed batches must be moved first
			return errors.Join(walFullIsFine(spaceIsFine(r.s.release(l, r.s.wal.DurableSeq()))), r.interfered)
		}
		_, err := r.s.writeState(l, r.s.wal.DurableSeq())
		return errors.Join(walFullIsFine(err), r.interfered)
	case k < 84:
		return errors.Join(r.recycle(), r.interfered)
	case k < 86:
		return r.s.trimPending()
	case k < 91 && id == r.ids[compacted]:
		return errors.Join(r.clean(id, l), r.interfered)
	case k < 93 && id == r.ids[compacted]:
		return r.copyGap(id, m, l)
	case k < 96:
		return r.check(r.s, r.now(), r.rng.IntN(3) == 0)
	default:
		return r.restart()
	}
}

// writeAll commits all logs and writes them as one group.
func (r *run) writeAll() error {
	var logs []*Log
	for _, id := range r.ids {
		if l := r.s.Get(id); l != nil {
			logs = append(logs, l)
			if err := r.commit(id); err != nil {
				return err
			}
		}
	}
	return spaceIsFine(r.s.writeTails(logs))
}

// spaceIsFine ignores a lack of space or descriptors, which stops the maintenance temporarily.
func spaceIsFine(err error) error {
	if vfs.OutOfSpace(err) || errors.Is(err, ErrNoSpace) || vfs.OutOfDescriptors(err) {
		return nil
	}
	return err
}

func walFullIsFine(err error) error {
	if errors.Is(err, ErrWALFull) {
		return nil
	}
	return err
}

func (r *run) recycle() error {
	_, err := r.s.recycleOldest()
	return walFullIsFine(spaceIsFine(err))
}

func (r *run) create(id ID) error {
	residency := int32(r.rng.IntN(1000))
	r.begin(id, &modelLog{residency: residency, epoch: -1})
	r.committed[id] = 0
	if _, err := r.s.Create(id, residency, r.config()); err != nil {
		r.undo()
		return r.full(err)
	}
	return nil
}

// full makes room when the WAL is full.
func (r *run) full(err error) error {
	if !errors.Is(err, ErrWALFull) {
		return err
	}
	if r.inside {
		return nil
	}
	for range 8 {
		if err := r.recycle(); err != nil {
			return err
		}
	}
	for _, id := range r.ids { // records above the high watermark use space in the WAL
		if r.now()[id] != nil {
			if err := r.commitAll(id); err != nil {
				return err
			}
		}
	}
	return r.recycle()
}

func (r *run) append(id ID, m *modelLog, l *Log) error {
	n := 1 + r.rng.IntN(3)
	b := recordbatch.NewBuilder()
	pid := int64(-1)
	if r.rng.IntN(3) == 0 {
		pid = int64(1 + r.rng.IntN(2))
		b.SetProducer(pid, 0, m.nextSequence(pid))
	}
	for range n {
		r.seq++
		b.Append(testTime+int64(r.seq), r.key(), r.value())
	}
	batch, err := b.Build(recordbatch.None)
	if err != nil {
		return err
	}
	batch = bytes.Clone(batch)
	epoch := max(m.epoch, 0)
	recordbatch.PatchBaseOffset(batch, m.end)
	recordbatch.PatchLeaderEpoch(batch, epoch)
	next := m.next()
	next.epoch = epoch
	next.batches = append(slices.Clip(m.batches), modelBatch{base: m.end, last: m.end + int64(n) - 1, bytes: batch})
	next.end += int64(n)
	if pid >= 0 {
		next.producers = append(slices.Clip(m.producers), modelProducer{pid: pid, lastOffset: next.end - 1,
			lastSeq: m.nextSequence(pid) + int32(n) - 1})
	}
	r.begin(id, next)
	sent := bytes.Clone(batch)
	recordbatch.PatchBaseOffset(sent, 0)
	res, err := appendBatch(l, sent, epoch)
	if err != nil {
		r.undo()
		return r.full(err)
	}
	if res.BaseOffset != m.end || res.LastOffset != next.end-1 || res.Duplicate {
		return fmt.Errorf("%s: appended at %+v, expected %d", id, res, m.end)
	}
	return nil
}

func (m *modelLog) nextSequence(pid int64) int32 {
	for i := len(m.producers) - 1; i >= 0; i-- {
		if m.producers[i].pid == pid {
			return m.producers[i].lastSeq + 1
		}
	}
	return 0
}

// commit raises the high watermark to an offset up to the durable end.
func (r *run) commit(id ID) error {
	if err := r.sync(); err != nil {
		return err
	}
	m := r.now()[id]
	if room := m.end - r.committed[id]; room > 0 {
		to := r.committed[id] + 1 + r.rng.Int64N(room)
		for _, b := range m.batches { // round up to the end of a batch
			if b.base < to && to <= b.last {
				to = b.last + 1
			}
		}
		r.committed[id] = min(to, m.end)
		r.s.Get(id).SetHighWatermark(r.committed[id])
	}
	return r.waitDurable(id)
}

func (r *run) commitAll(id ID) error {
	if err := r.sync(); err != nil {
		return err
	}
	r.committed[id] = r.now()[id].end
	r.s.Get(id).SetHighWatermark(r.committed[id])
	return r.waitDurable(id)
}

func (r *run) waitDurable(id ID) error {
	for commits := r.s.Usage().Commits; r.told.Load() < commits; {
		time.Sleep(time.Microsecond)
	}
	if l := r.s.Get(id); l.DurableEnd() != l.End() {
		return fmt.Errorf("%s: durable end is %d after a sync, end is %d", id, l.DurableEnd(), l.End())
	}
	return nil
}

func (r *run) truncate(id ID, m *modelLog, l *Log) error {
	var bounds []int64
	for _, b := range m.batches {
		if b.base >= r.committed[id] && b.base >= m.start {
			bounds = append(bounds, b.base)
		}
	}
	if len(bounds) == 0 {
		return nil
	}
	to := bounds[r.rng.IntN(len(bounds))]
	r.begin(id, m.cut(to))
	if err := l.Truncate(to); err != nil {
		r.undo()
		return r.full(err)
	}
	return l.SetLeaderEpoch(m.epoch + 1)
}

func (m *modelLog) cut(to int64) *modelLog {
	next := m.next()
	next.end = to
	next.epoch++
	next.batches = slices.DeleteFunc(slices.Clone(m.batches), func(b modelBatch) bool { return b.base >= to })
	next.producers = slices.DeleteFunc(slices.Clone(m.producers), func(p modelProducer) bool { return p.lastOffset >= to })
	return next
}

func (r *run) advance(id ID, m *modelLog, l *Log) error {
	if r.committed[id] <= m.start {
		return nil
	}
	next := m.next()
	next.start = m.start + 1 + r.rng.Int64N(r.committed[id]-m.start)
	r.begin(id, next)
	l.SetHighWatermark(r.committed[id])
	if err := errors.Join(l.AdvanceStart(next.start), l.SyncStart()); err != nil {
		r.undo()
		return r.full(err)
	}
	r.allDurable()
	return nil
}

func (r *run) drop(id ID) error {
	r.begin(id, nil)
	if err := r.s.Drop(id); err != nil {
		r.undo()
		return r.full(err)
	}
	r.allDurable()
	return nil
}

// restart restarts the store, or simulates a power failure and continues with what the disk then contains.
func (r *run) restart() error {
	if r.place != nil {
		return r.restartPlacing()
	}
	if r.rng.IntN(3) == 0 {
		if err := r.s.Close(); err != nil {
			return err
		}
		r.allDurable()
		if err := r.open(r.mem); err != nil {
			return err
		}
		r.powerMayFail()
		return r.check(r.s, r.now(), false)
	}
	r.fs.mu.Lock()
	durable := r.fs.durable.Load()
	disk := r.mem.Crash(r.rng)
	r.fs.mu.Unlock()
	if err := r.s.Close(); err != nil {
		return err
	}
	return r.goOn(snapshot{disk: disk, durable: durable, begun: int64(len(r.history) - 1)})
}

// goOn opens a store on a snapshot, determines which operations it contains, and continues with it.
func (r *run) goOn(sn snapshot) error {
	if err := r.openOn(sn); err != nil {
		return fmt.Errorf("open after a crash: %w", err)
	}
	k, err := r.match(r.s, sn)
	if err != nil {
		return err
	}
	if _, err := r.snapshots(); err != nil {
		return fmt.Errorf("power failure during the recovery: %w", err)
	}
	r.takeBack(k)
	r.history = r.history[:k+1]
	r.fs.begun.Store(int64(k))
	r.fs.durable.Store(int64(k))
	for id, m := range r.now() {
		l := r.s.Get(id)
		if sn.earlier {
			r.committed[id] = max(l.HighWatermark(), m.start)
		}
		if r.committed[id] > m.end || l.HighWatermark() > r.committed[id] {
			return fmt.Errorf("%s: high watermark %d and end %d after the crash, committed was %d", id, l.HighWatermark(), m.end, r.committed[id])
		}
		l.SetConfig(r.config())
	}
	r.powerMayFail()
	return nil
}

// match finds the operation after which the model equals the store.
func (r *run) match(s *Store, sn snapshot) (int, error) {
	var errs []error
	for k := min(sn.begun, int64(len(r.history)-1)); k >= sn.durable; k-- { // the last operation may have been refused
		err := r.check(s, r.history[k], false)
		if err == nil {
			return int(k), nil
		}
		errs = append(errs, fmt.Errorf("after operation %d: %w", k, err))
	}
	return 0, fmt.Errorf("nothing between %d and %d matches: %w", sn.durable, sn.begun, errors.Join(errs...))
}

// snapshots opens stores on all snapshots since the last call.
func (r *run) snapshots() (int, error) {
	r.fs.mu.Lock()
	taken := r.fs.taken
	r.fs.taken = nil
	r.fs.mu.Unlock()
	for _, sn := range taken {
		if r.place != nil {
			if err := r.place.inspect(sn.disk); err != nil {
				return 0, err
			}
		}
		s, err := OpenStore(r.options(sn.disk))
		if err != nil {
			return 0, fmt.Errorf("open after a crash: %w", err)
		}
		_, err = r.match(s, sn)
		if err == nil && r.place != nil {
			err = checkSealed(s, largestSegment)
		}
		if cerr := s.Close(); err == nil {
			err = cerr
		}
		if err != nil {
			return 0, err
		}
	}
	return len(taken), nil
}

// check compares a store with a model.
func (r *run) check(s *Store, m model, lookups bool) error {
	logs := s.All()
	if len(logs) != len(m) {
		return fmt.Errorf("%d logs, expected %d", len(logs), len(m))
	}
	for _, l := range logs {
		want := m[l.ID()]
		if want == nil {
			return fmt.Errorf("%s should not be there", l.ID())
		}
		if err := checkLog(l, want); err != nil {
			return fmt.Errorf("%s: %w", l.ID(), err)
		}
		if lookups {
			if err := r.checkLookups(l, want); err != nil {
				return fmt.Errorf("%s: %w", l.ID(), err)
			}
		}
	}
	return nil
}

func checkLog(l *Log, m *modelLog) error {
	if l.fault != nil {
		return l.fault
	}
	if l.Start() != m.start || l.End() != m.end || l.Residency() != m.residency {
		return fmt.Errorf("log %d to %d, residency %d; expected %d to %d, %d", l.Start(), l.End(), l.Residency(), m.start, m.end, m.residency)
	}
	var want []byte
	for _, b := range m.batches {
		if b.last >= m.start {
			want = append(want, b.bytes...)
		}
	}
	if l.verbatim.Load() > 0 {
		if err := checkCleaned(l, m); err != nil {
			return err
		}
	} else if got, err := readAll(l); err != nil {
		return err
	} else if !bytes.Equal(got, want) {
		return fmt.Errorf("read %d bytes, expected %d, or they differ", len(got), len(want))
	}
	if err := checkEpochs(l, m); err != nil {
		return err
	}
	last := map[int64]int32{}
	for _, p := range m.producers {
		last[p.pid] = p.lastSeq
	}
	states := l.Producers()
	if len(states) > len(last) || len(states) < len(last) && !m.loose {
		return fmt.Errorf("%d producers, expected %d", len(states), len(last))
	}
	for _, st := range states {
		if last[st.ProducerID] != st.LastSequence {
			return fmt.Errorf("producer %d at sequence %d, expected %d", st.ProducerID, st.LastSequence, last[st.ProducerID])
		}
	}
	return nil
}

// checkLookups tries a lookup by time and a read from the middle.
func (r *run) checkLookups(l *Log, m *modelLog) error {
	if m.start == m.end || l.verbatim.Load() > 0 {
		return nil
	}
	var all []recordbatch.Record
	for _, b := range m.batches {
		for rec, err := range recordbatch.Records(b.bytes, 0) {
			if err != nil {
				return err
			}
			if rec.Offset >= m.start {
				all = append(all, rec)
			}
		}
	}
	if err := checkPush(l, m, 1+r.rng.IntN(2000)); err != nil {
		return err
	}
	want := all[r.rng.IntN(len(all))] // timestamps increase with offsets
	got, err := l.OffsetForTime(want.Timestamp)
	if err != nil || got.Offset != want.Offset || got.TimestampMs != want.Timestamp {
		return fmt.Errorf("record of time %d at %+v, expected %d: %v", want.Timestamp, got, want.Offset, err)
	}
	newest := all[len(all)-1]
	if got, err := l.MaxTimestamp(); err != nil || got.Offset != newest.Offset {
		return fmt.Errorf("largest time at %+v, expected %d: %v", got, newest.Offset, err)
	}
	b, err := l.Read(nil, want.Offset, want.Offset+1000, 1, true)
	if err != nil {
		return err
	}
	h, err := recordbatch.VerifyCRC(b)
	if err != nil || h.BaseOffset > want.Offset || h.LastOffset() < want.Offset || h.Size() != len(b) {
		return fmt.Errorf("read at %d gave %+v in %d bytes: %v", want.Offset, h, len(b), err)
	}
	return nil
}

// replay runs one seed.
func replay(seed uint64, steps int) (crashes, full, copied int, err error) {
	r, err := newRun(seed)
	if err != nil {
		return 0, 0, 0, err
	}
	r.powerMayFail()
	defer func() {
		if e := r.s.Close(); err == nil && e != nil {
			err = e
		}
	}()
	for i := range steps {
		err := r.step()
		if fatal := r.fatal.Load(); fatal != nil {
			err = errors.Join(*fatal, err)
		}
		if err != nil {
			return crashes, 0, 0, fmt.Errorf("seed %d, step %d: %w", seed, i, err)
		}
		n, err := r.snapshots()
		if err != nil {
			return crashes, 0, 0, fmt.Errorf("seed %d, step %d, snapshot: %w", seed, i, err)
		}
		crashes += n
	}
	return crashes, int(r.fullDisk.Load()), r.copied, r.check(r.s, r.now(), true)
}

func seeds(t *testing.T, def uint64) uint64 {
	if v := os.Getenv("CHRONIK_SEEDS"); v != "" {
		n, err := strconv.ParseUint(v, 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	return def
}

func TestReplayMatchesTheModel(t *testing.T) {
	crashes, full, copied := 0, 0, 0
	for seed := *firstSeed; seed < *firstSeed+seeds(t, 40); seed++ {
		n, f, c, err := replay(seed, 150)
		if err != nil {
			t.Fatal(err)
		}
		crashes += n
		full += f
		copied += c
	}
	t.Logf("%d power failures, %d times a full disk, %d appends past the WAL", crashes, full, copied)
	if crashes == 0 || full == 0 || copied == 0 {
		t.Fatal("some fault did not happen")
	}
}

// TestReplayFindsSeededBugs checks that the replay test can fail: it must find the mutations in testdata/mutations.
func TestReplayFindsSeededBugs(t *testing.T) {
	if !mutation.Compiled() {
		mutation.Run(t, ".")
		return
	}
	if _, err := replayRemovals(); err != nil {
		t.Fatalf("without a mutation: %v", err)
	}
	for _, name := range mutation.Names() {
		if strings.HasPrefix(name, "txn-") { // found by internal/testkit/sim/txnsim
			continue
		}
		if err := mutation.Select(name); err != nil {
			t.Fatal(err)
		}
		if strings.HasPrefix(name, "place-") {
			t.Run(name, findPlacingMistake)
			continue
		}
		t.Run(name, func(t *testing.T) {
			if _, err := replayRemovals(); err != nil {
				t.Logf("found at a removal: %.300v", err)
				return
			}
			for seed := range uint64(5000) { // the rarest take over 100 seeds, and not the same ones each time
				if _, _, _, err := replay(seed, 150); err != nil {
					t.Logf("found at seed %d: %.300v", seed, err)
					return
				}
			}
			t.Fatal("not found in 5,000 seeds")
		})
	}
}
