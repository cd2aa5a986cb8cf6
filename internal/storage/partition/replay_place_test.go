package partition

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"path"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/segment"
	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// Placing in the replay test. These runs have tiny thresholds, more appends, and settings that change. They use one processor,
// so that the WAL commits only when the test waits or yields: records stay pending for many operations, as on a slow disk.

// largestSegment is the highest segment.bytes of a run.
const largestSegment = 12_000

var errKilled = errors.New("the process was killed")

// placingRun is what a run that places batches has in addition.
type placingRun struct {
	options PlaceOptions
	yields  int // see placingFaults
	placingCounts
}

// placingCounts shows that the runs have reached what they are meant to test.
type placingCounts struct {
	Placed     int64 // bytes
	Crashes    int   // power failures
	Referring  int   // of those, the ones after which a log had a placed batch
	Kills      int
	FullDisk   int64
	Descriptor int64 // opens that failed
}

// placingFaults is the part of crashFS that only these runs use.
type placingFaults struct {
	yields       int         // other goroutines run before one of so many calls; 0: never
	fullEvery    int         // one of so many calls finds the disk full
	killed       atomic.Bool // no call changes the disk any more
	starved      atomic.Bool // descriptors are short
	refused      *int64      // counts the opens that failed for that; guarded by crashFS.mu
	segmentReads atomic.Int64
	unsynced     sync.Map  // names of files with placed bytes that are not synced
	awaited      []awaited // guarded by crashFS.mu
}

// awaited is an operation that a follower acknowledges once a commit is durable.
type awaited struct {
	seq       uint64
	operation int64
}

// opensToPlace reports whether a file is opened for placed batches. Others who write to a segment may also create it.
func opensToPlace(name string, perm fs.FileMode) bool {
	return strings.Contains(name, "/topics/") && strings.HasSuffix(name, segment.LogSuffix) && perm == 0
}

func (c *crashFS) yield() {
	c.mu.Lock()
	now := c.yields > 0 && c.rng.IntN(c.yields) == 0
	c.mu.Unlock()
	if now {
		runtime.Gosched()
	}
}

func (c *crashFS) descriptor(name string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.starved.Load() || !strings.Contains(name, "/topics/") || c.rng.IntN(3) == 0 {
		return nil
	}
	*c.refused++
	return syscall.EMFILE
}

// await makes all operations so far count as durable when a follower would acknowledge them (W2).
func (c *crashFS) await(s *Store) {
	a := awaited{seq: s.LastSeq(), operation: c.begun.Load()}
	c.mu.Lock()
	c.awaited = append(c.awaited, a)
	c.mu.Unlock()
	c.acknowledge(s.DurableSeq())
}

func (c *crashFS) acknowledge(durable uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for ; len(c.awaited) > 0 && c.awaited[0].seq <= durable; c.awaited = c.awaited[1:] {
		if was := c.durable.Load(); was < c.awaited[0].operation {
			c.durable.CompareAndSwap(was, c.awaited[0].operation)
		}
	}
}

func oneOf[T any](rng *rand.Rand, values ...T) T { return values[rng.IntN(len(values))] }

// vary picks the settings that decide where segments end. Timestamps rise by one for each record.
func (r *run) vary(c *LogConfig) {
	c.SegmentBytes = oneOf[int64](r.rng, 1200, 4000, largestSegment, largestSegment, largestSegment)
	c.SegmentMs = oneOf(r.rng, 20, 100, c.SegmentMs, c.SegmentMs, c.SegmentMs)
	c.IndexIntervalBytes = oneOf[int64](r.rng, 0, 300, 2000)
}

