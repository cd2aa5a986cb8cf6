package partition

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"testing"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/segment"
	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/testkit/rounds"
)

// logDonor supplies the batches of a log one by one, except for the offsets that it lacks. Without a log it has nothing.
type logDonor struct {
	l     *Log
	lacks func(offset int64) bool
	edit  func(*Patch)
}

func (d logDonor) Offer(Span) bool { return d.l != nil }

func (d logDonor) Fetch(_ context.Context, s Span) (p Patch, err error) {
	if d.l == nil {
		return Patch{Next: s.To, Lost: true}, nil
	}
	if d.lacks != nil && d.lacks(s.From) {
		return Patch{Next: s.From + 1, Lost: true}, nil
	}
	if p.Batches, err = d.l.Read(nil, s.From, s.To, 1, true); err == nil {
		p.Next, err = recordbatch.NextOffset(p.Batches, s.To)
	}
	if p.Verbatim = d.l.verbatim.Load(); d.edit != nil {
		d.edit(&p)
	}
	return p, err
}

func succeed(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func scanAll(t testing.TB, l *Log) []Damage {
	t.Helper()
	_, err := l.FindDamage(t.Context(), l.Start(), l.End()+1)
	succeed(t, err)
	return l.Damage()
}

// mendAll repairs a log, and discards what the donor lacks.
func mendAll(t testing.TB, l *Log, d Donors) *Loss {
	t.Helper()
	scanAll(t, l)
	loss, err := PlanLoss(t.Context(), l, d)
	succeed(t, err)
	_, err = Mend(t.Context(), l, d, loss)
	succeed(t, err)
	succeed(t, l.RecheckDamage(t.Context()))
	scanAll(t, l)
	succeed(t, l.Fault())
	return loss
}

// mendCase is a log with interleaved transactions in several segments, and an intact copy.
type mendCase struct {
	*fixture
	rng      *rand.Rand
	mem      *vfs.Mem
	disk     *vfs.Faulty
	l, donor *Log
	model    txnModel
	all      []txnRecord

	mu      sync.Mutex // guards the next two
	crashes *rand.Rand // if set, images gets what a crash before each change would leave
	images  []*vfs.Mem
}

func newMendCase(t *testing.T, seed int64, keyed bool) *mendCase {
	c := &mendCase{rng: rand.New(rand.NewSource(seed)), mem: vfs.NewMem()}
	c.disk = vfs.NewFaulty(c.mem)
	c.disk.Before = func(op vfs.Op, _ string) {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.crashes != nil && op&(vfs.OpWrite|vfs.OpSync|vfs.OpSyncDir|vfs.OpRemove|vfs.OpTruncate) != 0 {
			c.images = append(c.images, c.mem.CrashWith(c.crashes.Intn))
		}
	}
	c.fixture = newFixture(t, c.disk, nil)
	succeed(t, c.mem.SyncDir("/"))
	c.s.RecordListSums()
	c.l = c.create(testID(1, 0))
	cfg := smallSegments()
	cfg.SegmentBytes = 100 + c.rng.Int63n(900)
	c.l.SetConfig(cfg)
	c.writeTransactions(keyed)
	c.settle(c.l)
	c.materialize(c.l)
	c.endTransactions() // these markers stay in the WAL
	c.settle(c.l)
	c.state(c.l)
	c.settle()
	c.donor = replicaOf(t, c.l)
	return c
}

// writeTransactions writes 50 records of four producers, and leaves some transactions open.
func (c *mendCase) writeTransactions(keyed bool) {
	c.model = txnModel{started: map[int64]int64{}}
	for range 50 {
		r := txnRecord{offset: c.l.End(), pid: 1 + c.rng.Int63n(4), key: fmt.Sprint(c.l.End()), value: fmt.Sprint(c.l.End())}
		if keyed {
			r.key, r.value = fmt.Sprint(c.rng.Intn(8)), []string{"", r.value}[c.rng.Intn(2)]
		}
		succeed(c.t, c.model.produceKeyed(c.l, r.pid, r.key, r.value))
		if c.all = append(c.all, r); c.rng.Intn(3) == 0 {
			c.endTransaction(r.pid)
		}
	}
}

func (c *mendCase) endTransaction(pid int64) {
	outcome := 1 + c.rng.Intn(2)
	for i := range c.all {
		if r := &c.all[i]; r.pid == pid && r.outcome == 0 {
			r.outcome = outcome
		}
	}
	succeed(c.t, c.model.end(c.l, pid, outcome == 1))
}

func (c *mendCase) endTransactions() {
	for pid := range int64(5) {
		c.endTransaction(pid)
	}
}

// replicaOf copies a log as a follower does.
func replicaOf(t *testing.T, l *Log) *Log {
	f := newFixture(t, vfs.NewMem(), nil)
	to := f.create(l.id)
	copyLog(t, l, to, 2000)
	f.settle(to)
	return to
}

// harm damages some segments, or all.
func (c *mendCase) harm() {
	segs, err := c.l.segments()
	succeed(c.t, err)
	for range 1 + c.rng.Intn(4) {
		seg := segs[min(c.rng.Intn(len(segs)+1), len(segs)-1)]
		f, err := c.mem.OpenFile(seg.Path+segment.LogSuffix, os.O_RDWR, 0)
		if err != nil || seg.Size.Load() == 0 { // it is gone already
			continue
		}
		at := c.rng.Int63n(seg.Size.Load())
		switch k := c.rng.Intn(20); {
		case k == 0:
			err = errors.Join(c.mem.RemoveAll(c.l.dir()), c.mem.SyncDir(filepath.Dir(c.l.dir())))
		case k < 6:
			err = errors.Join(segment.Remove(c.mem, seg.Path), c.mem.SyncDir(c.l.dir()))
		case k < 8:
			err = f.Truncate(at)
		default:
			_, err = f.WriteAt(slices.Repeat([]byte{0xa5}, int(min(1+c.rng.Int63n(200), seg.Size.Load()-at))), at)
		}
		succeed(c.t, errors.Join(err, f.Sync(), f.Close()))
	}
	if c.rng.Intn(2) == 0 {
		c.restart()
	}
}

func (c *mendCase) restart() {
	cfg := c.l.Config()
	c.reopen()
	c.l = c.s.Get(c.l.id)
	c.l.SetConfig(cfg)
}

// someDonor returns a donor with everything, with nothing, or with a part.
func (c *mendCase) someDonor(seed int64) logDonor {
	return []logDonor{{l: c.donor}, {}, {l: c.donor, lacks: func(offset int64) bool { return (offset+seed)%5 < 2 }}}[seed%3]
}

// check reads a log and a copy of it as a read_committed consumer. Nothing aborted may appear, and only what a plan names may be missing.
func (c *mendCase) check(t *testing.T, l *Log, plans ...*Loss) {
	t.Helper()
	for _, l := range []*Log{l, replicaOf(t, l)} {
		if l.StableOffset() != l.End() {
			t.Fatalf("last stable offset %d, end %d", l.StableOffset(), l.End())
		}
		for _, step := range []int{1, 1 << 20} {
			got, err := committedReader(l, 0, step)
			succeed(t, err)
			for _, r := range c.all {
				excused := false
				for _, p := range plans {
					excused = excused || slices.ContainsFunc(p.Ranges, Span{r.offset, r.offset + 1}.overlaps) ||
						slices.ContainsFunc(p.Transactions, func(x CutTransaction) bool { return x.Unknown && x.ProducerID == r.pid && x.FirstOffset <= r.offset })
				}
				if _, seen := got[r.key]; seen && r.outcome != 1 || !seen && r.outcome == 1 && !excused {
					t.Fatalf("record %+v: seen %v, plan %+v", r, seen, plans[0])
				}
			}
		}
	}
}

func eachSeed(t *testing.T, seeds int, test func(t *testing.T, seed int64)) {
	for seed := range rounds.Of(seeds) {
		if !t.Run(strconv.Itoa(seed), func(t *testing.T) { test(t, int64(seed)) }) {
			return
		}
	}
}

func TestMendKeepsOutcomes(t *testing.T) {
	eachSeed(t, 150, func(t *testing.T, seed int64) {
		c := newMendCase(t, seed, false)
		want, err := readAll(c.l)
		succeed(t, err)
		c.harm()
		loss := mendAll(t, c.l, c.someDonor(seed))
		if seed%3 == 0 {
			c.mustRead(c.l, want)
		}
		c.check(t, c.l, loss)
		c.restart()
		if found := scanAll(t, c.l); len(found) > 0 {
			t.Fatalf("after a restart: %v", found)
		}
		c.harm() // a second time
		c.check(t, c.l, mendAll(t, c.l, logDonor{}), loss)
		c.append(c.l, makeBatch(1, 10, testTime, nil))
		c.settle(c.l)
		c.materialize(c.l)
	})
}

// After a crash at any step, another attempt loses no more than the first would have. One that has returned is durable.
func TestMendSurvivesCrashes(t *testing.T) {
	eachSeed(t, 6, func(t *testing.T, seed int64) {
		c := newMendCase(t, seed, false)
		c.harm()
		c.mu.Lock()
		c.crashes = rand.New(rand.NewSource(seed))
		c.mu.Unlock()
		loss := mendAll(t, c.l, c.someDonor(seed))
		c.mu.Lock()
		images := append(c.images, c.mem.CrashWith(c.crashes.Intn))
		c.crashes = nil
		c.mu.Unlock()
		for i, image := range images {
			t.Run(strconv.Itoa(i), func(t *testing.T) { // which frees the stores
				l := newFixture(t, image, nil).s.Get(c.l.id)
				if found := scanAll(t, l); i == len(images)-1 && len(found) > 0 {
					t.Fatalf("the damage is back: %v", found)
				}
				again := mendAll(t, l, c.someDonor(seed))
				c.check(t, l, loss, &Loss{Transactions: again.Transactions, Ranges: again.yielded})
			})
		}
	})
}

// The donor has compacted and purged more than the damaged log.
func TestMendRevivesNoKey(t *testing.T) {
	eachSeed(t, 50, func(t *testing.T, seed int64) {
		c := newMendCase(t, seed, true)
		clean := func(l *Log, clean, purge int64) {
			l.SetCleanGoal(clean, purge)
			succeed(t, l.store.cleanRound())
			got, err := committedReader(l, 0, 1<<20)
			if want := finalValues(c.all, l.End()); err != nil || !maps.Equal(got, want) || l.CleanPoints().Clean != clean {
				t.Fatalf("%+v: read %v, want %v: %v", l.CleanPoints(), got, want, err)
			}
		}
		end := c.l.End() - 1
		own := c.rng.Int63n(end)
		clean(c.l, own, c.rng.Int63n(own+1))
		clean(c.donor, own+c.rng.Int63n(end-own), own)
		c.harm()
		mendAll(t, c.l, logDonor{l: c.donor})
		clean(c.l, own, 0)
		clean(c.l, end, end)
	})
}

// A failed attempt leaves the damage as it was, and no file.
func TestMendRefusesWrongPatches(t *testing.T) {
	c := newMendCase(t, 1, false)
	damage(t, c.mem, segment.New(c.l.dir(), 0).Path+segment.LogSuffix, 65, []byte("??"))
	before := fmt.Sprint(scanAll(t, c.l))
	files, err := segment.Names(c.mem, c.l.dir())
	succeed(t, err)
	try := func(name string, d logDonor, loss *Loss, want error) {
		_, err := Mend(t.Context(), c.l, d, loss)
		now, _ := segment.Names(c.mem, c.l.dir())
		if !errors.Is(err, want) || fmt.Sprint(scanAll(t, c.l)) != before || !slices.Equal(files, now) {
			t.Errorf("%s: %v, damage %v, files %v", name, err, c.l.Damage(), now)
		}
	}
	for name, edit := range map[string]func(*Patch){
		"checksum": func(p *Patch) { p.Batches[65] ^= 1 },
		"epoch":    func(p *Patch) { recordbatch.PatchLeaderEpoch(p.Batches, 1) },
		"offset":   func(p *Patch) { recordbatch.PatchBaseOffset(p.Batches, 1) },
		"gap":      func(p *Patch) { p.Batches = nil },
		"no end":   func(p *Patch) { p.Next = 0 },
	} {
		try(name, logDonor{l: c.donor, edit: edit}, nil, ErrBadBatch)
	}
	try("no plan", logDonor{l: c.donor, lacks: func(int64) bool { return true }}, nil, ErrNoDonor)
	try("another plan", logDonor{}, &Loss{Ranges: []Span{{30, 31}}}, ErrNoDonor)
	try("not confirmed", logDonor{}, &Loss{Ranges: []Span{{0, 1}}, Confirm: func() error { return context.Canceled }}, context.Canceled)
	full := c.disk.Inject(vfs.Rule{Ops: vfs.OpWrite, Pattern: segmentPattern, Err: syscall.ENOSPC})
	try("full disk", logDonor{l: c.donor}, nil, syscall.ENOSPC)
	full.Remove()
	c.check(t, c.l, mendAll(t, c.l, logDonor{l: c.donor}))
}

// Placed batches have their only copy in the active segment, and may be above the high watermark.
func TestMendPlacedBatches(t *testing.T) {
	for kind := range 8 {
		removed, donated, restarted := kind&1 != 0, kind&2 != 0, kind&4 != 0
		withBusyStore(t, tinyThresholds, func(t *testing.T, b *busyStore) {
			b.begin()
			path, position := b.tail(3)
			last := makeBatch(3, 1000, testTime, nil)
			b.append(b.l, last)
			b.settle()
			b.want[b.l.id] = append(b.want[b.l.id], last...)
			var d logDonor
			if donated {
				d.l = replicaOf(t, b.l)
			}
			if damage(t, b.mem, path, position+1500, []byte("??")); removed {
				succeed(t, b.mem.Remove(path))
			}
			if restarted {
				b.restart()
			}
			loss := mendAll(t, b.l, d)
			var want []byte
			for x := range recordbatch.Batches(b.want[b.l.id]) {
				if !slices.ContainsFunc(loss.Ranges, Span{x.BaseOffset, x.BaseOffset + 1}.overlaps) {
					want = append(want, x.Bytes...)
				}
			}
			if end := b.l.End(); donated != (loss.Ranges == nil) || !donated && !removed && !slices.Equal(loss.Ranges, []Span{{end - 5, end - 4}}) {
				t.Fatalf("kind %d: lost %v of %d", kind, loss.Ranges, end)
			}
			for range 2 {
				b.restart()
				b.settle(b.l)
				got, err := replicaOf(t, b.l).Read(nil, 0, b.l.End(), 1<<20, true)
				if next, _ := recordbatch.NextOffset(got, 0); next != b.l.End() {
					t.Fatalf("kind %d: a consumer stays at %d of %d: %v", kind, next, b.l.End(), err)
				}
				if removed && restarted && !donated { // without a restart, the open file still has the last batch
					_, err := recordbatch.ParseMarker(got[len(want):])
					succeed(t, err)
					got = got[:len(want)]
				}
				if err != nil || !slices.Equal(got, want) {
					t.Fatalf("kind %d: read %d bytes of %d: %v", kind, len(got), len(want), err)
				}
				b.materialize(b.l)
				b.state(b.l)
			}
		})
	}
}

// The log start lies within a batch of the missing file, and the gap reaches the end of the log.
func TestMendWholeLog(t *testing.T) {
	for _, donated := range []bool{true, false} {
		f := newFixture(t, vfs.NewMem(), nil)
		l := f.create(testID(1, 0))
		l.SetConfig(smallSegments())
		for range 20 {
			f.append(l, makeBatch(3, 200, testTime, nil))
		}
		f.settle(l)
		f.materialize(l)
		var d logDonor
		if donated {
			d.l = replicaOf(t, l)
		}
		succeed(t, l.AdvanceStart(1))
		f.state(l)
		succeed(t, f.fs.RemoveAll(l.dir()))
		f.reopen()
		mendAll(t, f.s.Get(l.id), d)
		f.reopen()
		first, err := f.s.Get(l.id).Read(nil, 1, 60, 1, true)
		succeed(t, err)
		if h, err := recordbatch.VerifyCRC(first); err != nil || donated && h.BaseOffset != 0 || !donated && (h.BaseOffset != 59 || !h.Control()) {
			t.Errorf("donated %v: first batch %+v: %v", donated, h, err)
		}
	}
}

func TestTieredLogSkipsStoredDamage(t *testing.T) {
	c := newMendCase(t, 1, false)
	damage(t, c.mem, segment.New(c.l.dir(), 0).Path+segment.LogSuffix, 65, []byte("??"))
	scanAll(t, c.l)
	c.l.SetTiered(true)
	for _, stored := range []int64{0, 20} {
		c.l.SetLocalLimit(stored, nil)
		if moved, err := c.l.SkipStoredDamage(); err != nil || moved != (stored > 0) || moved != (c.l.Fault() == nil) || c.l.Start() > 1 {
			t.Errorf("stored up to %d: moved %v to %d, %v, damage %v", stored, moved, c.l.Start(), err, c.l.Fault())
		}
	}
}

// A throttled run of the cleaner may take hours, which a cancelled command must not wait for.
func TestMendStopsWaitingForTheCleaner(t *testing.T) {
	c := newMendCase(t, 1, false)
	c.l.rewriting.Lock()
	defer c.l.rewriting.Unlock()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := Mend(ctx, c.l, logDonor{}, nil); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
}
