package partition

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"sort"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/segment"
)

// This file plans a discard (F9). A transaction whose marker is lost would end with its producer's next marker, which may have the
// other outcome. So the gap gets a new marker. Nothing before the gap changes, and copies of that part stay valid.

// Loss is what a log gives up in a discard.
type Loss struct {
	Ranges       []Span
	Transactions []CutTransaction // by first offset
	// Confirm, if set, is called before each step that cannot be undone. An error ends the discard.
	Confirm func() error

	markers []gapMarker // by offset
	yielded []Span      // intact batches of transactions that count as aborted, given up to make room for their markers
}

func (x *Loss) confirm() error {
	if x.Confirm == nil {
		return nil
	}
	return x.Confirm()
}

func (x *Loss) markersIn(s Span) []gapMarker {
	below := func(offset int64) int {
		return sort.Search(len(x.markers), func(i int) bool { return x.markers[i].offset >= offset })
	}
	return x.markers[below(s.From):below(s.To)]
}

// CutTransaction is a transaction that reaches into a lost range. It is committed unless a flag is set.
type CutTransaction struct {
	ProducerID, FirstOffset int64
	Open, Aborted           bool
	Unknown                 bool // the list that would show it as aborted is lost, so it counts as aborted
}

// gapMarker is a marker to be written in a gap.
type gapMarker struct {
	offset, producer, timestampMs int64
	epoch                         int16
	commit                        bool
	guessed                       bool // it aborts a transaction that no list has
}

// build returns the marker as a batch of the log.
func (k *gapMarker) build(l *Log) ([]byte, error) {
	// With this epoch, a mirror does not compare the marker with its source's record (X7).
	marker := recordbatch.Marker{Commit: k.commit, CoordinatorEpoch: recordbatch.MirrorCoordinatorEpoch, Started: -1}
	b, err := recordbatch.BuildMarker(k.producer, k.epoch, marker, k.timestampMs)
	if err != nil {
		return nil, fmt.Errorf("build marker of producer %d: %w", k.producer, err)
	}
	epoch, _ := l.EpochAt(k.offset)
	recordbatch.PatchBaseOffset(b, k.offset)
	recordbatch.PatchLeaderEpoch(b, epoch)
	return b, nil
}

// unlisted is a transaction that neither the producer table nor a list of aborted transactions has.
type unlisted struct {
	gapMarker
	first  int64
	last   Span  // its last batch so far
	before int64 // its marker must precede this offset
}

// lossPlanner finds the lost ranges and their markers in one walk of the log.
type lossPlanner struct {
	Loss
	known       map[int64][]endedTxn // by producer, in order; the marker of an open one is at MaxInt64
	open        map[int64]*unlisted  // by producer
	ending      []*unlisted          // those that need a marker
	epochs      map[int64]int16      // of the producers in known, as last seen
	taken       map[int64]gapMarker  // by offset
	timestampMs int64                // of the last batch: a marker must not prolong the retention
	listLost    bool                 // of the segment being walked
	segEnd      int64                // above it, the producer table knows every marker
}

// PlanLoss reads the whole log, and its known damage from the donors, and returns what only a discard can get past. It changes no record.
// If it finds more damage, it records that and returns ErrCorrupt.
func PlanLoss(ctx context.Context, l *Log, donors Donors) (*Loss, error) {
	if err := moveWALDamageToSegments(ctx, l); err != nil {
		return nil, err
	}
	m, err := newMender(ctx, l, donors, new(Loss))
	if err != nil {
		return nil, err
	}
	defer m.close()
	p := &lossPlanner{known: map[int64][]endedTxn{}, open: map[int64]*unlisted{}, epochs: map[int64]int16{}, taken: map[int64]gapMarker{},
		timestampMs: recordbatch.NoTimestamp}
	segs, all, err := p.readKnown(l)
	if err != nil {
		return nil, err
	}
	for _, seg := range segs {
		part := Span{max(seg.Base, all.From), min(seg.End.Load(), p.segEnd)}
		p.listLost = seg.ListLost()
		if err := m.walk(ctx, part, clipSpans(m.holesOf(seg), part), p); err != nil {
			return nil, err
		}
	}
	p.listLost = false
	tail := Span{max(p.segEnd, all.From), all.To}
	if err := m.walk(ctx, tail, clipSpans(m.holesFrom(tail.From), tail), p); err != nil {
		return nil, err
	}
	for _, t := range p.open {
		p.end(t, all.To, false)
	}
	p.conclude(all.To)
	return &p.Loss, nil
}

// readKnown collects the transactions whose extent is known. It returns the segments and the offsets of the log at that moment.
func (p *lossPlanner) readKnown(l *Log) (segs []*segment.Segment, all Span, err error) {
	var txns []endedTxn
	l.mu.Lock()
	all, p.segEnd = Span{l.Start(), l.End()}, l.segEnd.Load()
	if t := l.producers; t != nil {
		txns = slices.Clone(t.ended)
		for _, o := range t.open {
			txns = append(txns, endedTxn{producer: o.producer, first: o.first, marker: math.MaxInt64})
		}
	}
	l.mu.Unlock()
	if segs, err = l.segments(); err != nil {
		return nil, all, err
	}
	for _, seg := range segs {
		if seg.ListLost() {
			continue
		}
		list, err := seg.AbortedFrom(l.store.fs, all.From)
		if err != nil {
			return nil, all, fmt.Errorf("read aborted transactions of %s: %w", seg.Path, err)
		}
		for _, a := range list {
			if a.Marker < p.segEnd {
				p.known[a.Producer] = append(p.known[a.Producer], endedTxn{first: a.First, marker: a.Marker, aborted: true})
			}
		}
	}
	for _, t := range txns {
		if t.first >= 0 && t.marker >= p.segEnd {
			p.known[t.producer] = append(p.known[t.producer], t)
		}
	}
	return segs, all, nil
}