// openPlacing opens the store. The power may fail meanwhile.
func (r *run) openPlacing(o StoreOptions) (*Store, error) {
	r.fs.yields, r.fs.fullEvery, r.fs.refused = r.place.yields, 30, &r.place.Descriptor
	o.DefaultConfig = r.config()
	r.powerFailsEvery(20)
	inside := r.inside
	r.inside = true // the replay reads the WAL
	s, err := OpenStore(o)
	r.inside = inside
	if err != nil {
		return nil, err
	}
	if n := r.fs.segmentReads.Load(); n > 0 {
		return nil, errors.Join(fmt.Errorf("the replay read segments %d times (W4)", n), s.Close())
	}
	s.SetPlacing(true)
	return s, nil
}

func (r *run) stepPlacing() error {
	r.fs.yield()
	r.s.checkSpace() // there is space again
	id := r.pick()
	m, l := r.now()[id], r.s.Get(id)
	if m == nil || l == nil {
		return r.step()
	}
	switch k := r.rng.IntN(100); {
	case k < 16:
		return r.starving(func() error { return r.burst(id, l) })
	case k < 40:
		return r.starving(func() error { return r.appendAwaited(id, m, l) })
	case k < 46:
		return r.starving(func() error { return r.publish(id) })
	case k < 52:
		return r.replaceTail(id, m, l)
	case k < 54:
		return r.advanceNearEnd(id, m, l)
	case k < 57:
		c := r.config()
		c.Compact = id == r.ids[compacted] && r.rng.IntN(4) == 0
		l.SetConfig(c)
		return nil
	case k < 59:
		return r.retain(id, m, l)
	case k < 60:
		r.s.SetPlacing(false)
		defer r.s.SetPlacing(true)
		if err := r.appendAwaited(id, m, l); err != nil || r.rng.IntN(2) == 0 {
			return err
		}
		return r.publish(id)
	case k < 62:
		return r.starving(func() error { return errors.Join(r.recycle(), r.interfered) })
	case k < 66:
		return r.crashNow()
	default:
		return r.step()
	}
}

// starving runs an operation, now and then with too few descriptors.
func (r *run) starving(operation func() error) error {
	r.fs.starved.Store(r.rng.IntN(12) == 0)
	defer r.fs.starved.Store(false)
	return operation()
}

func (r *run) appendAwaited(id ID, m *modelLog, l *Log) error {
	err := oneOf(r.rng, r.append, r.replicate)(id, m, l)
	if err == nil && l.End() > m.end {
		r.fs.await(r.s)
	}
	return err
}

// publish is the step of the maintenance that begins placing, usually between a commit and a sync.
func (r *run) publish(id ID) error {
	if r.rng.IntN(4) != 0 {
		if err := oneOf(r.rng, r.commit, r.commitAll)(id); err != nil {
			return err
		}
	}
	if err := r.publishBusy(); err != nil || r.rng.IntN(3) == 0 {
		return err
	}
	return r.sync()
}

func (r *run) publishBusy() error {
	return errors.Join(walFullIsFine(spaceIsFine(r.s.publishBusy())), r.interfered)
}

// burst makes a log busy, and appends when it has had the chance to begin placing.
func (r *run) burst(id ID, l *Log) error {
	if err := errors.Join(r.appendAwaited(id, r.now()[id], l), r.commitAll(id), r.publishBusy(), r.sync()); err != nil {
		return err
	}
	for range 1 + r.rng.IntN(4) {
		if err := r.appendAwaited(id, r.now()[id], l); err != nil {
			return err
		}
	}
	return nil
}

// advanceNearEnd moves the log start into the batches that are not published.
func (r *run) advanceNearEnd(id ID, m *modelLog, l *Log) error {
	if err := r.commit(id); err != nil || r.committed[id] <= m.start {
		return err
	}
	next := m.next()
	next.start = max(m.start+1, r.committed[id]-r.rng.Int64N(4))
	r.begin(id, next)
	l.SetHighWatermark(r.committed[id])
	if err := l.AdvanceStart(next.start); err != nil {
		r.undo()
		return r.full(err)
	}
	return nil
}

