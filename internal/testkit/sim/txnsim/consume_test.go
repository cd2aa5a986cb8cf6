package txnsim

import (
	"cmp"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// consumer is a read_committed consumer of one partition.
type consumer struct {
	w        *world
	part     *part
	position int64
	seen     func(*record)
}

// consume reads a partition until the run ends.
func (w *world) consume(p *part) {
	c := &consumer{w: w, part: p, seen: func(r *record) {
		w.mu.Lock()
		r.seen++
		w.mu.Unlock()
	}}
	for {
		r := w.dice("consume" + p.String())
		if !w.sleep(between(r, time.Millisecond, 300*time.Millisecond)) {
			return
		}
		for c.poll(1+r.IntN(400)) && w.calm.Load() { // at the end it catches up
		}
	}
}

// poll reads from the current leader once, as a fetch of internal/server/kafkaserver does. It returns false at the last stable offset.
func (c *consumer) poll(maxBytes int) bool {
	w, p := c.w, c.part
	w.mu.Lock()
	r, _ := p.current()
	if r == nil || r.log.HighWatermark() < r.began { // a new leader does not know yet what is committed (T10)
		w.mu.Unlock()
		return false
	}
	s := r.log.Snapshot()
	defer s.Release()
	stable := r.log.StableOffset()
	if stable < p.stable {
		w.fail("%v: the last stable offset goes back from %d to %d", p, p.stable, stable)
	}
	start := r.log.Start()
	if stable < start {
		w.fail("%v: the last stable offset is %d, below the log start %d", p, stable, start)
	}
	if stable > start || !p.deletes { // the next leader may not know yet that records of an open transaction are deleted
		p.stable = max(p.stable, stable)
	}
	c.position = max(c.position, start)
	w.mu.Unlock()
	if c.position >= stable {
		return false
	}
	b, err := s.Read(nil, c.position, stable, maxBytes, true)
	if err == nil && len(b) > 0 {
		err = c.take(&s, b)
	}
	if err != nil && !errors.Is(err, partition.ErrDropped) && !errors.Is(err, partition.ErrOutOfRange) { // records were deleted meanwhile
		w.fail("%v: read at %d: %v", p, c.position, err)
	}
	return err == nil && len(b) > 0
}

// take passes on the records of batches that do not belong to aborted transactions, as the clients do it.
func (c *consumer) take(s *partition.Snapshot, b []byte) error {
	var all []recordbatch.Batch
	for x, err := range recordbatch.Batches(b) {
		if err != nil {
			return err
		}
		all = append(all, x)
	}
	aborted, err := s.Aborted(c.position, all[len(all)-1].LastOffset()+1)
	if err != nil {
		return err
	}
	slices.SortFunc(aborted, func(a, b partition.AbortedTransaction) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
	skip := map[int64]bool{}
	for _, x := range all {
		for len(aborted) > 0 && aborted[0].FirstOffset <= x.LastOffset() {
			skip[aborted[0].ProducerID] = true
			aborted = aborted[1:]
		}
		switch {
		case x.Control():
			if m, err := recordbatch.ParseMarker(x.Bytes); err != nil {
				return err
			} else if !m.Commit {
				delete(skip, x.ProducerID)
			}
		case skip[x.ProducerID]:
			c.w.count(&c.w.n.SkippedAborted)
		default:
			for r, err := range recordbatch.Records(x.Bytes, 0) {
				if err != nil {
					return err
				}
				if r.Offset >= c.position {
					c.seen(c.w.ledger.records[binary.BigEndian.Uint64(r.Value)])
				}
			}
		}
		c.position = x.LastOffset() + 1
	}
	return nil
}
