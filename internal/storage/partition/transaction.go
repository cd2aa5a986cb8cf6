package partition

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sort"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/segment"
	"github.com/twmb/franz-go/pkg/kbin"
)

// Errors of transactional appends; match with errors.Is.
var (
	// ErrUnverified is returned for the first batch of a transaction, until the caller has verified the transaction with its coordinator (T14).
	ErrUnverified = errors.New("transaction is not verified")
	// ErrTransactionState is returned for a batch that does not fit its producer's open transaction.
	ErrTransactionState = errors.New("producer has another transaction open")
)

// noTransaction means that no transaction of a producer is open, or that none has ended.
const noTransaction = -1

// openTxn is a transaction without a marker.
type openTxn struct {
	producer int64
	first    int64 // offset of its first batch
}

// lastMarker describes a producer's last marker.
type lastMarker struct {
	started          int64 // recordbatch.Marker.Started; noTransaction if there was none
	producerEpoch    int16
	coordinatorEpoch int32
}

var noMarker = lastMarker{started: noTransaction, producerEpoch: recordbatch.NoProducerEpoch, coordinatorEpoch: -1}

// producerTxn is the part of a producer's state that only transactions need.
type producerTxn struct {
	start      int64 // first offset of the open transaction, or noTransaction
	last       lastMarker
	verifiedIn int64 // LogConfig.ResumedMs when this process last appended a batch that the coordinator had verified; not stored
}

// transaction returns the producer's transaction state for a change, and creates it if necessary.
func (p *producer) transaction() *producerTxn {
	if p.txn == nil {
		p.txn = &producerTxn{start: noTransaction, last: noMarker}
	}
	return p.txn
}

// txnStart returns the first offset of the open transaction, or noTransaction.
func (p *producer) txnStart() int64 {
	if p.txn == nil {
		return noTransaction
	}
	return p.txn.start
}

func (p *producer) lastMarker() lastMarker {
	if p.txn == nil {
		return noMarker
	}
	return p.txn.last
}

// endedTxn is a transaction that a marker has ended.
type endedTxn struct {
	producer int64
	first    int64 // offset of its first batch; noTransaction if it has none in this partition
	marker   int64 // offset of the marker
	stable   int64 // no transaction that is open after the marker begins below it
	aborted  bool
	epoch    int16      // the producer's epoch before the marker, which may raise it
	before   lastMarker // the producer's previous marker
}

// checkTransaction returns an error unless the batch of a client may be appended. verified is the start time of the transaction that the
// coordinator has verified for it; 0 for none. A marker of that transaction may have arrived in the meantime: a late batch would then open it
// again, and it would never end (T14).
func (t *producerTable) checkTransaction(h *recordbatch.Header, verified int64) error {
	var p *producer
	if t != nil {
		p = t.m[h.ProducerID]
	}
	switch {
	case p != nil && p.txnStart() >= 0 && verified <= 0 && h.Transactional() && h.ProducerEpoch > p.epoch: // the marker of the previous one is in flight
		return fmt.Errorf("append first batch of producer %d in epoch %d: %w", h.ProducerID, h.ProducerEpoch, ErrUnverified)
	case p != nil && p.txnStart() >= 0 && (!h.Transactional() || h.ProducerEpoch != p.epoch):
		return fmt.Errorf("append batch of producer %d, epoch %d: %w", h.ProducerID, h.ProducerEpoch, ErrTransactionState)
	case !h.Transactional() || p != nil && p.txnStart() >= 0:
		return nil
	case verified <= 0 || p != nil && verified <= p.lastMarker().started:
		return fmt.Errorf("append first batch of a transaction of producer %d: %w", h.ProducerID, ErrUnverified)
	}
	return nil
}

// checkRestored returns ErrUnverified for a batch that would continue a transaction from before the topic was restored at resumedMs. That one
// may be complete by now, with its marker still to come (T22).
func (t *producerTable) checkRestored(h *recordbatch.Header, verified, resumedMs int64) error {
	if resumedMs == 0 || t == nil || verified > 0 || !h.Transactional() {
		return nil
	}
	if p := t.m[h.ProducerID]; p != nil && p.txnStart() >= 0 && p.txn.verifiedIn != resumedMs {
		return fmt.Errorf("append batch of producer %d to a restored topic: %w", h.ProducerID, ErrUnverified)
	}
	return nil
}

// repeatsMarker reports whether the log has a marker of this transaction, or of a later one, and returns its offset; -1 if it is in a segment.
func (t *producerTable) repeatsMarker(producerID int64, m *recordbatch.Marker) (offset int64, repeated bool) {
	if t == nil || m.Started < 0 {
		return -1, false
	}
	p := t.m[producerID]
	if p == nil || p.lastMarker().started < m.Started {
		return -1, false
	}
	for i := len(t.ended) - 1; i >= 0; i-- {
		if t.ended[i].producer == producerID {
			return t.ended[i].marker, true
		}
	}
	return -1, true
}

