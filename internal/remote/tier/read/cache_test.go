package read

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
)

func TestManyPartitionsAreDownloadedOnce(t *testing.T) {
	for _, c := range []struct {
		maxBytes int
		pause    time.Duration
	}{{testBlock, 0}, {1, 0}, {1, 3 * time.Second}, {testBlock / 4, 15 * time.Second}} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			run(t, testBudget, func(f *fixture) {
				logs := f.newLogs(200, 1)
				f.client(c.maxBytes, logs...).readAll(c.pause)
				// Here manifests and footers are large compared with blocks, and do not all fit.
				if n := f.overhead(logs...); n > 1.1 {
					f.Errorf("each byte was downloaded %.2f times", n)
				}
			})
		})
	}
}

func TestOnePartitionIsReadAhead(t *testing.T) {
	run(t, testBudget, func(f *fixture) {
		l := f.emptyLog()
		for range 8 {
			f.grow(l, 16*8, 940)
		}
		took, sequential := f.client(testBlock/4, l).readAll(0), 8*16*20*time.Millisecond
		if n := f.overhead(l); took > sequential/3 || n > 1.02 {
			f.Errorf("took %v, and one block at a time takes %v; each byte was downloaded %.2f times", took, sequential, n)
		}
	})
}

// A quiet topic, whose chunks were not merged. Time is virtual, so the limit counts rounds of requests.
func TestSmallChunksAreReadAheadWithOneRequestEach(t *testing.T) {
	run(t, DefaultBytes, func(f *fixture) {
		l := f.emptyLog()
		l.pageEntries = object.PageEntries
		for range 100 {
			f.grow(l, 1, 10)
		}
		f.store.Always(objstore.Fault{Delay: 50 * time.Millisecond})
		took := f.client(testBlock, l).readAll(0)
		if f.Logf("%v, %d requests", took, f.requests()); took >= time.Second || f.requests() != 101 {
			f.Error("want under 1 s, and a request for the manifest and for each chunk")
		}
	})
}

func TestReadingAheadStopsAtALostSmallChunk(t *testing.T) {
	for _, flip := range []int{0, 70, -20} { // as in TestAlarms
		run(t, testBudget, func(f *fixture) {
			l, ctx := f.emptyLog(), context.Background()
			for range 20 {
				f.grow(l, 1, 10)
			}
			data, _, err := f.mem.Read(ctx, l.chunkName(11), 1<<20)
			f.must(err)
			damaged := bytes.Clone(data)
			damaged[(flip+len(data))%len(data)] ^= 1
			if f.must(f.mem.Put(ctx, l.chunkName(11), damaged)); flip == 0 {
				f.must(f.mem.Delete(ctx, l.chunkName(11)))
			}
			c := f.client(testBlock, l)
			for range 30 {
				c.fetch()
			}
			if a := f.cache.Stats().Alarms; c.offsets[l] != 11 || !errors.Is(c.err, ErrStore) || len(a) != 1 || a[0].Base != 11 || a[0].End != 12 {
				f.Fatalf("byte %d: the consumer is at %d with %v and the alarms %+v", flip, c.offsets[l], c.err, a)
			}
			f.must(f.mem.Put(ctx, l.chunkName(11), data))
			c.readAll(0)
		})
	}
}

func TestOneReadDownloadsOneBlock(t *testing.T) {
	run(t, testBudget, func(f *fixture) {
		l := f.log(1)
		c := f.client(1, l)
		c.offsets[l] = 11
		c.fetch()
		time.Sleep(time.Second)
		if n := f.requests(); n != 3 || c.offsets[l] != 12 {
			f.Errorf("%d requests, want manifest, footer and block; next offset %d", n, c.offsets[l])
		}
	})
}

func TestConsumersShareBlocks(t *testing.T) {
	run(t, testBudget, func(f *fixture) {
		l := f.log(20)
		var all sync.WaitGroup
		for range 10 {
			all.Go(func() { f.client(testBlock/2, l).readAll(time.Millisecond) })
		}
		if all.Wait(); f.overhead(l) > 1.1 {
			f.Errorf("each byte was downloaded %.2f times", f.overhead(l))
		}
	})
}

