package read

import (
	"cmp"
	"container/list"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// Defaults of Options (S12).
const (
	DefaultBytes     = 256 << 20
	defaultDownloads = 16
	defaultPin       = 10 * time.Second
)

const (
	// indexFraction is the part of the budget for manifests, pages and footers.
	indexFraction = 8
	// pinTicks is Options.Pin in ticks of the cache's clock, and idleTicks how long anything stays that is not used.
	pinTicks  = 10
	idleTicks = 3 * pinTicks
	// maxCursors bounds the partitions that all consumers together read from the store.
	maxCursors = 100_000
)

var (
	errClosed  = fmt.Errorf("%w: the node is stopping", ErrStore)
	errCursors = fmt.Errorf("%w: consumers are already reading %d partitions from it", ErrStore, maxCursors)
)

// Log is a tiered log. Its methods are called under the cache's lock, so they must not block.
type Log interface {
	ID() partition.ID
	Topic() string
	Leads() bool
	LeaderEpoch() int32
	Head() *metadata.Head
	Start() int64 // the local start
}

// Options configures a Cache. Defaults of zero fields are in brackets.
type Options struct {
	Store   objstore.Store
	Cluster string // its id
	Logger  *slog.Logger

	Bytes     int64         // [256 MiB]
	Downloads int           // [16]
	Pin       time.Duration // how long a block waits for its consumer [10 s]
}

// Cache downloads and keeps what the consumers of a node read from the store.
type Cache struct {
	o       Options
	direct  Direct
	indexes *indexCache
	slots   chan struct{} // holds a token for each download
	space   int64         // for blocks

	ctx   context.Context // of downloads
	stop  context.CancelFunc
	calls sync.WaitGroup // all goroutines; added to under mu, or by one of them

	downloads, downloaded, served atomic.Int64

	mu        sync.Mutex // guards the rest
	closed    bool
	timer     *time.Timer // nil while there is nothing to expire
	now       int64       // in ticks
	consumers map[any]*consumer
	cursors   int
	waiting   map[*consumer]struct{} // those with cursors in their line
	turns     uint64                 // how often a cursor has joined a line
	ahead     []*cursor              // that may read ahead, oldest first
	blocks    map[blockKey]*block
	unused    list.List // of *block without references, least recently used first
	used      int64     // bytes of all blocks,
	spare     int64     // and of those in unused
	loading   int       // blocks that are not downloaded yet
	alarms    alarms
	failures  int64
	lastError error
	failedAt  time.Time
	warnedAt  time.Time
}

// New returns an empty cache. The caller must close it.
func New(o Options) *Cache {
	o.Bytes, o.Downloads, o.Pin = cmp.Or(o.Bytes, DefaultBytes), cmp.Or(o.Downloads, defaultDownloads), cmp.Or(o.Pin, defaultPin)
	c := &Cache{o: o, direct: Direct{o.Store}, slots: make(chan struct{}, o.Downloads), space: o.Bytes - o.Bytes/indexFraction,
		consumers: map[any]*consumer{}, waiting: map[*consumer]struct{}{}, blocks: map[blockKey]*block{}}
	c.ctx, c.stop = context.WithCancel(context.Background())
	c.indexes = newIndexCache(c, o.Bytes/indexFraction)
	return c
}

// Close ends all downloads and frees the memory. Later reads fail.
func (c *Cache) Close() {
	c.mu.Lock()
	c.closed = true
	if c.timer != nil {
		c.timer.Stop()
	}
	for _, who := range c.consumers {
		c.forget(who)
	}
	c.mu.Unlock()
	c.stop()
	c.calls.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.freeUnused(func(*block) bool { return true })
}

// stored returns the steps for a log, with the objects of this cache.
func (c *Cache) stored(log Log) Stored {
	id := log.ID()
	return Stored{Objects: cached{c.indexes, log}, Head: log.Head,
		Folder: object.Folder{Cluster: c.o.Cluster, Topic: id.Topic, Partition: id.Partition}}
}

// cached implements Objects for one log.
type cached struct {
	*indexCache
	log Log
}

func (o cached) Block(ctx context.Context, _ object.Folder, p Place, use func([]byte)) error {
	return o.c.await(ctx, o.log, p.End-1, use)
}

// Search is Stored.Search within the budget. It returns when ctx ends, while downloads continue for the next attempt.
func (c *Cache) Search(ctx context.Context, log Log, local Local, timestampMs int64) (partition.TimeOffset, error) {
	found := notFound
	err := c.call(ctx, log, func(ctx context.Context, s Stored) (err error) {
		found, err = s.Search(ctx, local, timestampMs)
		return err
	})
	return found, err
}

// Read is Stored.Read within the budget. It returns when ctx ends, as Search does, but does not count
// that as a failure of the store: its callers have short time limits, and try again.
func (c *Cache) Read(ctx context.Context, log Log, w Want) (found Records, err error) {
	err = c.call(ctx, log, func(within context.Context, s Stored) (err error) {
		found, err = s.Read(within, w)
		if err != nil && ctx.Err() != nil {
			return ctx.Err()
		}
		return err
	})
	return found, err
}

// call runs steps on a log until ctx ends or the cache is closed, and reports a failure of the store.
func (c *Cache) call(ctx context.Context, log Log, steps func(context.Context, Stored) error) error {
	if !c.enter() {
		return errClosed
	}
	defer c.calls.Done()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.ctx, cancel)()
	err := steps(ctx, c.stored(log))
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.keepTime(); errors.Is(err, ErrStore) {
		c.report(log, err)
	}
	return err
}