// begin records that a batch belongs to its producer's transaction.
func (t *producerTable) begin(p *producer, h *recordbatch.Header) {
	if p.txnStart() < 0 {
		p.transaction().start = h.BaseOffset
		t.open = append(t.open, openTxn{producer: h.ProducerID, first: h.BaseOffset})
	}
}

// end records a marker.
func (t *producerTable) end(p *producer, h *recordbatch.Header, m *recordbatch.Marker) {
	txn := p.transaction()
	e := endedTxn{producer: h.ProducerID, first: txn.start, marker: h.BaseOffset, stable: h.BaseOffset + 1, aborted: !m.Commit, epoch: p.epoch, before: txn.last}
	if p.txnStart() >= 0 {
		t.open = slices.DeleteFunc(t.open, func(o openTxn) bool { return o.producer == h.ProducerID })
		txn.start = noTransaction
	}
	if len(t.open) > 0 {
		e.stable = t.open[0].first
	}
	t.ended = append(t.ended, e)
	txn.last = lastMarker{started: max(m.Started, txn.last.started), producerEpoch: h.ProducerEpoch, coordinatorEpoch: m.CoordinatorEpoch}
}

// reopen reopens the transactions whose markers are at or above offset to, which are being truncated (T11). The caller reindexes the table.
func (t *producerTable) reopen(to int64) {
	for _, o := range t.open {
		if o.first >= to {
			t.m[o.producer].txn.start = noTransaction
		}
	}
	for n := len(t.ended); n > 0 && t.ended[n-1].marker >= to; n = len(t.ended) {
		e := &t.ended[n-1]
		p := t.m[e.producer]
		if p == nil { // evicted
			p = t.insert(e.producer, e.epoch)
		}
		txn := p.transaction()
		p.epoch, txn.last, txn.start = e.epoch, e.before, noTransaction
		if e.first < to {
			txn.start = e.first
		}
		t.ended = t.ended[:n-1]
	}
}

// stable returns the last stable offset for a high watermark: no transaction that is open, or whose marker is not committed yet, begins below
// it (T10, T11).
func (t *producerTable) stable(hw int64) int64 {
	if t == nil {
		return hw
	}
	stable := hw
	if len(t.open) > 0 {
		stable = min(stable, t.open[0].first)
	}
	for i := len(t.ended) - 1; i >= 0 && t.ended[i].marker >= hw; i-- {
		if first := t.ended[i].first; first >= 0 {
			stable = min(stable, first)
		}
	}
	return stable
}

// endedBelow returns the number of ended transactions whose markers are below an offset.
func (t *producerTable) endedBelow(offset int64) int {
	if t == nil {
		return 0
	}
	return sort.Search(len(t.ended), func(i int) bool { return t.ended[i].marker >= offset })
}

