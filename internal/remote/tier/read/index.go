package read

import (
	"container/list"
	"context"
	"sync"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"golang.org/x/sync/semaphore"
)

const (
	// parseFactor times the size of an object is what it takes while it is downloaded and parsed.
	parseFactor = 3
	// indexOverhead is what an entry takes besides its value.
	indexOverhead = 256
)

// indexKey identifies a manifest, page or footer. It does not depend on the head, so a new head needs only its manifest.
type indexKey struct {
	folder   object.Folder
	id       object.ID
	kind     object.Kind
	checksum uint32
	base     int64 // of a page, whose first entries may have been dropped
}

type indexEntry struct {
	key   indexKey
	done  chan struct{} // closed when value and err are set
	value any
	err   error
	bytes int64
	used  int64         // tick
	place *list.Element // in recent; nil during the download
}

// indexCache keeps manifests, pages and footers. A quarter of its budget is for downloads.
type indexCache struct {
	c        *Cache
	limit    int64 // for those that are kept
	inFlight *semaphore.Weighted
	maxCost  int64 // the size of inFlight

	mu      sync.Mutex // guards the rest
	entries map[indexKey]*indexEntry
	recent  list.List // of *indexEntry, least recently used first
	kept    int64     // their bytes
	now     int64     // in ticks
}

func newIndexCache(c *Cache, budget int64) *indexCache {
	return &indexCache{c: c, limit: budget - budget/4, maxCost: budget / 4, inFlight: semaphore.NewWeighted(budget / 4),
		entries: map[indexKey]*indexEntry{}}
}

func (x *indexCache) Manifest(ctx context.Context, f object.Folder, ref metadata.ManifestRef) (*object.Manifest, error) {
	key := indexKey{folder: f, id: manifestID(ref), kind: object.KindManifest, checksum: ref.Checksum}
	return getIndex(ctx, x, key, ref.Size, (*object.Manifest).MemoryBytes,
		func() (*object.Manifest, error) { return x.c.direct.Manifest(x.c.ctx, f, ref) })
}

func (x *indexCache) Page(ctx context.Context, f object.Folder, p object.Page) ([]object.Entry, error) {
	key := indexKey{folder: f, id: p.ID, kind: object.KindPage, checksum: p.Checksum, base: p.Base}
	return getIndex(ctx, x, key, int64(p.Bytes), func([]object.Entry) int { return p.Bytes * 5 / 4 },
		func() ([]object.Entry, error) { return x.c.direct.Page(x.c.ctx, f, p) })
}

func (x *indexCache) Footer(ctx context.Context, f object.Folder, e object.Entry) (*object.Footer, error) {
	key := indexKey{folder: f, id: e.ID, kind: object.KindChunk, checksum: e.Checksum}
	return getIndex(ctx, x, key, int64(e.FooterBytes), (*object.Footer).MemoryBytes,
		func() (*object.Footer, error) { return x.c.direct.Footer(x.c.ctx, f, e) })
}

// getIndex returns an object of size bytes, and downloads it unless another call does. A download continues after ctx has ended.
func getIndex[T any](ctx context.Context, x *indexCache, key indexKey, size int64, memory func(T) int, load func() (T, error)) (T, error) {
	var none T
	e, _ := x.find(key, false)
	if e == nil {
		cost := min(parseFactor*size, x.maxCost)
		if err := x.inFlight.Acquire(ctx, cost); err != nil {
			return none, err
		}
		if err := x.c.takeSlot(ctx); err != nil {
			x.inFlight.Release(cost)
			return none, err
		}
		var added bool
		if e, added = x.find(key, true); !added {
			<-x.c.slots
			x.inFlight.Release(cost)
		} else {
			x.c.calls.Go(func() {
				defer x.inFlight.Release(cost)
				value, err := load()
				x.c.returnSlot(size, err)
				if e.value, e.err = value, err; err == nil {
					e.bytes = int64(memory(value)) + indexOverhead
				}
				x.finish(e)
			})
		}
	}
	select {
	case <-e.done:
		return e.value.(T), e.err
	case <-ctx.Done():
		return none, ctx.Err()
	}
}

// find returns the entry of a key. If there is none and add is set, it adds one, which the caller must finish.
func (x *indexCache) find(key indexKey, add bool) (e *indexEntry, added bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	switch e = x.entries[key]; {
	case e == nil && add:
		e, added = &indexEntry{key: key, done: make(chan struct{})}, true
		x.entries[key] = e
	case e != nil && e.place != nil:
		e.used = x.now
		x.recent.MoveToBack(e.place)
	}
	return e, added
}

// finish keeps a downloaded entry, or forgets one that has failed.
func (x *indexCache) finish(e *indexEntry) {
	x.mu.Lock()
	defer x.mu.Unlock()
	close(e.done)
	if e.err != nil {
		delete(x.entries, e.key)
		return
	}
	x.evict(func(*indexEntry) bool { return x.kept+e.bytes > x.limit })
	e.used, e.place, x.kept = x.now, x.recent.PushBack(e), x.kept+e.bytes
}

// evict drops the least recently used entry while must returns true. The caller holds mu.
func (x *indexCache) evict(must func(*indexEntry) bool) {
	for x.recent.Len() > 0 && must(x.recent.Front().Value.(*indexEntry)) {
		e := x.recent.Remove(x.recent.Front()).(*indexEntry)
		delete(x.entries, e.key)
		x.kept -= e.bytes
	}
}

// tick drops idle entries, and reports whether any are left.
func (x *indexCache) tick() bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.now++
	x.evict(func(e *indexEntry) bool { return x.now-e.used > idleTicks })
	return len(x.entries) > 0
}

func (x *indexCache) bytes() int64 {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.kept
}
