package partition

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/twmb/franz-go/pkg/kbin"
)

const (
	// duplicateWindow is the number of a producer's last batches that are recognized as duplicates, as in Kafka.
	duplicateWindow = 5
	// maxRetained limits the batches remembered for one producer. These are the last five below the high watermark and
	// all above it. So a truncation above the high watermark only removes entries and never needs a rebuild.
	maxRetained = 64
)

// producerBatch describes one batch of a producer.
type producerBatch struct {
	lastOffset  int64
	timestampMs int64 // the batch's max timestamp
	lastSeq     int32
	delta       int32 // records - 1
	epoch       int16
}

func (b *producerBatch) baseOffset() int64 { return b.lastOffset - int64(b.delta) }

// producer is the state of one producer id.
type producer struct {
	epoch      int16
	appends    uint32 // see Progress; not stored
	seenMs     int64  // wall clock of the last append, for expiration
	txnStart   int64  // first offset of the open transaction, or noTransaction
	last       lastMarker
	verifiedIn int64           // LogConfig.ResumedMs when this process last appended a batch that the coordinator had verified; not stored
	batches    []producerBatch // oldest first
}

func newProducer(epoch int16) *producer {
	return &producer{epoch: epoch, txnStart: noTransaction, last: noMarker}
}

// producerTable holds the producers of one partition. Guarded by Log.mu.
type producerTable struct {
	m     map[int64]*producer
	open  []openTxn  // ascending first offsets
	ended []endedTxn // ascending offsets of the markers, none below the segment end
}

// check validates a client's batch before it is appended. For a duplicate it returns the batch in the log.
func (t *producerTable) check(h *recordbatch.Header) (dup *producerBatch, err error) {
	var p *producer
	if t != nil {
		p = t.m[h.ProducerID]
	}
	if p == nil {
		return nil, nil // unknown: accept any sequence, because retention may have removed the state
	}
	if h.ProducerEpoch < p.epoch {
		return nil, fmt.Errorf("append batch of producer %d, epoch %d, current epoch %d: %w", h.ProducerID, h.ProducerEpoch, p.epoch,
			ErrInvalidProducerEpoch)
	}
	if h.Control() || h.BaseSequence == recordbatch.NoSequence { // batches of the cluster itself have no sequences
		return nil, nil
	}
	last := h.LastSequence()
	for i := len(p.batches) - 1; i >= max(0, len(p.batches)-duplicateWindow); i-- {
		b := &p.batches[i]
		if b.epoch == h.ProducerEpoch && b.lastSeq == last && b.delta == h.LastOffsetDelta {
			return b, nil
		}
	}
	if p.epoch == recordbatch.NoProducerEpoch {
		return nil, nil
	}
	if h.ProducerEpoch != p.epoch {
		if h.BaseSequence != 0 {
			return nil, fmt.Errorf("append batch of producer %d, sequence %d in a new epoch %d: %w", h.ProducerID, h.BaseSequence,
				h.ProducerEpoch, ErrOutOfOrderSequence)
		}
		return nil, nil
	}
	want := int32(0) // if a marker began the epoch
	if n := len(p.batches); n > 0 && p.batches[n-1].epoch == p.epoch {
		want = recordbatch.IncrementSequence(p.batches[n-1].lastSeq, 1)
	}
	if h.BaseSequence != want {
		return nil, fmt.Errorf("append batch of producer %d, sequence %d, expected %d: %w", h.ProducerID, h.BaseSequence, want,
			ErrOutOfOrderSequence)
	}
	return nil, nil
}

// add records an appended batch. marker is that of a control batch. hw determines which batches are kept; limit is the maximum number of
// producers.
func (t *producerTable) add(h *recordbatch.Header, marker *recordbatch.Marker, hw, nowMs int64, limit int) {
	p := t.m[h.ProducerID]
	if p == nil {
		if len(t.m) >= limit {
			t.evictOldest()
		}
		p = newProducer(h.ProducerEpoch)
		t.m[h.ProducerID] = p
	}
	p.appends++
	p.seenMs = max(p.seenMs, nowMs)
	if marker != nil {
		t.end(p, h, marker)
	}
	p.epoch = max(p.epoch, h.ProducerEpoch)
	if marker != nil {
		return
	}
	if h.Transactional() {
		t.begin(p, h)
	}
	if h.BaseSequence == recordbatch.NoSequence {
		return
	}
	p.batches = append(p.batches, producerBatch{lastOffset: h.LastOffset(), timestampMs: h.MaxTimestamp, lastSeq: h.LastSequence(),
		delta: h.LastOffsetDelta, epoch: h.ProducerEpoch})
	drop := 0 // remove the oldest while five newer ones are below the high watermark
	for len(p.batches)-drop > duplicateWindow && p.batches[drop+duplicateWindow].lastOffset < hw || len(p.batches)-drop > maxRetained {
		drop++
	}
	p.batches = slices.Delete(p.batches, 0, drop)
}

