package readcache

import (
	"math"
	"slices"
	"sync"

	"github.com/chronik-io/chronik/internal/storage/offheap"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

const (
	// RunMemory is the memory of each run. It has room for a batch of Kafka's default maximum size.
	RunMemory = 1<<20 + 16<<10
	// RunBytes limits the batches of a run.
	RunBytes = RunMemory - lead
	// IdleTrims is the number of calls of Trim after which an unused run is freed.
	IdleTrims = 4
	// lead is left free before the first batch, so that reads from the WAL do not need a second copy.
	lead = 128
)

// Budget is where a cache takes its memory from. Its methods must neither block nor call the cache.
type Budget interface {
	// Borrow takes n bytes if they can be spared, and reports whether it took them.
	Borrow(n int64) bool
	// Repay returns n bytes.
	Repay(n int64)
}

// Load appends at most maxBytes of complete, verified batches to dst.
type Load func(dst []byte, maxBytes int) ([]byte, error)

// Stats are the counters of a cache.
type Stats struct {
	Memory int64 // bytes now taken from the budget
	Loads  int64 // runs read so far
	Hits   int64 // uses of runs that somebody else has read
}

// Cache holds runs of batches. K names the content of a log. Any goroutine may call its methods.
type Cache[K comparable] struct {
	budget Budget

	mu     sync.Mutex // guards the rest, and the fields of the runs
	loaded sync.Cond  // signalled when a load ends
	limit  int64
	runs   []*Run[K] // least recently used first; few enough to search them all
	recent recent[K]
	trims  uint64
	stats  Stats
}

// Run is a sequence of verified batches.
type Run[K comparable] struct {
	offsets[K] // while it is being loaded, only the first one
	cache      *Cache[K]
	memory     []byte
	batches    []byte
	loading    bool
	dropped    bool // no longer in Cache.runs; the last release frees the memory
	users      int
	trims      uint64 // Cache.trims at the last use
}

// New returns a cache that takes at most limit bytes from a budget.
func New[K comparable](limit int64, budget Budget) *Cache[K] {
	c := &Cache[K]{limit: limit, budget: budget}
	c.loaded.L = &c.mu
	return c
}

// Note records that the caller has read the offsets from from up to next by itself.
func (c *Cache[K]) Note(key K, from, next int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.recent.add(offsets[K]{key, from, next}, c.trims)
}

// Get returns a run that has the first batch from offset on, and perhaps earlier ones. The caller must release it. If the offset was noted
// recently, Get calls load to read from there, or waits for another caller that does. It returns nil if the caller must read by itself:
// nobody else has read the offset, no memory is free, or load failed.
func (c *Cache[K]) Get(key K, offset int64, load Load) *Run[K] {
	r, empty := c.acquire(key, offset)
	if !empty {
		return r
	}
	out, err := load(r.memory[:lead], RunBytes)
	var read recordbatch.Span
	if err == nil && len(out) <= RunMemory {
		if &out[0] != &r.memory[0] { // the read temporarily needed more room
			copy(r.memory, out)
		}
		read = recordbatch.Select(r.memory[lead:len(out)], offset, math.MaxInt64, RunBytes)
	}
	if !c.publish(r, read) {
		r.Release()
		return nil
	}
	return r
}

// acquire returns the run with an offset, an empty one that the caller must load, or nil.
func (c *Cache[K]) acquire(key K, offset int64) (r *Run[K], empty bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for {
		i := slices.IndexFunc(c.runs, func(r *Run[K]) bool { return r.contain(key, offset) })
		if i < 0 {
			break
		}
		if r = c.runs[i]; !r.loading {
			c.runs = append(slices.Delete(c.runs, i, i+1), r)
			r.users++
			c.stats.Hits++
			return r, false
		}
		c.loaded.Wait()
	}
	if !c.recent.contain(key, offset) {
		return nil, false
	}
	memory := c.findMemory()
	if memory == nil {
		return nil, false
	}
	r = &Run[K]{offsets: offsets[K]{key, offset, offset + 1}, cache: c, memory: memory, loading: true, users: 1}
	c.runs = append(c.runs, r)
	return r, true
}

// findMemory returns new memory for a run, that of the least recently used one, or nil. The caller holds mu.
func (c *Cache[K]) findMemory() []byte {
	if c.stats.Memory+RunMemory <= c.limit && c.budget.Borrow(RunMemory) {
		if memory, err := offheap.Alloc(RunMemory); err == nil {
			c.stats.Memory += RunMemory
			return memory
		}
		c.budget.Repay(RunMemory)
	}
	i := slices.IndexFunc(c.runs, func(r *Run[K]) bool { return r.users == 0 })
	if i < 0 {
		return nil
	}
	memory := c.runs[i].memory
	c.runs = slices.Delete(c.runs, i, i+1)
	return memory
}

// publish ends the load of a run, and reports whether it has batches.
func (c *Cache[K]) publish(r *Run[K], read recordbatch.Span) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.loaded.Broadcast()
	if len(read.Bytes) == 0 {
		c.drop(func(other *Run[K]) bool { return other == r })
		return false
	}
	r.batches, r.next, r.loading = read.Bytes, read.Next, false
	c.stats.Loads++
	return true
}

// Batches returns the batches of the run. The caller must not change them, nor use them after Release.
func (r *Run[K]) Batches() []byte { return r.batches }

// Release ends one use of the run. It does nothing for nil.
func (r *Run[K]) Release() {
	if r == nil {
		return
	}
	c := r.cache
	c.mu.Lock()
	defer c.mu.Unlock()
	r.users--
	r.trims = c.trims
	c.freeUnused(r)
}

// Trim frees the runs that are idle. It should be called about once a second.
func (c *Cache[K]) Trim() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.trims++
	c.recent.forgetIdle(c.trims)
	c.drop(func(r *Run[K]) bool { return r.users == 0 && c.trims-r.trims >= IdleTrims })
}

// Clear frees all runs; those that are in use, when they are released.
func (c *Cache[K]) Clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.drop(func(*Run[K]) bool { return true })
}

// Close is Clear, after which the cache takes no more memory.
func (c *Cache[K]) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.limit = 0
	c.drop(func(*Run[K]) bool { return true })
}

// Stats returns the current counters.
func (c *Cache[K]) Stats() Stats {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.stats
}

// drop removes the runs that match. The caller holds mu.
func (c *Cache[K]) drop(matches func(*Run[K]) bool) {
	c.runs = slices.DeleteFunc(c.runs, func(r *Run[K]) bool {
		r.dropped = matches(r)
		c.freeUnused(r)
		return r.dropped
	})
}

// freeUnused frees the memory of a run that is dropped and has no users. The caller holds mu.
func (c *Cache[K]) freeUnused(r *Run[K]) {
	if !r.dropped || r.users > 0 {
		return
	}
	offheap.Free(r.memory)
	r.memory, r.batches = nil, nil
	c.stats.Memory -= RunMemory
	c.budget.Repay(RunMemory)
}
