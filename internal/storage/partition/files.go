package partition

import (
	"container/list"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"

	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// segmentFiles are the open files of a segment. They stay open while in use, and afterwards until fileCache evicts
// them.
type segmentFiles struct {
	seg   *segment
	log   vfs.File
	index vfs.File
	time  vfs.File

	opening bool // the files are not there yet; guarded by fileCache.mu, like the following fields
	refs    int
	elem    *list.Element // in fileCache.idle while refs is 0; nil once forgotten
}

// fileCache limits the number of segments with open files. If all of them are in use, acquire waits. So a goroutine
// must not hold the files of one segment while it acquires those of another.
type fileCache struct {
	fs  vfs.FS
	max int // segments

	mu     sync.Mutex // guards the following fields
	freed  sync.Cond  // signalled when a segment is opened, becomes idle or is closed
	files  map[*segment]*segmentFiles
	idle   list.List      // least recently used first
	opened int            // segments with open files, including forgotten ones that are still in use
	paths  map[string]int // the same, by path
}

func newFileCache(fsys vfs.FS, max int) *fileCache {
	c := &fileCache{fs: fsys, max: max, files: map[*segment]*segmentFiles{}, paths: map[string]int{}}
	c.freed.L = &c.mu
	return c
}

// open returns the files of a segment after checking its indexes. The caller must release them.
func (c *fileCache) open(s *segment) (*segmentFiles, error) {
	h, err := c.acquire(s, os.O_RDWR)
	if err != nil {
		return nil, err
	}
	if err := h.prepare(); err != nil {
		c.release(h)
		return nil, err
	}
	return h, nil
}

// create creates the files of a new, empty segment.
func (c *fileCache) create(s *segment) (*segmentFiles, error) {
	s.prepared.Store(true)
	return c.acquire(s, os.O_RDWR|os.O_CREATE|os.O_TRUNC)
}

// acquire returns the files of a segment and opens them with flag if necessary. It waits while the maximum number is in
// use. Users of other segments do not wait while it opens files.
func (c *fileCache) acquire(s *segment, flag int) (*segmentFiles, error) {
	h, found := c.reserve(s)
	if found {
		return h, nil
	}
	files, err := c.openFiles(s, flag)
	for vfs.OutOfDescriptors(err) && c.closeIdle() {
		files, err = c.openFiles(s, flag)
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
	h.log, h.index, h.time, h.opening = files.log, files.index, files.time, false
	c.freed.Broadcast()
	return h, nil
}

// reserve returns the open files of a segment, or else a place in the cache that the caller must fill or close.
func (c *fileCache) reserve(s *segment) (h *segmentFiles, found bool) {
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
			h = &segmentFiles{seg: s, refs: 1, opening: true}
			c.files[s] = h
			c.opened++
			c.paths[s.path]++
			return h, false
		case h != nil || !c.dropOldest():
			c.freed.Wait()
		}
	}
}

// closeIdle is dropOldest for callers that do not hold mu.
func (c *fileCache) closeIdle() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.dropOldest()
}

// openFiles opens all three files of a segment, or none.
func (c *fileCache) openFiles(s *segment, flag int) (*segmentFiles, error) {
	h := &segmentFiles{seg: s, refs: 1}
	var err error
	if h.log, err = c.fs.OpenFile(s.path+logSuffix, flag, 0o644); err == nil {
		if h.index, err = c.fs.OpenFile(s.path+indexSuffix, flag|os.O_CREATE, 0o644); err == nil {
			h.time, err = c.fs.OpenFile(s.path+timeSuffix, flag|os.O_CREATE, 0o644)
		}
	}
	if err != nil {
		h.close()
		if errors.Is(err, fs.ErrNotExist) {
			err = fmt.Errorf("%w: %w", errSegmentGone, err)
		}
		return nil, fmt.Errorf("open segment %s: %w", s.path, err)
	}
	return h, nil
}

func (c *fileCache) release(h *segmentFiles) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if h.refs--; h.refs > 0 {
		return
	}
	if c.files[h.seg] != h { // forgotten in the meantime
		c.close(h)
		return
	}
	h.elem = c.idle.PushBack(h)
	c.freed.Broadcast()
}

// dropOldest closes the least recently used idle files and reports whether there were any. The caller holds mu.
func (c *fileCache) dropOldest() bool {
	if c.idle.Len() == 0 {
		return false
	}
	c.drop(c.idle.Front().Value.(*segmentFiles))
	return true
}

// drop closes idle files. The caller holds mu.
func (c *fileCache) drop(h *segmentFiles) {
	c.idle.Remove(h.elem)
	delete(c.files, h.seg)
	c.close(h)
}

// close closes unused files. The caller holds mu.
func (c *fileCache) close(h *segmentFiles) {
	h.close()
	c.opened--
	if c.paths[h.seg.path]--; c.paths[h.seg.path] == 0 {
		delete(c.paths, h.seg.path)
	}
	c.freed.Broadcast()
}

// isOpen reports whether the files of the segment at a path are open.
func (c *fileCache) isOpen(path string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.paths[path] > 0
}

// forget closes the files of a segment that is being removed. Current users can use them until they release them.
func (c *fileCache) forget(s *segment) {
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

func (c *fileCache) closeAll() {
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

func (h *segmentFiles) close() {
	for _, f := range []vfs.File{h.log, h.index, h.time} {
		if f != nil {
			_ = f.Close() // everything important was synced
		}
	}
}