func (t *producerTable) evictOldest() {
	oldest, at := int64(math.MaxInt64), int64(-1)
	for id, p := range t.m {
		if p.seenMs < oldest && p.txnStart < 0 {
			oldest, at = p.seenMs, id
		}
	}
	delete(t.m, at)
}

// truncate removes batches from offset to on.
func (t *producerTable) truncate(to int64) {
	if t == nil {
		return
	}
	t.reopen(to)
	for id, p := range t.m {
		n := len(p.batches)
		for n > 0 && p.batches[n-1].lastOffset >= to {
			n--
		}
		cut := n < len(p.batches)
		p.batches = p.batches[:n]
		switch {
		case n == 0 && p.txnStart < 0 && p.last == noMarker:
			delete(t.m, id)
		case cut && n == 0:
			p.epoch = p.last.producerEpoch
		case cut:
			p.epoch = max(p.batches[n-1].epoch, p.last.producerEpoch)
		}
	}
}

// expire removes producers without an open transaction whose last append was before beforeMs. It reports whether there were any.
func (t *producerTable) expire(beforeMs int64) bool {
	known := len(t.m)
	for id, p := range t.m {
		if p.seenMs < beforeMs && p.txnStart < 0 {
			delete(t.m, id)
		}
	}
	return len(t.m) < known
}

func (t *producerTable) states() []ProducerState {
	if t == nil {
		return nil
	}
	out := make([]ProducerState, 0, len(t.m))
	for id, p := range t.m {
		st := ProducerState{ProducerID: id, ProducerEpoch: p.epoch, LastSequence: recordbatch.NoSequence, LastTimestampMs: -1,
			CoordinatorEpoch: p.last.coordinatorEpoch, TxnStartOffset: p.txnStart}
		if n := len(p.batches); n > 0 {
			st.LastSequence, st.LastTimestampMs = p.batches[n-1].lastSeq, p.batches[n-1].timestampMs
		}
		out = append(out, st)
	}
	slices.SortFunc(out, func(a, b ProducerState) int { return int(min(max(a.ProducerID-b.ProducerID, -1), 1)) })
	return out
}

// encode encodes the table: count, then per producer {id, epoch, seen, transaction start, coordinator epoch, batches},
// all varints.
func (t *producerTable) encode() []byte {
	if t == nil || len(t.m) == 0 {
		return nil
	}
	b := binary.AppendUvarint(make([]byte, 0, 64*len(t.m)), uint64(len(t.m)))
	for id, p := range t.m {
		for _, v := range []int64{id, int64(p.epoch), p.seenMs, p.txnStart, int64(p.last.coordinatorEpoch)} {
			b = binary.AppendVarint(b, v)
		}
		b = binary.AppendUvarint(b, uint64(len(p.batches)))
		for i := range p.batches {
			x := &p.batches[i]
			for _, v := range []int64{x.lastOffset, x.timestampMs, int64(x.lastSeq), int64(x.delta), int64(x.epoch)} {
				b = binary.AppendVarint(b, v)
			}
		}
	}
	return b
}