// nextKnown returns the first offset of a producer's first known transaction that has not ended below offset, or MaxInt64.
func (p *lossPlanner) nextKnown(producer, offset int64) int64 {
	txns := p.known[producer]
	if i := sort.Search(len(txns), func(i int) bool { return txns[i].marker >= offset }); i < len(txns) {
		return txns[i].first
	}
	return math.MaxInt64
}

func (p *lossPlanner) batch(_ context.Context, b *recordbatch.Batch) error {
	p.timestampMs = b.MaxTimestamp
	if !b.Transactional() && !b.Control() {
		return nil
	}
	t := p.open[b.ProducerID]
	if t != nil && t.before <= b.BaseOffset {
		p.end(t, t.before, false)
		t = nil
	}
	switch next := p.nextKnown(b.ProducerID, b.BaseOffset); {
	case next <= b.BaseOffset:
		p.epochs[b.ProducerID] = b.ProducerEpoch
	case !b.Control():
		if t == nil {
			t = &unlisted{first: b.BaseOffset, before: next}
			p.open[b.ProducerID] = t
		}
		t.gapMarker = gapMarker{producer: b.ProducerID, epoch: b.ProducerEpoch, timestampMs: b.MaxTimestamp}
		t.last = Span{b.BaseOffset, b.LastOffset() + 1}
	case t != nil:
		m, err := recordbatch.ParseMarker(b.Bytes)
		if err != nil {
			return err
		}
		if !m.Commit && !p.listLost { // it aborts a later transaction, which has no records here
			p.end(t, b.BaseOffset, false)
			break
		}
		delete(p.open, t.producer) // this marker will do, even if an earlier commit is lost
		p.report(CutTransaction{ProducerID: t.producer, FirstOffset: t.first, Unknown: !m.Commit}, b.BaseOffset)
	}
	return nil
}

func (p *lossPlanner) lost(_ context.Context, s Span) error {
	p.Ranges = clipSpans(append(p.Ranges, s), Span{0, s.To})
	for producer, txns := range p.known {
		for _, t := range txns {
			if s.From <= t.marker && t.marker < s.To {
				p.taken[t.marker] = gapMarker{
					producer:    producer,
					epoch:       p.epochs[producer],
					timestampMs: p.timestampMs,
					commit:      !t.aborted,
				}
			}
		}
	}
	if p.listLost {
		for _, t := range p.open {
			p.end(t, s.To, t.before > s.From)
		}
	}
	return nil
}

// end notes that a transaction has ended below an offset without a marker.
func (p *lossPlanner) end(t *unlisted, below int64, unknown bool) {
	delete(p.open, t.producer)
	t.before, t.commit, t.guessed = min(t.before, below, p.segEnd), !unknown, unknown
	if t.last.To < t.before && slices.ContainsFunc(p.Ranges, Span{t.last.To, t.before}.overlaps) {
		p.ending = append(p.ending, t)
	}
}

// report adds a transaction to the plan if it reaches into a lost range.
func (p *lossPlanner) report(t CutTransaction, marker int64) {
	if slices.ContainsFunc(p.Ranges, func(r Span) bool { return t.FirstOffset < r.To && r.From <= marker }) {
		p.Transactions = append(p.Transactions, t)
	}
}

// conclude gives each marker an offset. Commits go first, the most urgent one first: each had an offset, so all of them fit. A
// transaction of unknown outcome may have had none in the range. Its last batch, which counts as aborted anyway, then makes room.
func (p *lossPlanner) conclude(logEnd int64) {
	for producer, txns := range p.known {
		for _, t := range txns {
			p.report(CutTransaction{ProducerID: producer, FirstOffset: t.first, Open: t.marker == math.MaxInt64, Aborted: t.aborted}, t.marker)
		}
	}
	slices.SortFunc(p.ending, func(a, b *unlisted) int {
		return cmp.Or(cmp.Compare(a.before, b.before), cmp.Compare(a.first, b.first))
	})
	for _, commits := range []bool{true, false} {
		for _, t := range p.ending {
			if t.commit != commits {
				continue
			}
			k := t.gapMarker
			if !p.place(k, Span{t.last.To, t.before}) {
				k.commit, k.guessed = false, true
				p.taken[t.last.To-1], p.yielded = k, append(p.yielded, t.last)
			}
			p.Transactions = append(p.Transactions, CutTransaction{ProducerID: t.producer, FirstOffset: t.first, Unknown: k.guessed})
		}
	}
	// Consumers reach the end offset only by a batch (K3).
	p.place(gapMarker{producer: recordbatch.FillerProducerID, timestampMs: p.timestampMs}, Span{logEnd - 1, p.segEnd})
	for offset, k := range p.taken {
		k.offset = offset
		p.markers = append(p.markers, k)
	}
	p.yielded = clipSpans(p.yielded, Span{0, logEnd})
	p.Ranges = clipSpans(append(p.Ranges, p.yielded...), Span{0, logEnd})
	slices.SortFunc(p.markers, func(a, b gapMarker) int { return cmp.Compare(a.offset, b.offset) })
	slices.SortFunc(p.Transactions, func(a, b CutTransaction) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
}

// place gives a marker the first free lost offset within a span, and reports whether there is one.
func (p *lossPlanner) place(k gapMarker, within Span) bool {
	for _, r := range clipSpans(p.Ranges, within) {
		for at := r.From; at < r.To; at++ {
			if _, taken := p.taken[at]; !taken {
				p.taken[at] = k
				return true
			}
		}
	}
	return false
}