// The blocks of a slow consumer fill the budget. Another one needs a manifest, a page, a footer and then space.
func TestSlowConsumerDoesNotStarveAnother(t *testing.T) {
	run(t, testBudget, func(f *fixture) {
		slow, fast := f.client(1, f.newLogs(100, 1)...), f.client(testBlock, f.newLogs(4, 3)...)
		var all sync.WaitGroup
		all.Go(func() { slow.readAll(9 * time.Second) })
		time.Sleep(20 * time.Second)
		if f.cache.Stats().Waiting == 0 {
			f.Error("the budget is not full")
		}
		if took := fast.readAll(0); took > 2*time.Second {
			f.Errorf("the second consumer took %v", took)
		}
		all.Wait()
	})
}

func TestMoreConsumersThanBlocksTakeTurns(t *testing.T) {
	run(t, 5*(testBlock+blockOverhead), func(f *fixture) {
		var all sync.WaitGroup
		for range 4 {
			c := f.client(1, f.log(1))
			all.Go(func() { c.readAll(9 * time.Second) })
		}
		late := f.client(1, f.log(1))
		time.Sleep(time.Second)
		began := time.Now()
		for late.fetch() == 0 {
		}
		if waited := time.Since(began); waited < 5*time.Second || waited > 12*time.Second {
			f.Errorf("the fifth consumer waited for %v", waited)
		}
		all.Wait()
	})
}

func TestAbandonedBlocksAreTakenAfterThePin(t *testing.T) {
	run(t, 5*(testBlock+blockOverhead), func(f *fixture) {
		logs := f.newLogs(8, 1)
		c := f.client(1, logs[:4]...)
		for range 3 {
			c.fetch()
		}
		c.logs = logs[4:] // the others are paused
		if took := c.readAll(0); took < defaultPin-time.Second || took > defaultPin+3*time.Second {
			f.Errorf("took %v", took)
		}
	})
}

func TestBatchLargerThanTheBudgetIsServedAlone(t *testing.T) {
	run(t, testBudget, func(f *fixture) {
		large, small := f.emptyLog(), f.log(2)
		f.grow(large, 3, 2*testBudget)
		c := f.client(1, large, small)
		for i := 0; i < 1000 && !c.done(); i++ {
			if c.fetch(); f.cache.Stats().Bytes > 3*testBudget {
				f.Fatalf("the cache has %d bytes", f.cache.Stats().Bytes)
			}
		}
		if !bytes.Equal(c.got[large], large.batches) || !bytes.Equal(c.got[small], small.batches) {
			f.Error("the records differ")
		}
	})
}

func TestLeasedBlockIsNeitherFreedNorReused(t *testing.T) {
	run(t, 1<<20, func(f *fixture) {
		a, b := f.emptyLog(), f.emptyLog()
		f.grow(a, 1, 300<<10)
		f.logs++ // other bytes
		f.grow(b, 8, 300<<10)
		c := f.client(1, a)
		c.reader.Poll(a, 0, c.wake)
		c.reader.Start()
		time.Sleep(time.Second)
		lease := c.reader.Take(a, Want{Until: 1, Limit: 1, MinOne: true})
		c.reader.Close()
		f.client(1, b).readAll(time.Minute)
		if !bytes.Equal(lease.Batches, a.batches) || f.cache.Stats().Bytes < 300<<10 {
			f.Error("the leased records have changed, or are not counted")
		}
		c.reader.Release(&lease, true)
	})
}

func TestIdleCacheHasNothing(t *testing.T) {
	run(t, testBudget, func(f *fixture) {
		f.client(1, f.newLogs(3, 3)...).fetch()
		time.Sleep(70 * time.Second)
		s := f.cache.Stats()
		f.cache.mu.Lock()
		defer f.cache.mu.Unlock()
		if s.Bytes != 0 || s.Cursors != 0 || s.Waiting != 0 || s.Downloads == 0 || f.cache.timer != nil {
			f.Errorf("%+v, timer %v", s, f.cache.timer)
		}
	})
}

func TestNewHeadCostsOneManifest(t *testing.T) {
	run(t, testBudget, func(f *fixture) {
		l := f.log(5)
		f.client(testBlock, l).readAll(0)
		before := f.requests()
		f.grow(l, 1, 10)
		f.client(testBlock, l).readAll(0)
		if n := f.requests() - before; n != 2 {
			f.Errorf("%d requests, want the new manifest and the small chunk", n)
		}
	})
}