// replaceTail removes durable batches, and writes others to their positions before anything has waited for the removal.
func (r *run) replaceTail(id ID, m *modelLog, l *Log) error {
	if err := r.sync(); err != nil {
		return err
	}
	if err := oneOf(r.rng, r.truncate, r.truncate, r.truncateUnclean, r.reset)(id, m, l); err != nil {
		return err
	}
	if r.rng.IntN(2) == 0 {
		if err := r.publishBusy(); err != nil {
			return err
		}
	}
	if err := oneOf(r.rng, r.appendAwaited, r.appendAwaited, r.copyCommitted)(id, r.now()[id], l); err != nil {
		return err
	}
	return r.crashNow()
}

// crashNow takes a snapshot between two operations.
func (r *run) crashNow() error {
	sn := r.crash()
	r.fs.mu.Lock()
	defer r.fs.mu.Unlock()
	r.fs.taken = append(r.fs.taken, sn)
	return nil
}

func (r *run) crash() snapshot {
	r.fs.mu.Lock()
	defer r.fs.mu.Unlock()
	durable := r.fs.durable.Load()
	return snapshot{disk: r.mem.Crash(r.rng), durable: durable, begun: r.fs.begun.Load()}
}

// retain applies retention by size. The model follows the store, which must keep what is not committed.
func (r *run) retain(id ID, m *modelLog, l *Log) error {
	was := l.Config()
	c := was
	c.RetentionBytes = r.rng.Int64N(3000)
	l.SetConfig(c)
	defer l.SetConfig(was)
	r.inside = true
	defer func() { r.inside = false }()
	next := m.next()
	r.begin(id, next)
	err := r.s.retain(l, testTime, false)
	if next.start = l.Start(); next.start == m.start {
		r.undo()
	} else if next.start < m.start || next.start > r.committed[id] {
		return fmt.Errorf("%s: retention moved the start from %d to %d, committed is %d", id, m.start, next.start, r.committed[id])
	}
	return errors.Join(walFullIsFine(spaceIsFine(err)), r.s.trimPending())
}

// restartPlacing ends the store in one of four ways, and continues with what the disk then contains.
func (r *run) restartPlacing() error {
	sn, stop := r.crash(), r.s.Close
	switch r.rng.IntN(5) {
	case 0: // a clean stop
		sn.disk, sn.durable = r.mem, sn.begun
	case 1: // the next process reads unsynced bytes, which a later power failure may still lose
		sn.disk, stop = r.mem, r.kill
	case 2: // in the middle of the maintenance
		r.powerFailsEvery(8)
		if err := errors.Join(r.writeAll(), r.recycle(), r.interfered); err != nil {
			return err
		}
		r.powerFailsEvery(0)
		if sn = r.crash(); len(r.fs.taken) > 0 {
			sn = r.fs.taken[0]
			sn.earlier = true
		}
	}
	r.place.Placed += r.s.PlacedBytes()
	if err := stop(); err != nil {
		return err
	}
	if err := r.goOn(sn); err != nil {
		return err
	}
	return r.crashNow()
}

// kill ends the store without another change to the disk.
func (r *run) kill() error {
	r.place.Kills++
	r.fs.killed.Store(true)
	err := r.s.Close()
	if fatal := r.fatal.Swap(nil); fatal != nil && !errors.Is(*fatal, errKilled) {
		return *fatal
	}
	if errors.Is(err, errKilled) {
		return nil
	}
	return err
}

// inspect reads a disk as the tool for stopped nodes does, which must find no damage.
func (p *placingRun) inspect(disk *vfs.Mem) error {
	if _, err := disk.Stat("/data/wal"); errors.Is(err, fs.ErrNotExist) { // the first start was interrupted
		return nil
	}
	in, err := Inspect(disk, "/data")
	if err != nil {
		return err
	}
	p.Crashes++
	refers := false
	for _, l := range in.Logs {
		if err := l.Batches(func(BatchSum) error { return nil }); err != nil {
			return err
		}
		refers = refers || l.log.placedBytes > 0
	}
	if refers {
		p.Referring++
	}
	return nil
}

