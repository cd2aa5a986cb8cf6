package partition

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// This file orders the producers of one partition for eviction, and counts their memory.

const (
	// producerBytes is the memory of a producer and of its entry in the map, and transactionBytes that of a producerTxn.
	producerBytes    = 80 + 40
	transactionBytes = 32
	// activeMs is how long after its last append a producer is assumed to retry, or a marker of it to be repeated. Java's clients give up
	// after 2 minutes, and librdkafka after 5.
	activeMs = int64(15 * time.Minute / time.Millisecond)
)

// producerList lists producers in the order of their last appends.
type producerList struct {
	oldest, newest *producer
	n              int
}

func (q *producerList) push(p *producer) {
	p.older, p.newer = q.newest, nil
	if q.newest != nil {
		q.newest.newer = p
	} else {
		q.oldest = p
	}
	q.newest = p
	q.n++
}

func (q *producerList) remove(p *producer) {
	if p.older != nil {
		p.older.newer = p.newer
	} else {
		q.oldest = p.newer
	}
	if p.newer != nil {
		p.newer.older = p.older
	} else {
		q.newest = p.older
	}
	p.older, p.newer = nil, nil
	q.n--
}

// bytes returns the memory that the producer takes.
func (p *producer) bytes() int64 {
	n := int64(producerBytes + cap(p.batches))
	if p.txn != nil {
		n += transactionBytes
	}
	return n
}

// listOf returns the list that a producer belongs in. It is nil for one with an open transaction, which is never evicted.
func (t *producerTable) listOf(p *producer) *producerList {
	switch {
	case p.txn == nil:
		return &t.idempotent
	case p.txn.start < 0:
		return &t.transactional
	}
	return nil
}

// link counts a producer and makes it the most recently used. It must not change until unlink, or before reindex.
func (t *producerTable) link(p *producer) {
	t.bytes += p.bytes()
	if q := t.listOf(p); q != nil {
		q.push(p)
	}
}

func (t *producerTable) unlink(p *producer) {
	t.bytes -= p.bytes()
	if q := t.listOf(p); q != nil {
		q.remove(p)
	}
}

// reindex rebuilds the open transactions, the order of eviction and the size from the producers.
func (t *producerTable) reindex() {
	type use struct {
		p      *producer
		offset int64 // breaks ties: all batches of a replay have the same time
	}
	uses := make([]use, 0, len(t.m))
	t.open = t.open[:0]
	for id, p := range t.m {
		last, _ := p.batches.last()
		uses = append(uses, use{p, last.lastOffset})
		if p.txnStart() >= 0 {
			t.open = append(t.open, openTxn{producer: id, first: p.txnStart()})
		}
	}
	slices.SortFunc(t.open, func(a, b openTxn) int { return cmp.Compare(a.first, b.first) })
	slices.SortFunc(uses, func(a, b use) int {
		return cmp.Or(cmp.Compare(a.p.seenMs, b.p.seenMs), cmp.Compare(a.offset, b.offset), cmp.Compare(a.p.id, b.p.id))
	})
	t.idempotent, t.transactional, t.bytes = producerList{}, producerList{}, 0
	for _, u := range uses {
		t.link(u.p)
	}
	t.settle()
}

// victim returns the producer to evict next, or nil if all have open transactions. That is the least recently used one. If it is still
// active, it is the least recently used one of the more numerous kind: so a flood of idempotent producers does not remove the markers that
// protect transactions from late batches and repeated markers (T14).
func (t *producerTable) victim(nowMs int64) *producer {
	if t == nil {
		return nil
	}
	many, few := &t.idempotent, &t.transactional
	if few.n > many.n {
		many, few = few, many
	}
	if p := few.oldest; p != nil && !p.active(nowMs) && p.seenMs < many.oldest.seenMs {
		return p
	}
	return many.oldest
}

func (p *producer) active(nowMs int64) bool { return p.seenMs >= nowMs-activeMs }

// forget removes a producer. The caller calls settle afterwards.
func (t *producerTable) forget(p *producer) {
	t.unlink(p)
	delete(t.m, p.id)
}

// settle reports a change of the table's size to the node's budget, and replaces a map that has lost many entries: maps never shrink.
func (t *producerTable) settle() {
	t.most = max(t.most, len(t.m))
	if t.most > 8 && len(t.m) < t.most/2 {
		m := make(map[int64]*producer, len(t.m))
		maps.Copy(m, t.m)
		t.m, t.most = m, len(m)
	}
	if t.budget != nil && t.bytes != t.charged {
		t.budget.charge(t.bytes - t.charged)
		t.charged = t.bytes
	}
}

// setProducers replaces the producer table of the log; t may be nil. The caller holds mu.
func (l *Log) setProducers(t *producerTable) {
	if old := l.producers; old != nil {
		old.budget.charge(-old.charged)
	}
	if l.producers = t; t != nil {
		t.budget = &l.store.producers
		t.settle()
	}
}