func TestOutage(t *testing.T) {
	run(t, testBudget, func(f *fixture) {
		c := f.client(testBlock, f.log(8))
		c.fetch()
		f.store.Always(objstore.Fault{Err: objstore.ErrDenied})
		before := f.requests()
		for began := time.Now(); time.Since(began) < time.Minute; {
			c.fetch()
		}
		s := f.cache.Stats()
		if n := f.requests() - before; n > 30 || !errors.Is(c.err, ErrStore) || !errors.Is(s.LastError, objstore.ErrDenied) || len(s.Alarms) > 0 {
			f.Errorf("%d requests in a minute, error %v, %+v", n, c.err, s)
		}
		f.heal()
		if took := c.readAll(0); took > lastPause+2*time.Second {
			f.Errorf("took %v after the outage", took)
		}
	})
}

func TestHungStoreHasFewDownloadsAndDoesNotBlockClose(t *testing.T) {
	run(t, 64<<20, func(f *fixture) {
		f.store.Always(objstore.Fault{Hang: true})
		for range 3 {
			f.client(1, f.newLogs(20, 1)...).fetch()
		}
		if synctest.Wait(); f.requests() != defaultDownloads {
			f.Errorf("%d requests at once", f.requests())
		}
	})
}

// The reader has looked up a head. Before its request arrives, the head is replaced and a sweep deletes the manifest.
func TestMissingObjectLooksUpTheHeadAgain(t *testing.T) {
	run(t, testBudget, func(f *fixture) {
		l := f.log(1)
		c := f.client(testBlock, l)
		c.reader.Poll(l, 0, c.wake)
		c.reader.Start()
		synctest.Wait()
		old := l.folder.Name(l.manifest.ID, object.KindManifest)
		f.grow(l, 1, 10)
		f.must(f.mem.Delete(context.Background(), old))
		if c.readAll(0); f.cache.Stats().Failures > 0 {
			f.Errorf("%+v", f.cache.Stats())
		}
	})
}

func TestAlarms(t *testing.T) {
	ctx := context.Background()
	for name, c := range map[string]struct {
		object    func(*testLog) string
		flip      int // position of a damaged byte, from the end if it is negative; 0 deletes the object
		base, end int64
	}{
		"missing chunk":    {func(l *testLog) string { return l.chunkName(1) }, 0, 32, 64},
		"damaged block":    {func(l *testLog) string { return l.chunkName(1) }, testBlock + 100, 40, 48},
		"damaged footer":   {func(l *testLog) string { return l.chunkName(1) }, -20, 32, 64},
		"missing page":     {func(l *testLog) string { return l.folder.Name(l.manifest.Pages[1].ID, object.KindPage) }, 0, 64, 128},
		"damaged manifest": {func(l *testLog) string { return l.folder.Name(l.manifest.ID, object.KindManifest) }, 30, 0, 160},
	} {
		for _, ending := range []string{"repaired", "deleted"} {
			t.Run(name+" "+ending, func(t *testing.T) {
				run(t, testBudget, func(f *fixture) {
					l := f.log(5)
					intact, _, err := f.mem.Read(ctx, c.object(l), 1<<20)
					f.must(err)
					damaged := bytes.Clone(intact)
					damaged[(c.flip+len(damaged))%len(damaged)] ^= 1
					if f.must(f.mem.Put(ctx, c.object(l), damaged)); c.flip == 0 {
						f.must(f.mem.Delete(ctx, c.object(l)))
					}
					client := f.client(testBlock, l)
					for range 40 {
						client.fetch()
					}
					if client.offsets[l] != c.base || !errors.Is(client.err, ErrStore) {
						f.Errorf("the consumer is at %d with %v", client.offsets[l], client.err)
					}
					client.reader.Close()
					time.Sleep(5 * time.Minute)
					a := f.cache.Stats().Alarms
					if len(a) != 1 || a[0].Topic != "t" || a[0].ID != l.ID() || a[0].Base != c.base || a[0].End != c.end ||
						a[0].Object != c.object(l) || a[0].Missing != (c.flip == 0) || !strings.Contains(a[0].Cause, c.object(l)) {
						f.Fatalf("alarms: %+v", a)
					}
					if ending == "repaired" {
						f.must(f.mem.Put(ctx, c.object(l), intact))
					} else {
						l.moveStart(c.end)
					}
					if time.Sleep(defaultPin + time.Second); len(f.cache.Stats().Alarms) > 0 {
						f.Errorf("alarms: %+v", f.cache.Stats().Alarms)
					}
				})
			})
		}
	}
}
