package segment

import (
	"container/list"
	"os"
	"sync"

	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// Cache limits the number of segments with open files. If all of them are in use, Open waits. So a goroutine
// must not hold the files of one segment while it opens those of another.
type Cache struct {
	fs  vfs.FS
	max int // segments

	mu     sync.Mutex // guards the following fields
	freed  sync.Cond  // signalled when a segment is opened, becomes idle or is closed
	files  map[*Segment]*Files
	idle   list.List      // least recently used first
	opened int            // segments with open files, including forgotten ones that are still in use
	paths  map[string]int // the same, by path
}

// NewCache returns a cache for the files of at most max segments, which have three descriptors each.
func NewCache(fsys vfs.FS, max int) *Cache {
	c := &Cache{fs: fsys, max: max, files: map[*Segment]*Files{}, paths: map[string]int{}}
	c.freed.L = &c.mu
	return c
}

// Open returns the files of a segment after checking its indexes. The caller must release them.
func (c *Cache) Open(s *Segment) (*Files, error) {
	h, err := c.acquire(s, os.O_RDWR)
	if err != nil {
		return nil, err
	}
	if err := h.prepare(); err != nil {
		c.Release(h)
		return nil, err
	}
	return h, nil
}

// OpenUnchecked is Open for a caller that does not use the indexes.
func (c *Cache) OpenUnchecked(s *Segment) (*Files, error) { return c.acquire(s, os.O_RDWR) }

// Create creates the files of a new, empty segment. The caller must release them.
func (c *Cache) Create(s *Segment) (*Files, error) {
	s.prepared.Store(true)
	return c.acquire(s, createFlags)
}

// acquire returns the files of a segment and opens them with flag if necessary. It waits while the maximum number is in
// use. Users of other segments do not wait while it opens files.
func (c *Cache) acquire(s *Segment, flag int) (*Files, error) {
	h, found := c.reserve(s)
	if found {
		return h, nil
	}
	files, err := openFiles(c.fs, s, flag)
	for vfs.OutOfDescriptors(err) && c.closeIdle() {
		files, err = openFiles(c.fs, s, flag)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		if c.files[s] == h {
			delete(c.files, s)
		}
		c.close(h)
		return nil, err
	}
	h.Log, h.index, h.time, h.opening = files.Log, files.index, files.time, false
	c.freed.Broadcast()
	return h, nil
}

// reserve returns the open files of a segment, or else a place in the cache that the caller must fill or close.
func (c *Cache) reserve(s *Segment) (h *Files, found bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for {
		switch h = c.files[s]; {
		case h != nil && !h.opening:
			if h.refs == 0 {
				c.idle.Remove(h.elem)
			}
			h.refs++
			return h, true
		case h == nil && c.opened < c.max:
			h = &Files{Seg: s, refs: 1, opening: true}
			c.files[s] = h
			c.opened++
			c.paths[s.Path]++
			return h, false
		case h != nil || !c.dropOldest():
			c.freed.Wait()
		}
	}
}

// closeIdle is dropOldest for callers that do not hold mu.
func (c *Cache) closeIdle() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.dropOldest()
}

// Release ends one use of the files.
func (c *Cache) Release(h *Files) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if h.refs--; h.refs > 0 {
		return
	}
	if c.files[h.Seg] != h { // forgotten in the meantime
		c.close(h)
		return
	}
	h.elem = c.idle.PushBack(h)
	c.freed.Broadcast()
}

// dropOldest closes the least recently used idle files and reports whether there were any. The caller holds mu.
func (c *Cache) dropOldest() bool {
	if c.idle.Len() == 0 {
		return false
	}
	c.drop(c.idle.Front().Value.(*Files))
	return true
}

// drop closes idle files. The caller holds mu.
func (c *Cache) drop(h *Files) {
	c.idle.Remove(h.elem)
	delete(c.files, h.Seg)
	c.close(h)
}

// close closes unused files. The caller holds mu.
func (c *Cache) close(h *Files) {
	h.Close()
	c.opened--
	if c.paths[h.Seg.Path]--; c.paths[h.Seg.Path] == 0 {
		delete(c.paths, h.Seg.Path)
	}
	c.freed.Broadcast()
}

// IsOpen reports whether the files of the segment at a path are open.
func (c *Cache) IsOpen(path string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.paths[path] > 0
}

// Forget closes the files of a segment that is being removed. Current users can use them until they release them.
func (c *Cache) Forget(s *Segment) {
	c.mu.Lock()
	defer c.mu.Unlock()
	h := c.files[s]
	if h == nil {
		return
	}
	if h.refs == 0 {
		c.drop(h)
		return
	}
	delete(c.files, s)
}

// CloseAll forgets all segments.
func (c *Cache) CloseAll() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for s, h := range c.files {
		delete(c.files, s)
		if h.refs == 0 {
			c.close(h)
		}
	}
	c.idle.Init()
}