// StableOffset returns the last stable offset: a read_committed consumer may read up to it. It is at most the high watermark.
func (l *Log) StableOffset() int64 {
	hw := l.hw.Load()
	if !l.transactional.Load() {
		return hw
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return max(l.producers.stable(hw), l.start.Load()) // what was deleted of a transaction no longer matters (T16)
}

// AbortedTransaction is an aborted transaction with records in a range of offsets.
type AbortedTransaction struct {
	ProducerID  int64
	FirstOffset int64
	marker      int64
}

// Aborted returns the aborted transactions that a consumer of [from, end) must skip, in the order of their first offsets: those that begin
// below end and whose marker is not below from (T12). end is at most the last stable offset. It returns ErrCorrupt.
func (l *Log) Aborted(from, end int64) ([]AbortedTransaction, error) {
	s := l.Snapshot()
	defer s.Release()
	return s.aborted(from, end)
}

// Aborted is Log.Aborted for the batches that this snapshot reads: compaction removes the markers together with the entries. So does
// retention, which no snapshot holds back: it returns ErrOutOfRange if the start has passed from.
func (s *Snapshot) Aborted(from, end int64) ([]AbortedTransaction, error) {
	found, err := s.aborted(from, end)
	if isDamage(err) && !s.hasTransactions(from, end) { // F7
		err = nil
	}
	if l := s.log; from < l.Start() {
		return nil, fmt.Errorf("list aborted transactions of %s at %d, log is %d to %d: %w", l.id, from, l.Start(), l.End(), ErrOutOfRange)
	}
	return found, err
}

func (s *Snapshot) aborted(from, end int64) ([]AbortedTransaction, error) {
	l := s.log
	l.mu.Lock()
	if err := l.gone; err != nil { // the producers are gone too
		l.mu.Unlock()
		return nil, err
	}
	var out []AbortedTransaction
	if t := l.producers; t != nil {
		for i := t.endedBelow(from); i < len(t.ended); i++ {
			if e := &t.ended[i]; e.aborted && e.first >= 0 && e.first < end {
				out = append(out, AbortedTransaction{ProducerID: e.producer, FirstOffset: e.first, marker: e.marker})
			}
		}
	}
	l.mu.Unlock()
	for at := from; at < l.segEnd.Load(); { // entries may have moved to a segment since: they are then found twice
		segs, err := l.segmentsAt(s.v, at)
		if err != nil {
			return nil, err
		}
		if len(segs) == 0 { // retention has deleted them all
			break
		}
		seg := segs[max(segment.Find(segs, at), 0)]
		more, done, err := l.abortedIn(seg, from, end)
		if err != nil {
			return nil, l.segmentError(segs, from, err)
		}
		out = append(out, more...)
		if done {
			break
		}
		at = max(seg.End.Load(), at+1)
	}
	slices.SortFunc(out, func(a, b AbortedTransaction) int {
		if a.FirstOffset != b.FirstOffset {
			return int(min(max(a.FirstOffset-b.FirstOffset, -1), 1))
		}
		return int(min(max(a.marker-b.marker, -1), 1))
	})
	return slices.Compact(out), nil
}

// sectionTransactions is the tag of the State section that holds the transaction state that producerTable.encode omits.
const sectionTransactions = 2

// encodeTransactions returns the content of the section, all varints: the number of producers with a marker, per producer {id, marker}; the number
// of ended transactions, per transaction {producer, first offset, offset of the marker, stable, 1 if aborted, producer epoch before the marker, previous marker}. A marker is
// {start time, producer epoch, coordinator epoch}. It returns nil if there is nothing.
func (t *producerTable) encodeTransactions() []byte {
	if t == nil {
		return nil
	}
	var b []byte
	marker := func(m *lastMarker) {
		for _, v := range []int64{m.started, int64(m.producerEpoch), int64(m.coordinatorEpoch)} {
			b = binary.AppendVarint(b, v)
		}
	}
	n := 0
	for id, p := range t.m {
		if p.lastMarker() != noMarker {
			n++
			b = binary.AppendVarint(b, id)
			marker(&p.txn.last)
		}
	}
	if n == 0 && len(t.ended) == 0 {
		return nil
	}
	b = append(binary.AppendUvarint(nil, uint64(n)), b...)
	b = binary.AppendUvarint(b, uint64(len(t.ended)))
	for i := range t.ended {
		e := &t.ended[i]
		aborted := int64(0)
		if e.aborted {
			aborted = 1
		}
		for _, v := range []int64{e.producer, e.first, e.marker, e.stable, aborted, int64(e.epoch)} {
			b = binary.AppendVarint(b, v)
		}
		marker(&e.before)
	}
	return b
}

// decodeTransactions adds the content of the section to a table that was decoded without it.
func (t *producerTable) decodeTransactions(b []byte) error {
	d := kbin.Reader{Src: b}
	marker := func() lastMarker {
		return lastMarker{started: d.Varlong(), producerEpoch: int16(d.Varlong()), coordinatorEpoch: int32(d.Varlong())}
	}
	for n := d.Uvarint(); n > 0 && d.Ok(); n-- {
		id, m := d.Varlong(), marker()
		if p := t.m[id]; p != nil {
			if p.txn == nil { // its marker had no coordinator epoch
				t.unlink(p)
				p.transaction()
				t.link(p)
			}
			p.txn.last = m
		}
	}
	for n := d.Uvarint(); n > 0 && d.Ok(); n-- {
		e := endedTxn{producer: d.Varlong(), first: d.Varlong(), marker: d.Varlong(), stable: d.Varlong(), aborted: d.Varlong() == 1, epoch: int16(d.Varlong())}
		e.before = marker()
		t.ended = append(t.ended, e)
	}
	if !d.Ok() || len(d.Src) != 0 {
		return fmt.Errorf("read transactions: %w", ErrCorrupt)
	}
	return nil
}

// decodeSections adds what the sections of a State contain about producers to a table, which is nil if there was none.
func (t *producerTable) decodeSections(all []section) (*producerTable, error) {
	for _, s := range all {
		if s.tag != sectionTransactions {
			continue
		}
		if t == nil {
			t = newProducerTable()
		}
		return t, t.decodeTransactions(s.content)
	}
	return t, nil
}

// noteTransactional records that the log has transactions, so that the last stable offset has to be computed. The caller holds mu.
func (l *Log) noteTransactional() {
	if t := l.producers; t != nil && len(t.open)+len(t.ended) > 0 {
		l.transactional.Store(true)
	}
}

// forgetEnded removes the ended transactions whose markers are below the segment end: their batches are never truncated. The caller holds mu.
func (l *Log) forgetEnded() {
	t := l.producers
	if n := t.endedBelow(l.segEnd.Load()); n > 0 {
		t.ended = slices.Delete(t.ended, 0, n)
	}
	if t != nil && len(t.open)+len(t.ended) == 0 {
		l.transactional.Store(false)
	}
}
