package partition

import (
	"fmt"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// This file replays placeholders. If more than one bit of a batch is damaged, no checksum says whether its
// header is intact. A wrong header could end a log early, or make an aborted transaction visible. So the
// header must agree with what the replay knows from other records, or a later State must make it needless.

var errUnconfirmed = fmt.Errorf("a batch in the WAL is damaged, and no other record confirms its header: %w", ErrCorrupt)

// replayedPlaceholder is a placeholder that the replay has met. Later records may have removed it.
type replayedPlaceholder struct {
	l      *Log
	e      entry
	header recordbatch.Header

	appended bool // it is in an Append record, so its header has changed the log's producers
}

// watch remembers a batch of a Move or State if it is a placeholder.
func (r *replayer) watch(l *Log, b recordbatch.Batch, e entry) {
	if b.Placeholder() {
		r.placeholders = append(r.placeholders, replayedPlaceholder{l: l, e: e, header: b.Header})
	}
}

// addPlaceholder is add for a placeholder. Without a confirmed header, the log has a fault until its next
// State.
func (r *replayer) addPlaceholder(l *Log, h recordbatch.Header, e entry) {
	confirmed := !h.Unverified() || confirmsHeader(l, &h)
	r.placeholders = append(r.placeholders, replayedPlaceholder{l: l, e: e, header: h, appended: confirmed})
	if !confirmed {
		l.fault = errUnconfirmed
		h.ProducerID = recordbatch.NoProducerID
	}
	r.add(l, nil, &h, e)
}

// confirmsHeader reports whether an unverified header is that of the next batch that a log can expect.
func confirmsHeader(l *Log, h *recordbatch.Header) bool {
	if h.Control() || h.Count != h.LastOffsetDelta+1 {
		return false
	}
	if !h.HasProducer() {
		return h.ProducerID == recordbatch.NoProducerID && h.ProducerEpoch == recordbatch.NoProducerEpoch &&
			h.BaseSequence == recordbatch.NoSequence && !h.Transactional()
	}
	p := producerOf(l, h)
	if p == nil { // checkPlaceholders notices if the producer turns out to use transactions
		return h.ProducerEpoch == 0 && h.BaseSequence == 0 && !h.Transactional()
	}
	duplicate, err := l.producers.check(h)
	inSequence := duplicate == nil && err == nil && h.BaseSequence != recordbatch.NoSequence
	return inSequence && h.ProducerEpoch == p.epoch && h.Transactional() == (p.txn != nil)
}

// producerOf returns the producer that a header names, or nil if the log does not know it.
func producerOf(l *Log, h *recordbatch.Header) *producer {
	if l.producers == nil {
		return nil
	}
	return l.producers.m[h.ProducerID]
}

// checkPlaceholders returns an error if a log depends on a header that is not confirmed. It is called
// after the last record.
func (r *replayer) checkPlaceholders() error {
	for i := range r.placeholders {
		x := &r.placeholders[i]
		if !x.header.Unverified() || r.s.logs[x.l.id] != x.l {
			continue
		}
		p := producerOf(x.l, &x.header)
		flagLost := p != nil && p.txn != nil && !x.header.Transactional() && x.appended
		if x.l.fault != nil || flagLost {
			return fmt.Errorf("recover %s at offset %d: %w", x.l.id, x.e.base, errUnconfirmed)
		}
	}
	return nil
}
