package kafkaserver

import (
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/readcache"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// Streamed responses with the same records share them through a cache. Each response has measured its own extent, with its own limits and
// isolation level, and takes only that from the cache. The cache borrows from the fetch budget while that has room, and is cleared when it
// runs short. A stream keeps its own buffer while it sends shared records, so it is interrupted like any other if its client does not read.
const (
	// sharedFraction is the part of the fetch budget that the cache may take.
	sharedFraction = 6
	// shareAbove is the number of bytes above which a read is worth a run of the cache and a write of its own.
	shareAbove = 64 << 10
)

type (
	sharedCache = readcache.Cache[partition.Edition]
	sharedRun   = readcache.Run[partition.Edition]
)

func newSharedCache(b *byteBudget) *sharedCache {
	return readcache.New[partition.Edition](b.limit/sharedFraction, spareBudget{b})
}

// spareBudget lends from the half of a budget that is used first.
type spareBudget struct{ b *byteBudget }

func (s spareBudget) Borrow(n int64) bool { return s.b.hasRoom() && s.b.try(n) }
func (s spareBudget) Repay(n int64)       { s.b.give(n) }

// share ends the current piece with the next records of a partition, from the cache. It returns false if the stream must read them itself.
func (t *stream) share(p *fetchPart, edition partition.Edition) bool {
	pos := &t.pos
	if pos.left <= shareAbove || pos.at < p.replica.Log().Start() {
		return false
	}
	run := t.s.shared.Get(edition, pos.at, func(dst []byte, maxBytes int) ([]byte, error) {
		return p.records.Read(dst, pos.at, p.extent.End, int(min(pos.left, int64(maxBytes))), false)
	})
	if run == nil {
		return false
	}
	span := recordbatch.Select(run.Batches(), pos.at, p.extent.End, int(pos.left))
	if len(span.Bytes) == 0 {
		run.Release()
		return false
	}
	t.run, t.shared = run, span.Bytes
	pos.advance(span)
	return true
}

// offer tells the cache that the stream has read the next records itself, so that the next reader shares them.
func (t *stream) offer(edition partition.Edition, read recordbatch.Span) {
	if n := len(read.Bytes); n > shareAbove && n <= readcache.RunBytes {
		t.s.shared.Note(edition, t.pos.at, read.Next)
	}
}
