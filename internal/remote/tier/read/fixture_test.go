package read

import (
	"bytes"
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/uuid"
)

// The budget of most tests holds 56 blocks, as the default does.
const (
	testBlock  = 8 << 10
	testBudget = 64 * (testBlock + blockOverhead)
)

type fixture struct {
	*testing.T
	mem    *objstore.Mem
	store  *objstore.Faulty
	cache  *Cache
	logs   int32
	random uint64
}

// run runs a test on virtual time. Each request to the store takes 20 ms.
func run(t *testing.T, budget int64, test func(*fixture)) {
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{T: t, mem: objstore.NewMem()}
		f.store = objstore.NewFaulty(f.mem)
		f.heal()
		f.cache = New(Options{Store: f.store, Cluster: "c", Logger: slog.New(slog.DiscardHandler), Bytes: budget})
		defer f.cache.Close()
		test(f)
	})
}

func (f *fixture) heal() { f.store.Always(objstore.Fault{Delay: 20 * time.Millisecond}) }

func (f *fixture) must(err error) {
	if f.Helper(); err != nil {
		f.Fatal(err)
	}
}

func (f *fixture) requests() (n int) {
	for _, calls := range f.store.Counts().Calls {
		n += calls
	}
	return n
}

// testLog is a log whose stored records have all left the disk.
type testLog struct {
	folder   object.Folder
	head     atomic.Pointer[metadata.Head]
	manifest *object.Manifest
	chunks   []object.Entry
	batches  []byte

	pageEntries int
}

func (l *testLog) ID() partition.ID {
	return partition.ID{Topic: l.folder.Topic, Partition: l.folder.Partition}
}

func (l *testLog) Topic() string        { return "t" }
func (l *testLog) Leads() bool          { return true }
func (l *testLog) LeaderEpoch() int32   { return 0 }
func (l *testLog) Head() *metadata.Head { return l.head.Load() }
func (l *testLog) Start() int64         { return l.Head().End }

func (l *testLog) moveStart(offset int64) {
	h := *l.Head()
	h.LogStart = offset
	l.head.Store(&h)
}

func (l *testLog) chunkName(i int) string { return l.folder.Name(l.chunks[i].ID, object.KindChunk) }

func (f *fixture) emptyLog() *testLog {
	f.logs++
	l := &testLog{folder: object.Folder{Cluster: "c", Topic: uuid.UUID{1}, Partition: f.logs}, pageEntries: 2}
	l.head.Store(&metadata.Head{Tiered: true})
	return l
}

// log returns a log of chunks with four blocks of eight batches with one record each.
func (f *fixture) log(chunks int) *testLog {
	l := f.emptyLog()
	for range chunks {
		f.grow(l, 32, 940)
	}
	return l
}

func (f *fixture) newLogs(n, chunks int) (logs []*testLog) {
	for range n {
		logs = append(logs, f.log(chunks))
	}
	return logs
}

func (f *fixture) batch(offset int64, size int, timestamps ...int64) []byte {
	b := recordbatch.NewBuilder()
	b.SetBaseOffset(offset)
	for _, ms := range timestamps {
		b.Append(ms, nil, bytes.Repeat([]byte{byte(offset) + byte(f.logs)}, size))
	}
	batch, err := b.Build(0)
	f.must(err)
	return batch
}

func (f *fixture) grow(l *testLog, batches, size int) {
	var data []byte
	for i := range int64(batches) {
		data = append(data, f.batch(l.Head().End+i, size, 1000)...)
	}
	f.upload(l, data, nil)
}

