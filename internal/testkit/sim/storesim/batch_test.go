package storesim

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"sort"

	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

type kind uint8

const (
	plain kind = iota
	transactional
	commit
	abort
	gap
)

// record is the content of a batch, wherever it is. All markers of a kind and producer are alike.
type record struct {
	kind      kind
	producer  int64
	count     int64 // of offsets
	key       int   // 0 for none
	tombstone bool
	timeMs    int64
	data      []byte // with offset and epoch 0
}

// batch is a record at its place.
type batch struct {
	*record
	base  int64
	epoch int32
	// removedIn is the generation of the log whose cleaning has removed it, or 0.
	removedIn int
	// aborted is what the store says about a transactional batch.
	aborted bool
}

func (b *batch) end() int64      { return b.base + b.count }
func (r *record) isMarker() bool { return r.kind == commit || r.kind == abort }

func (b *batch) same(other *batch) bool {
	return b.base == other.base && (b.record == other.record || b.isMarker() && b.kind == other.kind && b.producer == other.producer)
}

func (b *batch) String() string {
	kind := [...]string{"plain", "transactional", "COMMIT", "ABORT", "gap"}[b.kind]
	return fmt.Sprintf("%d+%d/e%d %s p%d k%d t%d", b.base, b.count, b.epoch, kind, b.producer, b.key, b.timeMs)
}

func (b *batch) appendTo(dst []byte) []byte {
	at := len(dst)
	dst = append(dst, b.data...)
	recordbatch.PatchBaseOffset(dst[at:], b.base)
	recordbatch.PatchLeaderEpoch(dst[at:], b.epoch)
	return dst
}

// newRecord encodes a record. Its base sequence identifies it.
func (w *world) newRecord(r record) *record {
	r.timeMs = w.now
	if r.isMarker() {
		r.count, r.data = 1, must(recordbatch.BuildMarker(r.producer, 0, recordbatch.Marker{Commit: r.kind == commit, Started: -1}, w.now))
		return &r
	}
	b := w.builder
	b.Reset()
	if r.kind == transactional {
		b.SetTransactional()
	}
	b.SetProducer(r.producer, 0, int32(len(w.records)))
	for range r.count {
		b.Append(w.now, nil, nil)
	}
	r.data = bytes.Clone(must(b.Build(recordbatch.None)))
	w.records = append(w.records, &r)
	return &r
}

// decode is the inverse of appendTo, for any number of batches.
func (w *world) decode(data []byte) (all []batch, err error) {
	for len(data) > 0 {
		h, err := recordbatch.VerifyCRC(data)
		if err != nil {
			return nil, err
		}
		b := batch{base: h.BaseOffset, epoch: h.LeaderEpoch}
		if h.Control() {
			b.record = &record{kind: abort, producer: h.ProducerID, count: 1, timeMs: h.MaxTimestamp, data: bytes.Clone(data[:h.Size()])}
			if must(recordbatch.ParseMarker(b.data)).Commit {
				b.kind = commit
			}
		} else {
			b.record = w.records[h.BaseSequence]
		}
		all, data = append(all, b), data[h.Size():]
	}
	return all, nil
}

// filter marks the batches that a read_committed consumer drops, as Kafka's client does with one response.
func filter(batches []batch, aborted []object.Aborted) {
	aborted = slices.SortedStableFunc(slices.Values(aborted), func(a, b object.Aborted) int { return cmp.Compare(a.First, b.First) })
	dropping := map[int64]bool{}
	for i := range batches {
		b := &batches[i]
		for ; len(aborted) > 0 && aborted[0].First < b.end(); aborted = aborted[1:] {
			dropping[aborted[0].ProducerID] = true
		}
		if b.kind == abort {
			delete(dropping, b.producer)
		}
		b.aborted = b.kind == transactional && dropping[b.producer]
	}
}

// from returns the batches that end after an offset.
func from(batches []batch, offset int64) []batch {
	return batches[sort.Search(len(batches), func(i int) bool { return batches[i].end() > offset }):]
}

// span returns the batches that end after start, and begin before end. There are none if start has reached end.
func span(batches []batch, start, end int64) []batch {
	if start >= end {
		return nil
	}
	batches = from(batches, start)
	return batches[:sort.Search(len(batches), func(i int) bool { return batches[i].base >= end })]
}

// markerOf returns the first marker of a producer, or nil.
func markerOf(batches []batch, producer int64) *batch {
	for i := range batches {
		if b := &batches[i]; b.isMarker() && b.producer == producer {
			return b
		}
	}
	return nil
}
