package partition

import (
	"encoding/binary"
	"fmt"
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

// producer is the state of one producer id. See producerBytes before adding a field.
type producer struct {
	id           int64
	seenMs       int64        // wall clock of the last append, for expiration and eviction
	older, newer *producer    // in its producerList
	txn          *producerTxn // nil for a producer that has had no transaction here
	batches      window
	appends      uint32 // see Progress; not stored
	epoch        int16
}

// producerTable holds the producers of one partition. Guarded by Log.mu.
type producerTable struct {
	m     map[int64]*producer
	open  []openTxn  // ascending first offsets
	ended []endedTxn // ascending offsets of the markers, none below the segment end

	idempotent, transactional producerList    // all producers without an open transaction
	most                      int             // entries that m has had
	bytes, charged            int64           // memory of the producers; how much of it the budget knows
	budget                    *producerBudget // nil unless the table belongs to a log
}

func newProducerTable() *producerTable { return &producerTable{m: map[int64]*producer{}} }

// insert adds a producer. The caller links it, or calls reindex.
func (t *producerTable) insert(id int64, epoch int16) *producer {
	p := &producer{id: id, epoch: epoch}
	t.m[id] = p
	return p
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
	var newest producerBatch
	for w, last := p.batches.newest(duplicateWindow), h.LastSequence(); len(w) > 0; {
		newest, w = w.next()
		if newest.epoch == h.ProducerEpoch && newest.lastSeq == last && newest.delta == h.LastOffsetDelta {
			dup = new(newest)
		}
	}
	if dup != nil {
		return dup, nil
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
	if len(p.batches) > 0 && newest.epoch == p.epoch {
		want = recordbatch.IncrementSequence(newest.lastSeq, 1)
	}
	if h.BaseSequence != want {
		return nil, fmt.Errorf("append batch of producer %d, sequence %d, expected %d: %w", h.ProducerID, h.BaseSequence, want,
			ErrOutOfOrderSequence)
	}
	return nil, nil
}

// add records an appended batch. marker is that of a control batch. hw determines which batches are kept.
func (t *producerTable) add(h *recordbatch.Header, marker *recordbatch.Marker, hw, nowMs int64) {
	p := t.m[h.ProducerID]
	if p == nil {
		p = t.insert(h.ProducerID, h.ProducerEpoch)
	} else {
		t.unlink(p)
	}
	p.appends++
	p.seenMs = max(p.seenMs, nowMs)
	if marker != nil {
		t.end(p, h, marker)
	} else if h.Transactional() {
		t.begin(p, h)
	}
	p.epoch = max(p.epoch, h.ProducerEpoch)
	if marker == nil && h.BaseSequence != recordbatch.NoSequence {
		p.batches = p.batches.push(&producerBatch{lastOffset: h.LastOffset(), timestampMs: h.MaxTimestamp, lastSeq: h.LastSequence(),
			delta: h.LastOffsetDelta, epoch: h.ProducerEpoch}, hw)
	}
	t.link(p)
	t.settle()
}

// truncate removes batches from offset to on.
func (t *producerTable) truncate(to int64) {
	if t == nil {
		return
	}
	t.reopen(to)
	for id, p := range t.m {
		var cut window
		p.batches, cut = p.batches.split(to)
		switch last, some := p.batches.last(); {
		case !some && p.txnStart() < 0 && p.lastMarker() == noMarker:
			delete(t.m, id)
		case len(cut) > 0 && !some:
			p.epoch = p.lastMarker().producerEpoch
		case len(cut) > 0:
			p.epoch = max(last.epoch, p.lastMarker().producerEpoch)
		}
	}
	t.reindex()
}

// expire removes producers without an open transaction whose last append was before beforeMs. It reports whether there were any.
func (t *producerTable) expire(beforeMs int64) bool {
	known := len(t.m)
	for _, p := range t.m {
		if p.seenMs < beforeMs && p.txnStart() < 0 {
			t.forget(p)
		}
	}
	t.settle()
	return len(t.m) < known
}

func (t *producerTable) states() []ProducerState {
	if t == nil {
		return nil
	}
	out := make([]ProducerState, 0, len(t.m))
	for id, p := range t.m {
		st := ProducerState{ProducerID: id, ProducerEpoch: p.epoch, LastSequence: recordbatch.NoSequence, LastTimestampMs: -1,
			CoordinatorEpoch: p.lastMarker().coordinatorEpoch, TxnStartOffset: p.txnStart()}
		if last, ok := p.batches.last(); ok {
			st.LastSequence, st.LastTimestampMs = last.lastSeq, last.timestampMs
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
		for _, v := range []int64{id, int64(p.epoch), p.seenMs, p.txnStart(), int64(p.lastMarker().coordinatorEpoch)} {
			b = binary.AppendVarint(b, v)
		}
		b = append(binary.AppendUvarint(b, uint64(p.batches.count())), p.batches...)
	}
	return b
}

func decodeProducers(b []byte) (*producerTable, error) {
	if len(b) == 0 {
		return nil, nil
	}
	d := kbin.Reader{Src: b}
	t := newProducerTable()
	var batches window
	for n := d.Uvarint(); n > 0 && d.Ok(); n-- {
		p := t.insert(d.Varlong(), int16(d.Varlong()))
		p.seenMs = d.Varlong()
		if start, epoch := d.Varlong(), int32(d.Varlong()); start != noTransaction || epoch != noMarker.coordinatorEpoch {
			txn := p.transaction()
			txn.start, txn.last.coordinatorEpoch = start, epoch
		}
		batches = batches[:0]
		for k := d.Uvarint(); k > 0 && d.Ok(); k-- {
			x := producerBatch{lastOffset: d.Varlong(), timestampMs: d.Varlong(), lastSeq: int32(d.Varlong()), delta: int32(d.Varlong()),
				epoch: int16(d.Varlong())}
			batches = x.appendTo(batches)
		}
		p.batches = slices.Concat(batches)
	}
	if !d.Ok() || len(d.Src) != 0 {
		return nil, fmt.Errorf("read producer snapshot: %w", ErrCorrupt)
	}
	t.reindex()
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
		t = newProducerTable()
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
	return l.recordProducers(b, end)
}

// recordProducers implements TakeProducerTable. The caller holds mu.
func (l *Log) recordProducers(b []byte, end int64) error {
	if err := l.usable(); err != nil {
		return err
	}
	if _, err := l.store.appendSmall(kindProducers, prefix{id: l.id, epoch: l.leaderEpoch, offset: end}, b, nil, 0); err != nil {
		return fmt.Errorf("adopt producer table of %s: %w", l.id, mapWALError(err))
	}
	return l.replaceProducers(b, end)
}

// copyFrom copies the batches and markers from offset from on to another table, which has none there. The caller reindexes that one.
func (t *producerTable) copyFrom(from int64, to *producerTable) {
	for id, p := range t.m {
		_, above := p.batches.split(from)
		if len(above) == 0 {
			continue
		}
		x := to.m[id]
		if x == nil {
			x = to.insert(id, p.epoch)
		}
		x.epoch, x.seenMs = max(x.epoch, p.epoch), max(x.seenMs, p.seenMs)
		x.batches = slices.Concat(x.batches, above)
	}
	for _, e := range t.ended[t.endedBelow(from):] {
		if p := t.m[e.producer]; p != nil {
			if to.m[e.producer] == nil {
				to.insert(e.producer, p.epoch).seenMs = p.seenMs
			}
			to.m[e.producer].transaction().last = p.lastMarker()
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
	outdated := end != l.end.Load()                       // this log may have the markers already
	if !outdated && slices.Equal(b, emptyProducerTable) { // see ForgetProducers
		l.verbatim.Store(min(l.verbatim.Load(), end))
	}
	for _, p := range t.m {
		if p.txn != nil && (outdated || p.txn.start >= l.start.Load()) {
			p.txn.start = noTransaction
		}
	}
	t.ended = nil
	if own := l.producers; own != nil {
		own.copyFrom(end, t)
		for _, o := range own.open {
			if t.m[o.producer] == nil {
				t.m[o.producer] = own.m[o.producer]
			}
			t.m[o.producer].transaction().start = o.first
		}
		t.ended = own.ended
	}
	t.reindex()
	l.setProducers(t)
	l.noteTransactional()
	return nil
}