// upload adds a chunk and replaces the head.
func (f *fixture) upload(l *testLog, batches []byte, aborted []object.Aborted) {
	ctx, h := context.Background(), *l.Head()
	h.Sequence++
	newID := func() object.ID { f.random++; return object.ID{Sequence: h.Sequence, Random: f.random} }
	l.batches = append(l.batches, batches...)
	chunk, e, err := object.Seal(batches, h.End, aborted, testBlock)
	f.must(err)
	e.ID = newID()
	l.chunks = append(l.chunks, e)
	f.must(f.mem.Put(ctx, l.folder.Name(e.ID, object.KindChunk), chunk))
	b := object.Builder{Store: f.mem, Folder: l.folder, NewID: newID, PageEntries: l.pageEntries}
	if l.manifest != nil {
		f.must(b.Keep(object.Pages(ctx, f.mem, l.folder), l.manifest, h.LogStart))
	}
	f.must(b.Add(ctx, e))
	m, err := b.Finish(ctx, object.State{LogStart: h.LogStart, End: e.End, Tiered: true, Delete: true})
	f.must(err)
	l.manifest, h.End = m, e.End
	h.Manifest = metadata.ManifestRef{Sequence: m.Sequence, Random: m.Random, Size: 256, Checksum: m.Checksum}
	l.head.Store(&h)
}

// client fetches as the Kafka server does for a consumer with a session.
type client struct {
	f        *fixture
	reader   Reader
	woken    chan struct{}
	logs     []*testLog
	offsets  map[*testLog]int64
	got      map[*testLog][]byte
	maxBytes int
	err      error // the last one of a fetch
}

func (f *fixture) client(maxBytes int, logs ...*testLog) *client {
	c := &client{f: f, woken: make(chan struct{}, 1), logs: logs, maxBytes: maxBytes, offsets: map[*testLog]int64{}, got: map[*testLog][]byte{}}
	c.reader = f.cache.Reader(c)
	return c
}

func (c *client) wake() {
	select {
	case c.woken <- struct{}{}:
	default:
	}
}

// fetch waits up to 500 ms, and returns the number of bytes.
func (c *client) fetch() (n int) {
	for timeout := time.After(500 * time.Millisecond); ; {
		var ready []*testLog
		c.err = nil
		for _, l := range c.logs {
			if c.offsets[l] >= l.Start() {
				continue
			}
			if bytes, err := c.reader.Poll(l, c.offsets[l], c.wake); err != nil {
				c.err = err
			} else if bytes > 0 {
				ready = append(ready, l)
			}
		}
		c.reader.Start()
		for _, l := range ready {
			lease := c.reader.Take(l, Want{From: c.offsets[l], Until: l.Start(), Limit: l.Start(), MaxBytes: c.maxBytes, MinOne: true})
			c.got[l], c.offsets[l], n = append(c.got[l], lease.Batches...), lease.Next, n+len(lease.Batches)
			c.reader.Release(&lease, true)
		}
		if n > 0 {
			return n
		}
		select {
		case <-c.woken:
		case <-timeout:
			return 0
		}
	}
}

func (c *client) done() bool {
	for _, l := range c.logs {
		if c.offsets[l] < l.Start() {
			return false
		}
	}
	return true
}

// readAll fetches to the end with a pause after each fetch, and checks the records and the budget. It returns how long that took.
func (c *client) readAll(pause time.Duration) time.Duration {
	began := time.Now()
	for !c.done() && time.Since(began) < 10*time.Hour {
		c.fetch()
		if s := c.f.cache.Stats(); s.Bytes > s.Limit {
			c.f.Errorf("the cache has %d bytes, and a budget of %d", s.Bytes, s.Limit)
			break
		}
		time.Sleep(pause)
	}
	for _, l := range c.logs {
		if !bytes.Equal(c.got[l], l.batches) {
			c.f.Errorf("partition %d: read %d bytes that are not the %d written; last error: %v", l.folder.Partition, len(c.got[l]), len(l.batches), c.err)
			break
		}
	}
	return time.Since(began)
}

// overhead returns the downloaded bytes for each byte of the logs.
func (f *fixture) overhead(logs ...*testLog) float64 {
	size := 0
	for _, l := range logs {
		size += len(l.batches)
	}
	return float64(f.store.Counts().Read) / float64(size)
}
