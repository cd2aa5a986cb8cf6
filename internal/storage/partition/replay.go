package partition

import (
	"container/heap"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/wal"
	"github.com/chronik-io/chronik/internal/uuid"
)

// replayer rebuilds the logs from the WAL, record by record. The oldest slot may begin in the middle of a log's
// history. Until its first Reset or State, a log has the fault errNoAnchor, and its content is provisional.
type replayer struct {
	s       *Store
	nowMs   int64
	onDisk  map[uuid.UUID]bool // topics with a directory
	dropped map[ID]struct{}    // of these; their directories may still exist

	placeholders []replayedPlaceholder
}

var errNoAnchor = fmt.Errorf("the WAL has no Reset or State record for the partition: %w", ErrCorrupt)

func newReplayer(s *Store) (*replayer, error) {
	onDisk, err := s.topicsOnDisk()
	return &replayer{s: s, nowMs: s.opts.Now().UnixMilli(), onDisk: onDisk, dropped: map[ID]struct{}{}}, err
}

func (r *replayer) record(rec wal.Record) error {
	p, rest, err := parsePrefix(rec.Payload)
	if err != nil {
		return err
	}
	r.s.evictProducers()
	if rec.Kind == kindDrop {
		r.drop(p.id)
		return nil
	}
	l := r.s.logs[p.id]
	if l == nil {
		l = newLog(r.s, p.id, 0, r.s.internConfig(r.s.opts.DefaultConfig))
		l.fault = errNoAnchor
		l.oldest = rec.Ref.Seq
		r.s.logs[p.id] = l
	}
	switch rec.Kind {
	case kindAppend:
		return r.append(l, p, rest, rec.Ref)
	case kindPlaced:
		return r.placed(l, p, rest, rec.Ref.Seq)
	case kindMovePlaced:
		return r.movePlaced(l, p, rest, rec.Ref.Seq)
	case kindTruncate:
		r.truncate(l, p.offset, rest)
	case kindLogStart:
		if l.fault != nil { // the segment end is unknown, so nothing may be removed
			break
		}
		l.moveStart(p.offset)
		l.SetHighWatermark(p.offset)
	case kindMove:
		return r.move(l, p, rest, rec.Ref)
	case kindVerbatim:
		l.verbatim.Store(max(l.verbatim.Load(), p.offset))
	case kindProducers:
		return l.replaceProducers(rest, p.offset)
	case kindReset:
		return r.reset(l, p, rest, rec.Ref.Seq)
	case kindState:
		return r.state(l, p, rest, rec.Ref)
	default:
		return fmt.Errorf("replay record of kind %d: %w", rec.Kind, ErrCorrupt)
	}
	return nil
}

func (r *replayer) truncate(l *Log, to int64, flags []byte) {
	if l.fault == nil && (to < l.segEnd.Load() || to >= l.end.Load()) {
		return
	}
	l.cut(to)
	if len(flags) > 0 && flags[0]&flagUnclean != 0 {
		l.hw.Store(min(l.hw.Load(), to))
	}
}

func (r *replayer) drop(id ID) {
	if r.onDisk[id.Topic] {
		r.dropped[id] = struct{}{}
	}
	if l := r.s.logs[id]; l != nil {
		l.dropViewBack(0)
		l.setProducers(nil)
		delete(r.s.logs, id)
	}
}

func (r *replayer) append(l *Log, p prefix, batch []byte, ref wal.Ref) error {
	h, err := recordbatch.ParseHeader(batch)
	if err != nil || h.Size() != len(batch) || h.BaseOffset != p.offset {
		return fmt.Errorf("replay append to %s at %d: %w", p.id, p.offset, ErrCorrupt)
	}
	e := viewEntry(&h, p.epoch, ref)
	if b := (recordbatch.Batch{Header: h, Bytes: batch}); b.Placeholder() {
		r.addPlaceholder(l, h, e)
	} else {
		r.add(l, batch, &h, e)
	}
	return nil
}

// add appends a batch to the log. Only a control batch needs its bytes.
func (r *replayer) add(l *Log, batch []byte, h *recordbatch.Header, e entry) {
	if l.fault == nil && h.BaseOffset != l.end.Load() {
		l.fault = fmt.Errorf("append at %d, log ended at %d: %w", h.BaseOffset, l.end.Load(), ErrCorrupt)
	}
	l.pushView(e)
	l.end.Store(h.LastOffset() + 1)
	l.startEpoch(e.epoch, h.BaseOffset)
	if h.HasProducer() {
		l.addProducer(batch, h, r.nowMs)
		l.unsavedAges = true
	}
}

func (r *replayer) move(l *Log, p prefix, batch []byte, ref wal.Ref) error {
	h, err := recordbatch.ParseHeader(batch)
	if err != nil || h.Size() != len(batch) || h.BaseOffset != p.offset {
		return fmt.Errorf("replay move in %s at %d: %w", p.id, p.offset, ErrCorrupt)
	}
	e := viewEntry(&h, p.epoch, ref)
	r.watch(l, recordbatch.Batch{Header: h, Bytes: batch}, e)
	r.replace(l, e)
	return nil
}

