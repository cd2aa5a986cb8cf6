package readcache

import (
	"bytes"
	"errors"
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

type testBudget struct {
	used  atomic.Int64
	empty atomic.Bool
}

func (b *testBudget) Borrow(n int64) bool {
	if b.empty.Load() {
		return false
	}
	b.used.Add(n)
	return true
}

func (b *testBudget) Repay(n int64) { b.used.Add(-n) }

// batchesOf returns the batches of a log from an offset up to the next multiple of ten. Each has one record, which names the log.
func batchesOf(key int, from int64) (all []byte) {
	b := recordbatch.NewBuilder()
	b.Append(1, nil, []byte{byte(key)})
	one, err := b.Build(recordbatch.None)
	if err != nil {
		panic(err)
	}
	for at := from; at < from/10*10+10; at++ {
		recordbatch.PatchBaseOffset(one, at)
		all = append(all, one...)
	}
	return all
}

func loadOf(key int, from int64) Load {
	return func(dst []byte, _ int) ([]byte, error) { return append(dst, batchesOf(key, from)...), nil }
}

// second reads an offset that another reader has just read.
func second(c *Cache[int], key int, offset int64) *Run[int] {
	c.Note(key, offset, offset+1)
	return c.Get(key, offset, loadOf(key, offset))
}

func check(t *testing.T, r *Run[int], key int, offset int64) {
	t.Helper()
	if r == nil {
		t.Errorf("no run for log %d at %d", key, offset)
	} else if got := recordbatch.Select(r.Batches(), offset, math.MaxInt64, RunBytes); !bytes.Equal(got.Bytes, batchesOf(key, offset)) {
		t.Errorf("wrong batches for log %d at %d", key, offset)
	}
}

// newCache returns a cache for n runs, which must have repaid everything when the test ends.
func newCache(t *testing.T, n int64) (*Cache[int], *testBudget) {
	b := new(testBudget)
	c := New[int](n*RunMemory, b)
	t.Cleanup(func() {
		c.Close()
		if second(c, 1, 0) != nil || b.used.Load() != 0 || c.Stats().Memory != 0 {
			t.Errorf("closed, but %d bytes are borrowed: %+v", b.used.Load(), c.Stats())
		}
	})
	return c, b
}

func TestSecondReadLoads(t *testing.T) {
	c, _ := newCache(t, 4)
	c.Note(1, 10, 15)
	for _, miss := range [][2]int{{1, 9}, {1, 15}, {2, 10}} {
		if c.Get(miss[0], int64(miss[1]), nil) != nil {
			t.Errorf("%v was never read", miss)
		}
	}
	for _, offset := range []int64{12, 12, 19} {
		r := c.Get(1, offset, loadOf(1, offset))
		check(t, r, 1, offset)
		r.Release()
	}
	if c.Get(1, 20, nil) != nil || c.Get(2, 12, nil) != nil {
		t.Error("a run for another offset or key")
	}
	if got, want := c.Stats(), (Stats{Memory: RunMemory, Loads: 1, Hits: 2}); got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
}

func TestRunsInUseStay(t *testing.T) {
	c, b := newCache(t, 2)
	one, two := second(c, 1, 0), second(c, 2, 0)
	if second(c, 3, 0) != nil {
		t.Fatal("a run over the limit")
	}
	two.Release()
	three := second(c, 3, 0)
	for range 2 * IdleTrims {
		c.Trim()
	}
	c.Clear()
	check(t, one, 1, 0)
	check(t, three, 3, 0)
	if second(c, 4, 0) != nil {
		t.Error("runs that are cleared but in use do not count")
	}
	one.Release()
	three.Release()
	if n := b.used.Load(); n != 0 {
		t.Errorf("%d bytes kept", n)
	}
}

func TestLeastRecentlyUsedIsReplaced(t *testing.T) {
	c, b := newCache(t, 8)
	for _, key := range []int{1, 2, 1} {
		second(c, key, 0).Release()
	}
	b.empty.Store(true)
	for _, key := range []int{3, 1} {
		second(c, key, 0).Release()
	}
	if got, want := c.Stats(), (Stats{Memory: 2 * RunMemory, Loads: 3, Hits: 2}); got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
}

func TestIdleMemoryIsFreed(t *testing.T) {
	c, b := newCache(t, 2)
	second(c, 1, 0).Release()
	for range IdleTrims {
		second(c, 2, 0).Release()
		c.Trim()
	}
	if n := b.used.Load(); n != RunMemory || c.Get(1, 0, nil) != nil {
		t.Errorf("%d bytes for one busy run, or an old read is remembered", n)
	}
}

// Readers wait for a load that is running. They get nothing of one that fails.
func TestOneLoadAtATime(t *testing.T) {
	for _, failure := range []error{nil, errors.New("damaged")} {
		synctest.Test(t, func(t *testing.T) {
			c, _ := newCache(t, 8)
			c.Note(1, 0, 10)
			var loads atomic.Int64
			var readers sync.WaitGroup
			disk := make(chan struct{})
			for range 4 {
				readers.Go(func() {
					r := c.Get(1, 0, func(dst []byte, _ int) ([]byte, error) {
						loads.Add(1)
						<-disk
						return append(dst, batchesOf(1, 0)...), failure
					})
					defer r.Release()
					if failure == nil {
						check(t, r, 1, 0)
					} else if r != nil {
						t.Error("a run of a failed load")
					}
				})
			}
			synctest.Wait()
			if n := loads.Load(); n != 1 {
				t.Errorf("%d loads at once", n)
			}
			close(disk)
			readers.Wait()
			if n := loads.Load(); failure == nil && n != 1 {
				t.Errorf("%d loads", n)
			}
		})
	}
}

func TestLoadIntoOtherMemory(t *testing.T) {
	c, _ := newCache(t, 1)
	c.Note(1, 0, 10)
	r := c.Get(1, 0, func(dst []byte, _ int) ([]byte, error) { return append(bytes.Clone(dst), batchesOf(1, 0)...), nil })
	check(t, r, 1, 0)
	r.Release()
}

func TestConcurrentUse(t *testing.T) {
	c, b := newCache(t, 3)
	var readers sync.WaitGroup
	for seed := range uint64(8) {
		readers.Go(func() {
			random := rand.New(rand.NewPCG(seed, 0))
			for range 500 {
				key, offset := random.IntN(3), random.Int64N(20)
				r := second(c, key, offset)
				switch random.IntN(20) {
				case 0:
					c.Clear()
				case 1:
					c.Trim()
				}
				if r != nil {
					check(t, r, key, offset)
				}
				r.Release()
				if n := b.used.Load(); n > 3*RunMemory {
					t.Errorf("%d bytes borrowed", n)
				}
			}
		})
	}
	readers.Wait()
	if s := c.Stats(); s.Hits == 0 {
		t.Errorf("nothing was shared: %+v", s)
	}
}
