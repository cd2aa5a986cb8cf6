package read

import (
	"context"
	"errors"
	"slices"
	"time"
)

// All of this file runs under Cache.mu, except for locate.

const (
	// maxAhead is the most blocks that a cursor reads ahead. It begins with one at its second read, and doubles them with each block.
	maxAhead = 8
	// A cursor that has failed waits between these times before it uses the store again.
	firstPause = 100 * time.Millisecond
	lastPause  = 5 * time.Second
)

// consumer is the unit of fairness: a connection, or a share group. It exists while it has cursors.
type consumer struct {
	id      any
	ctx     context.Context // ends with it
	cancel  context.CancelFunc
	cursors map[Log]*cursor
	held    int64     // bytes that its cursors pin
	line    []*cursor // that wait for their first block, oldest first
	lost    []*cursor // that wait for a worker to locate blocks
	workers int
}

// step is a block that a cursor will read.
type step struct {
	Place
	block *block // nil until it is pinned
	since int64  // the tick at which it was
}

// cursor is the position of a consumer in a log.
type cursor struct {
	who   *consumer
	log   Log
	epoch int32 // of the log when it was located
	wake  func()
	used  int64 // the tick at which the consumer last asked
	stale bool  // that was longer ago than Options.Pin, or the cursor is removed

	steps []step // consecutive; the first one contains offset
	depth int    // how many blocks it reads ahead
	// offset is the next one that the consumer reads. Its batch is not before position in the first block.
	offset   int64
	position int

	locating bool   // it is in who.lost, or with a worker
	turn     uint64 // its number in who.line; 0 if it is not in it
	early    bool   // it is in Cache.ahead
	blocked  bool   // reading ahead has failed, and waits until the steps are served

	err     error // of the last attempt at offset
	pause   time.Duration
	retryAt time.Time
}

func (k *cursor) key(s *step) blockKey { return blockKey{k.log.ID(), s.Chunk.ID, s.Position} }

// ready reports whether the first block is in memory.
func (k *cursor) ready() bool {
	return len(k.steps) > 0 && k.steps[0].block != nil && k.steps[0].block.loaded
}

// end returns the offset after the steps.
func (k *cursor) end() int64 {
	if len(k.steps) == 0 {
		return k.offset
	}
	return k.steps[len(k.steps)-1].End
}

// lacksSteps reports whether the cursor should locate more blocks.
func (k *cursor) lacksSteps() bool {
	if k.stale || k.end() >= k.log.Start() {
		return false
	}
	if len(k.steps) == 0 {
		return k.err == nil || !time.Now().Before(k.retryAt)
	}
	return len(k.steps) <= k.depth && !k.blocked
}

// fail makes a cursor without steps report an error until an attempt succeeds.
func (k *cursor) fail(err error) {
	k.pause = min(max(2*k.pause, firstPause), lastPause)
	k.err, k.retryAt, k.depth = err, time.Now().Add(k.pause), 0
	k.wake()
}

// cursor returns the cursor of a consumer in a log, and adds it if it has none.
func (c *Cache) cursor(id any, log Log) (*cursor, error) {
	who := c.consumers[id]
	switch {
	case who != nil && who.cursors[log] != nil:
		return who.cursors[log], nil
	case c.closed:
		return nil, errClosed
	case c.cursors >= maxCursors:
		return nil, errCursors
	case who == nil:
		who = &consumer{id: id, cursors: map[Log]*cursor{}}
		who.ctx, who.cancel = context.WithCancel(c.ctx)
		c.consumers[id] = who
	}
	k := &cursor{who: who, log: log, offset: -1}
	who.cursors[log] = k
	c.cursors++
	c.keepTime()
	return k, nil
}

// find returns the cursor of a consumer in a log, or nil.
func (c *Cache) find(id any, log Log) *cursor {
	if who := c.consumers[id]; who != nil {
		return who.cursors[log]
	}
	return nil
}

// remove removes a cursor, and its consumer with the last one. The queues skip it.
func (c *Cache) remove(k *cursor) {
	c.truncate(k, 0)
	k.stale = true
	c.cursors--
	who := k.who
	if delete(who.cursors, k.log); len(who.cursors) == 0 {
		who.cancel()
		delete(c.consumers, who.id)
		delete(c.waiting, who)
	}
}