func decodeProducers(b []byte) (*producerTable, error) {
	if len(b) == 0 {
		return nil, nil
	}
	d := kbin.Reader{Src: b}
	t := &producerTable{m: map[int64]*producer{}}
	for n := d.Uvarint(); n > 0 && d.Ok(); n-- {
		id := d.Varlong()
		p := newProducer(int16(d.Varlong()))
		p.seenMs, p.txnStart, p.last.coordinatorEpoch = d.Varlong(), d.Varlong(), int32(d.Varlong())
		for k := d.Uvarint(); k > 0 && d.Ok(); k-- {
			p.batches = append(p.batches, producerBatch{lastOffset: d.Varlong(), timestampMs: d.Varlong(), lastSeq: int32(d.Varlong()),
				delta: int32(d.Varlong()), epoch: int16(d.Varlong())})
		}
		t.m[id] = p
	}
	if !d.Ok() || len(d.Src) != 0 {
		return nil, fmt.Errorf("read producer snapshot: %w", ErrCorrupt)
	}
	t.listOpen()
	return t, nil
}

// ProducerTable returns the encoded state of all producers, for TakeProducerTable.
func (l *Log) ProducerTable() []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	b := l.producers.encode()
	b = append(binary.AppendUvarint(nil, uint64(len(b))), b...)
	return append(b, l.producers.encodeTransactions()...)
}

func decodeProducerTable(b []byte) (*producerTable, error) {
	d := kbin.Reader{Src: b}
	producers := d.Span(int(d.Uvarint()))
	if !d.Ok() {
		return nil, fmt.Errorf("read producer table: %w", ErrCorrupt)
	}
	t, err := decodeProducers(producers)
	if t == nil {
		t = &producerTable{m: map[int64]*producer{}}
	}
	if err == nil && len(d.Src) > 0 {
		err = t.decodeTransactions(d.Src)
	}
	return t, err
}

// TakeProducerTable replaces the state of all producers below end with the leader's. The two logs are equal up to end. This
// log's own batches from there on are kept: it may still become the leader with them. A follower has not seen the batches
// that were deleted or cleaned before it copied the log, and would append a retry of them as leader. The record is in the
// WAL when it returns. ErrCorrupt means that b is not a producer table.
func (l *Log) TakeProducerTable(b []byte, end int64) error {
	if _, err := decodeProducerTable(b); err != nil {
		return fmt.Errorf("adopt producer table of %s: %w", l.id, err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.usable(); err != nil {
		return err
	}
	if _, err := l.store.appendSmall(kindProducers, prefix{id: l.id, epoch: l.leaderEpoch, offset: end}, b, nil, 0); err != nil {
		return fmt.Errorf("adopt producer table of %s: %w", l.id, mapWALError(err))
	}
	return l.replaceProducers(b, end)
}

// copyFrom copies the batches and markers from offset from on to another table, which has none there.
func (t *producerTable) copyFrom(from int64, to *producerTable) {
	for id, p := range t.m {
		i := slices.IndexFunc(p.batches, func(b producerBatch) bool { return b.lastOffset >= from })
		if i < 0 {
			continue
		}
		x := to.m[id]
		if x == nil {
			x = newProducer(p.epoch)
			to.m[id] = x
		}
		x.epoch, x.seenMs = max(x.epoch, p.epoch), max(x.seenMs, p.seenMs)
		x.batches = append(x.batches, p.batches[i:]...)
	}
	for _, e := range t.ended[t.endedBelow(from):] {
		if p := t.m[e.producer]; p != nil {
			if to.m[e.producer] == nil {
				to.m[e.producer] = newProducer(p.epoch)
			}
			to.m[e.producer].last = p.last
		}
	}
}

// replaceProducers replaces the part of the producer table below end by that of an encoded one. Which transactions are open or
// have ended is known from this log's own batches, except for an open one whose batches were deleted before they were
// copied (T16). The caller holds mu.
func (l *Log) replaceProducers(b []byte, end int64) error {
	t, err := decodeProducerTable(b)
	if err != nil {
		return fmt.Errorf("replace producers of %s: %w", l.id, err)
	}
	t.truncate(end)
	outdated := end != l.end.Load() // this log may have the markers already
	for _, p := range t.m {
		if outdated || p.txnStart >= l.start.Load() {
			p.txnStart = noTransaction
		}
	}
	t.ended = nil
	if own := l.producers; own != nil {
		own.copyFrom(end, t)
		for _, o := range own.open {
			if t.m[o.producer] == nil {
				t.m[o.producer] = own.m[o.producer]
			}
			t.m[o.producer].txnStart = o.first
		}
		t.ended = own.ended
	}
	t.listOpen()
	l.producers = t
	l.noteTransactional()
	return nil
}