// checkSealed requires that sealed segments were rolled in time, and contain their batches and nothing else (W7).
func checkSealed(s *Store, maxBytes int) error {
	for _, l := range s.All() {
		segs, err := l.segments()
		if err != nil {
			return err
		}
		for _, seg := range segs[:max(len(segs)-1, 0)] {
			content, err := vfs.ReadFile(s.fs, seg.Path+segment.LogSuffix)
			if err != nil {
				return err
			}
			if len(content) > maxBytes {
				return fmt.Errorf("sealed segment %s has %d bytes", seg.Path, len(content))
			}
			next := seg.Base
			for b, err := range recordbatch.Batches(content) {
				if err != nil || b.BaseOffset < next || b.LastOffset() >= seg.End.Load() {
					return fmt.Errorf("sealed segment %s has leftovers after offset %d: %v", seg.Path, next, err)
				}
				next = b.LastOffset() + 1
			}
		}
	}
	return nil
}

// replayPlacing runs one seed, and adds what happened to counts.
func replayPlacing(seed uint64, counts *placingCounts) (err error) {
	r := emptyRun(seed)
	r.writers = 3
	r.place = &placingRun{placingCounts: *counts, yields: oneOf(r.rng, 0, 20, 3), options: PlaceOptions{BusyBytes: 1,
		PendingBytes: oneOf[int64](r.rng, 1, 1, 1, 500), BatchBytes: oneOf[int64](r.rng, 1, 150, 300), StateBytes: oneOf[int64](r.rng, 1, 3000, 1<<20)}}
	if err := r.open(vfs.NewMem()); err != nil {
		return err
	}
	r.powerMayFail()
	defer func() {
		*counts = r.place.placingCounts
		counts.Placed += r.s.PlacedBytes()
		counts.FullDisk += r.fullDisk.Load()
		err = errors.Join(err, r.s.Close())
	}()
	for i := range 120 {
		err := r.stepPlacing()
		if fatal := r.fatal.Load(); fatal != nil {
			err = errors.Join(*fatal, err)
		}
		if err == nil {
			_, err = r.snapshots()
		}
		if err != nil {
			return fmt.Errorf("seed %d, step %d: %w", seed, i, err)
		}
	}
	if err := errors.Join(r.check(r.s, r.now(), true), checkSealed(r.s, largestSegment)); err != nil {
		return fmt.Errorf("seed %d, at the end: %w", seed, err)
	}
	return nil
}

func TestPlacingMatchesTheModel(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	var n placingCounts
	for seed := *firstSeed; seed < *firstSeed+seeds(t, 16) || n.Kills == 0 && seed < *firstSeed+4*seeds(t, 16); seed++ { // kills are rare
		if err := replayPlacing(seed, &n); err != nil {
			t.Error(err)
		}
	}
	t.Logf("%+v", n)
	if n.Placed == 0 || n.Referring < n.Crashes/10 || n.Kills == 0 || n.FullDisk == 0 || n.Descriptor == 0 {
		t.Fatal("too little was placed, or some fault did not happen")
	}
}

// findPlacingMistake fails unless a test finds the selected mutation.
func findPlacingMistake(t *testing.T) {
	directed := map[string]func(*testing.T) error{"place-bytes-not-pending": placeWithoutWaiting, "place-shares-descriptor": loseWriteBack}
	if test := directed[path.Base(t.Name())]; test != nil {
		if test(t) == nil {
			t.Fatal("not found")
		}
		return
	}
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	for seed := range uint64(2000) {
		if err := replayPlacing(seed, new(placingCounts)); err != nil {
			t.Logf("found at %.300v", err)
			return
		}
	}
	t.Fatal("not found in 2,000 seeds")
}
