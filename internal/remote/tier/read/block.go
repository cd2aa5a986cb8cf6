package read

import (
	"container/list"
	"fmt"
	"math/bits"
	"slices"

	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/storage/offheap"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

const (
	// mapAbove is the size above which a block is outside the Go heap, where the collector would double it and free it late.
	mapAbove = 64 << 10
	// blockOverhead is what a block takes besides its batches and aborted transactions.
	blockOverhead = 1 << 10
	abortedBytes  = 24
)

type blockKey struct {
	log      partition.ID
	chunk    object.ID
	position int64
}

// block is a block in memory, or on its way there. data and aborted belong to the download until loaded is set, and never change then.
type block struct {
	key     blockKey
	cost    int64
	loaded  bool
	data    []byte // its capacity is the whole allocation
	aborted []object.Aborted

	pins   []*cursor
	users  int           // the download, and reads that copy from it
	unused *list.Element // in Cache.unused
	used   int64         // the tick at which it got there
}

// capacity rounds a size up by at most a sixteenth, so that blocks of about the same size can reuse each other's memory.
func capacity(size int) int {
	if size <= mapAbove {
		return size
	}
	unit := 1 << (bits.Len(uint(size)) - 5)
	return (size + unit - 1) / unit * unit
}

// cost returns the memory that the block takes.
func (p *Place) cost() int64 {
	return int64(capacity(p.size()) + p.aborted*abortedBytes + blockOverhead)
}

func allocate(size int) ([]byte, error) {
	if size <= mapAbove {
		return make([]byte, size), nil
	}
	return offheap.Alloc(size)
}

func free(data []byte) {
	if cap(data) > mapAbove {
		offheap.Free(data[:cap(data)])
	}
}

// The rest of this file runs under Cache.mu, except for download.

// fits reports whether there is space for cost more bytes once unused blocks are evicted. A block that exceeds the budget fits alone.
func (c *Cache) fits(cost int64) bool { return c.used-c.spare+cost <= c.space || c.used == c.spare }

// load evicts unused blocks for a step that fits, pins its block and starts the download.
func (c *Cache) load(k *cursor, s *step) {
	b := &block{key: k.key(s), cost: s.cost(), users: 1}
	for c.used+b.cost > c.space && c.unused.Len() > 0 {
		old := c.evict()
		if b.data == nil && cap(old) == capacity(s.size()) { // the first touch of fresh memory costs about as much as the download
			b.data = old
		} else {
			free(old)
		}
	}
	c.blocks[b.key] = b
	c.used += b.cost
	c.loading++
	c.pin(k, s, b)
	log, place := k.log, s.Place
	c.calls.Go(func() {
		stored := c.stored(log)
		err := c.download(stored, place, b)
		c.mu.Lock()
		defer c.mu.Unlock()
		c.loading--
		if err == nil {
			c.loaded(log, place, b)
		} else {
			c.notLoaded(log, b, err, stored.outdated(err, place.manifest))
		}
		c.admit()
	})
}

// download fills a block.
func (c *Cache) download(s Stored, p Place, b *block) (err error) {
	if p.aborted > 0 {
		footer, err := s.footer(c.ctx, p.Chunk)
		if err != nil {
			return err
		}
		b.aborted = slices.Clone(footer.AbortedIn(p.Base, p.End))
	}
	if b.data == nil {
		if b.data, err = allocate(capacity(p.size())); err != nil {
			return fmt.Errorf("%w: allocate %d bytes: %w", ErrStore, p.Bytes, err)
		}
	}
	b.data = b.data[:p.Bytes]
	if err = c.takeSlot(c.ctx); err == nil {
		err = c.direct.fill(c.ctx, s.Folder, p, b.data[:p.size()])
		c.returnSlot(int64(p.size()), err)
	}
	return p.failure(err, s.Folder)
}

func (c *Cache) loaded(log Log, p Place, b *block) {
	b.loaded = true
	c.clearAlarms(log, p.Base, p.End)
	for _, k := range b.pins {
		if k.steps[0].block == b {
			k.err, k.pause = nil, 0
			k.wake()
		}
	}
	c.release(b)
}

// notLoaded removes a block whose download has failed. If the head is outdated, its cursors locate their offsets again (S13).
func (c *Cache) notLoaded(log Log, b *block, err error, outdated bool) {
	if !outdated {
		c.report(log, err)
	}
	for _, k := range slices.Clone(b.pins) {
		i := slices.IndexFunc(k.steps, func(s step) bool { return s.block == b })
		c.truncate(k, i)
		switch {
		case outdated:
			c.pursue(k)
			c.startLocating(k.who)
		case i == 0:
			k.fail(err)
		default:
			k.blocked = true
		}
	}
	delete(c.blocks, b.key)
	c.used -= b.cost
	free(b.data)
}

func (c *Cache) pin(k *cursor, s *step, b *block) {
	if b.unused != nil {
		c.unused.Remove(b.unused)
		b.unused, c.spare = nil, c.spare-b.cost
	}
	b.pins = append(b.pins, k)
	s.block, s.since = b, c.now
	k.who.held += b.cost
}

func (c *Cache) unpin(k *cursor, s *step) {
	b := s.block
	if b == nil {
		return
	}
	i := slices.Index(b.pins, k)
	b.pins, s.block = slices.Delete(b.pins, i, i+1), nil
	k.who.held -= b.cost
	c.retire(b)
}

// release ends one use of a block.
func (c *Cache) release(b *block) {
	b.users--
	c.retire(b)
}

// retire lets a block be evicted if nothing refers to it.
func (c *Cache) retire(b *block) {
	if b.users > 0 || len(b.pins) > 0 {
		return
	}
	b.used, b.unused, c.spare = c.now, c.unused.PushBack(b), c.spare+b.cost
	if c.closed {
		c.freeUnused(func(*block) bool { return true })
	}
}

// evict removes the least recently used block, and returns its memory.
func (c *Cache) evict() []byte {
	b := c.unused.Remove(c.unused.Front()).(*block)
	delete(c.blocks, b.key)
	c.used, c.spare = c.used-b.cost, c.spare-b.cost
	return b.data
}

// freeUnused frees the least recently used block while must returns true.
func (c *Cache) freeUnused(must func(*block) bool) {
	for c.unused.Len() > 0 && must(c.unused.Front().Value.(*block)) {
		free(c.evict())
	}
}