// replace makes the view refer to another record for a batch that it already contains. If the log is provisional, the
// original may have been in a recycled slot. The batch is then inserted in offset order.
func (r *replayer) replace(l *Log, e entry) {
	i := l.find(e.base)
	l.movedEnd = max(l.movedEnd, e.last()+1)
	if i < len(l.view) && l.view[i].base == e.base && l.view[i].last() == e.last() {
		some := l.view[i : i+1]
		l.forgetSizes(some)
		some[0] = e
		l.countSizes(some)
		return
	}
	if l.fault == nil {
		l.fault = fmt.Errorf("moved batch %d is missing: %w", e.base, ErrCorrupt)
		return
	}
	l.view = slices.Insert(l.view, i, e)
	l.countSizes(l.view[i : i+1])
	l.end.Store(max(l.end.Load(), e.last()+1))
}

func (r *replayer) reset(l *Log, p prefix, rest []byte, seq uint64) error {
	if len(rest) != 4 {
		return fmt.Errorf("replay reset of %s: %w", p.id, ErrCorrupt)
	}
	l.residency = int32(rest[0])<<24 | int32(rest[1])<<16 | int32(rest[2])<<8 | int32(rest[3])
	l.dropViewBack(0)
	l.countFrom, l.movedEnd = p.offset, 0
	l.forgetClean()
	l.setProducers(nil)
	l.epochs, l.leaderEpoch, l.active, l.fault, l.oldest = nil, -1, activeMark{base: -1}, nil, seq
	for _, v := range []interface{ Store(int64) }{&l.start, &l.end, &l.segEnd, &l.hw} {
		v.Store(p.offset)
	}
	return nil
}

// state replaces the log with the content of the record. Of the earlier batches, only those that the State refers to
// are kept.
func (r *replayer) state(l *Log, p prefix, rest []byte, ref wal.Ref) error {
	st, _, err := decodeState(p, rest)
	if err != nil {
		return err
	}
	producers, err := decodeProducers(st.producers)
	if err == nil {
		producers, err = producers.decodeSections(st.sections)
	}
	if err != nil {
		return fmt.Errorf("replay state of %s: %w", p.id, err)
	}
	if err := l.applySections(st.sections); err != nil {
		return err
	}
	i := len(l.view)
	for i > 0 && l.view[i-1].base >= st.keepFrom {
		i--
	}
	kept := append([]entry(nil), l.view[i:]...)
	l.dropViewBack(0)
	l.fault = nil
	next, oldest := st.segEnd, ref.Seq
	for b, err := range recordbatch.Batches(st.carried) {
		if err != nil {
			return fmt.Errorf("replay carried batch of %s: %w: %w", p.id, ErrCorrupt, err)
		}
		e := viewEntry(&b.Header, b.LeaderEpoch, ref)
		e.delta |= inState
		r.watch(l, b, e)
		next = r.keep(l, next, e)
	}
	for _, e := range kept {
		next = r.keep(l, next, e)
		oldest = min(oldest, e.seq)
	}
	if next != st.end && l.fault == nil {
		l.fault = fmt.Errorf("state has log end %d, batches end at %d: %w", st.end, next, ErrCorrupt)
	}
	l.residency, l.leaderEpoch, l.epochs, l.active = st.residency, st.leaderEpoch, st.epochs, st.active
	l.setProducers(producers)
	l.noteTransactional()
	l.unsavedAges = false
	l.carriedBytes = int64(len(st.carried))
	l.oldest = oldest
	l.start.Store(st.start)
	l.end.Store(st.end)
	l.segEnd.Store(st.segEnd)
	l.hw.Store(max(st.hw, st.segEnd, st.start))
	return nil
}

// keep adds an entry that must begin at offset next, and returns its end.
func (r *replayer) keep(l *Log, next int64, e entry) int64 {
	if e.base != next && l.fault == nil {
		l.fault = fmt.Errorf("state has a batch at %d, expected %d: %w", e.base, next, ErrCorrupt)
	}
	l.pushView(e)
	return e.last() + 1
}

// finish prepares the logs for use and completes drops that a crash interrupted.
func (r *replayer) finish() error {
	if err := r.checkPlaceholders(); err != nil {
		return err
	}
	s := r.s
	var gone []ID
	for id := range r.dropped {
		if s.logs[id] == nil {
			gone = append(gone, id)
		}
	}
	if err := s.removeDirs(gone); isDamage(err) {
		s.logger.Warn("cannot remove the directory of a deleted partition", "error", err)
	} else if err != nil {
		return err
	}
	for _, p := range r.placeholders { // so the damage is known before anything is served
		notePlaceholder(p.l, &p.e)
	}
	for _, l := range s.logs {
		l.hw.Store(max(l.hw.Load(), l.segEnd.Load(), l.start.Load()))
		l.savedHW.Store(l.hw.Load())
		l.recoveredEnd = l.end.Load()
		l.durable.Store(l.end.Load())
		l.untimedMs, l.untimedFrom = r.nowMs, r.nowMs
		heap.Push(&s.byNeed, l)
		if l.fault != nil {
			l.fault = fmt.Errorf("recover %s: %w", l.id, l.fault)
			s.logger.Error("cannot serve partition", "partition", l.id.String(), "error", l.fault)
			continue
		}
		if l.viewBytes >= readyBytes {
			l.ready = true
			s.ready = append(s.ready, l)
		}
	}
	return nil
}
