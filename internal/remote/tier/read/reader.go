package read

import (
	"context"
	"fmt"
	"math"
)

// Reader reads for one consumer. No method waits for the store.
type Reader struct {
	c  *Cache
	id any
}

// Reader returns the reader of the consumer that the comparable value id stands for. Consumers get equal shares of the budget.
func (c *Cache) Reader(id any) Reader { return Reader{c, id} }

// Poll asks for the records from an offset on, which is at least the log start and below the local start. It returns about how many
// bytes Take can return now. If there are none, or an error, wake is called when it is worth asking again; it runs under the cache's
// lock, so it must not block. An error is that of the last attempt: the next one follows after a pause.
//
// The caller polls all its logs and then calls Start. Otherwise the downloads for the first ones could take the blocks of the others.
func (r Reader) Poll(log Log, offset int64, wake func()) (bytes int, err error) {
	c := r.c
	c.mu.Lock()
	defer c.mu.Unlock()
	k, err := c.cursor(r.id, log)
	if err != nil {
		return 0, err
	}
	k.wake, k.used, k.stale = wake, c.now, false
	c.seek(k, offset)
	if c.pursue(k); !k.ready() {
		return 0, k.err
	}
	k.err, k.pause = nil, 0
	return k.steps[0].Bytes - k.position, nil
}

// Start starts the downloads that Poll has asked for.
func (r Reader) Start() {
	r.c.mu.Lock()
	defer r.c.mu.Unlock()
	r.c.start(r.c.consumers[r.id])
}

func (c *Cache) start(who *consumer) {
	if who != nil {
		c.startLocating(who)
	}
	c.admit()
}

// Lease is records in the cache's memory. They must be copied and released at once. The zero value may be released.
type Lease struct {
	Records
	k        *cursor
	block    *block
	from     int64
	position int // after the records
}

// Take returns the wanted batches of one block, after Poll with w.From. There are none if the block is not in memory.
func (r Reader) Take(log Log, w Want) Lease {
	c := r.c
	c.mu.Lock()
	k := c.find(r.id, log)
	if k == nil || k.offset != w.From || !k.ready() {
		c.mu.Unlock()
		return Lease{Records: Records{Next: w.From}}
	}
	l, begin := Lease{k: k, from: w.From, block: k.steps[0].block}, k.position
	l.block.users++
	c.mu.Unlock()
	l.Records, l.position = w.cut(l.block.data[begin:], l.block.aborted)
	l.position += begin
	return l
}

// Release ends a lease. With sent, the consumer is expected to continue after the records, so a block that ends there is unpinned.
// Otherwise it stays pinned until Poll is called with a later offset.
func (r Reader) Release(l *Lease, sent bool) {
	if l.block == nil {
		return
	}
	c, k := r.c, l.k
	c.served.Add(int64(len(l.Batches)))
	c.mu.Lock()
	defer c.mu.Unlock()
	if k.offset == l.from && k.ready() && k.steps[0].block == l.block && len(l.Batches) > 0 {
		if k.position > 0 { // the second read of a block
			k.depth = max(k.depth, 1)
		}
		switch {
		case !sent:
			k.position = l.position - len(l.Batches)
		case l.Next >= k.log.Start():
			c.remove(k)
		default:
			k.position = l.position
			c.seek(k, l.Next)
		}
		c.pursue(k)
	}
	c.release(l.block)
	c.start(k.who)
	*l = Lease{}
}

// Leave unpins the blocks of a log that the consumer no longer reads from the store.
func (r Reader) Leave(log Log) {
	r.c.mu.Lock()
	defer r.c.mu.Unlock()
	if k := r.c.find(r.id, log); k != nil {
		r.c.remove(k)
		r.c.admit()
	}
}

// Close is Leave for all logs.
func (r Reader) Close() {
	r.c.mu.Lock()
	defer r.c.mu.Unlock()
	if who := r.c.consumers[r.id]; who != nil {
		r.c.forget(who)
		r.c.admit()
	}
}

// await waits for the block that contains an offset, as a consumer of its own, and calls use with all its batches.
func (c *Cache) await(ctx context.Context, log Log, offset int64, use func([]byte)) error {
	woken := make(chan struct{}, 1)
	wake := func() {
		select {
		case woken <- struct{}{}:
		default:
		}
	}
	log = wholeLog{log}
	r := c.Reader(woken)
	defer r.Close()
	for {
		if _, err := r.Poll(log, offset, wake); err != nil {
			return err
		}
		r.Start()
		if l := r.Take(log, Want{From: offset}); l.block != nil {
			use(l.block.data)
			r.Release(&l, false)
			return nil
		}
		select {
		case <-woken:
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", ErrStore, ctx.Err())
		}
	}
}

// wholeLog is a log of which the blocks above the local start are read too.
type wholeLog struct{ Log }

func (wholeLog) Start() int64 { return math.MaxInt64 }