func (c *Cache) forget(who *consumer) {
	for _, k := range who.cursors {
		c.remove(k)
	}
}

// truncate keeps the first n steps.
func (c *Cache) truncate(k *cursor, n int) {
	for i := n; i < len(k.steps); i++ {
		c.unpin(k, &k.steps[i])
	}
	if k.steps = k.steps[:n]; n == 0 {
		k.position, k.blocked = 0, false
	}
}

// seek moves a cursor, and unpins the blocks that it leaves.
func (c *Cache) seek(k *cursor, offset int64) {
	epoch := k.log.LeaderEpoch()
	switch {
	case offset == k.offset && epoch == k.epoch:
		return
	case epoch != k.epoch, len(k.steps) == 0, offset < k.steps[0].Base, offset > k.end():
		c.truncate(k, 0)
		k.depth = 0
	case offset < k.offset:
		k.position = 0
	}
	for len(k.steps) > 0 && offset >= k.steps[0].End {
		c.unpin(k, &k.steps[0])
		k.steps, k.position, k.depth = slices.Delete(k.steps, 0, 1), 0, min(max(2*k.depth, 1), maxAhead)
	}
	k.offset, k.epoch, k.err, k.blocked = offset, epoch, nil, k.blocked && len(k.steps) > 0
}

// pursue queues a cursor for what it lacks. The caller then calls startLocating and admit.
func (c *Cache) pursue(k *cursor) {
	if k.stale {
		return
	}
	if !k.locating && k.lacksSteps() {
		k.locating, k.who.lost = true, append(k.who.lost, k)
	}
	if len(k.steps) == 0 {
		return
	}
	if !c.share(k, &k.steps[0]) {
		c.joinLine(k)
	} else if !k.early && k.nextAhead() != nil {
		k.early, c.ahead = true, append(c.ahead, k)
	}
}

// share reports whether a step has its block, and pins it if it is in the cache.
func (c *Cache) share(k *cursor, s *step) bool {
	if s.block == nil {
		if b := c.blocks[k.key(s)]; b != nil {
			c.pin(k, s, b)
		}
	}
	return s.block != nil
}

// nextAhead returns the next step to read ahead, or nil.
func (k *cursor) nextAhead() *step {
	if k.stale || len(k.steps) == 0 || k.steps[0].block == nil {
		return nil
	}
	for i := 1; i < len(k.steps) && i <= k.depth; i++ {
		if k.steps[i].block == nil {
			return &k.steps[i]
		}
	}
	return nil
}

// startLocating starts workers for the cursors of a consumer that wait for one.
func (c *Cache) startLocating(who *consumer) {
	for n := min(len(who.lost), c.o.Downloads-who.workers); n > 0 && !c.closed; n-- {
		who.workers++
		c.calls.Go(func() {
			c.mu.Lock()
			defer c.mu.Unlock()
			for len(who.lost) > 0 {
				k := who.lost[0]
				who.lost = who.lost[1:]
				c.locate(k)
			}
			who.workers--
		})
	}
}

// locate adds steps to a cursor. It releases Cache.mu meanwhile.
func (c *Cache) locate(k *cursor) {
	if !k.lacksSteps() {
		k.locating = false
		return
	}
	from, epoch, n := k.end(), k.epoch, k.depth+1-len(k.steps)
	c.mu.Unlock()
	places, err := c.stored(k.log).Locate(k.who.ctx, from, n)
	c.mu.Lock()
	k.locating = false
	if err != nil {
		c.report(k.log, err)
	}
	switch {
	case k.stale || from != k.end() || epoch != k.epoch: // it has moved
	case err != nil && len(k.steps) > 0:
		k.blocked = true
	case err != nil:
		k.fail(err)
	default:
		for _, p := range places {
			if p.Base < k.log.Start() {
				k.steps = append(k.steps, step{Place: p})
			}
		}
	}
	waited := !k.ready()
	if c.pursue(k); waited && k.ready() {
		k.wake()
	}
	c.admit()
}

// trivial reports whether an error says nothing about the store.
func trivial(err error) bool {
	return errors.Is(err, ErrDeleted) || errors.Is(err, context.Canceled) || errors.Is(err, errClosed)
}