// enter counts the caller among c.calls, unless the cache is closed.
func (c *Cache) enter() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.closed {
		c.calls.Add(1)
	}
	return !c.closed
}

// keepTime starts the clock. The caller holds mu.
func (c *Cache) keepTime() {
	if c.timer == nil && !c.closed {
		c.timer = time.AfterFunc(c.o.Pin/pinTicks, c.tick)
	}
}

// tick ends pins, frees what is idle, and wakes the consumers that wait, so that they keep their cursors and retry.
func (c *Cache) tick() {
	indexed := c.indexes.tick()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return
	}
	c.now++
	for _, who := range c.consumers {
		for _, k := range who.cursors {
			switch idle := c.now - k.used; {
			case idle > idleTicks:
				c.remove(k)
			case idle > pinTicks:
				k.stale = true
			case !k.ready():
				k.wake()
			}
		}
	}
	c.dropStaleAhead()
	c.freeUnused(func(b *block) bool { return c.now-b.used > idleTicks })
	c.admit()
	c.checkAlarms()
	if c.timer = nil; indexed || len(c.consumers) > 0 || len(c.blocks) > 0 || len(c.alarms.list) > 0 {
		c.keepTime()
	}
}

// Stats describes a Cache.
type Stats struct {
	Bytes, Limit    int64 // memory in use, and the budget
	Cursors         int   // partitions that consumers are reading, once for each consumer
	Waiting         int   // consumers that wait for space or for their turn to download
	Downloading     int
	Downloads       int64 // requests that have succeeded,
	DownloadedBytes int64 // and their bytes
	ServedBytes     int64 // of batches that were handed to consumers
	Failures        int64 // reads that have failed
	LastError       error // of the last of them, or nil
	LastErrorTime   time.Time
	Alarms          []Alarm // oldest first; at most 100
}

// Stats returns the current state. A nil cache has the zero value.
func (c *Cache) Stats() Stats {
	if c == nil {
		return Stats{}
	}
	indexed := c.indexes.bytes()
	c.mu.Lock()
	defer c.mu.Unlock()
	s := Stats{Bytes: c.used + indexed, Limit: c.o.Bytes, Cursors: c.cursors, Waiting: len(c.waiting), Downloading: len(c.slots),
		Downloads: c.downloads.Load(), DownloadedBytes: c.downloaded.Load(), ServedBytes: c.served.Load(),
		Failures: c.failures, LastError: c.lastError, LastErrorTime: c.failedAt}
	for _, a := range c.alarms.list {
		s.Alarms = append(s.Alarms, a.Alarm)
	}
	return s
}

// takeSlot waits until a download may begin.
func (c *Cache) takeSlot(ctx context.Context) error {
	select {
	case c.slots <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// returnSlot ends a download of n bytes.
func (c *Cache) returnSlot(n int64, err error) {
	<-c.slots
	if err == nil {
		c.downloads.Add(1)
		c.downloaded.Add(n)
	}
}
