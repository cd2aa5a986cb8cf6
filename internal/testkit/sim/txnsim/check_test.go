package txnsim

import (
	"fmt"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/txn"
)

// record is a record that a client has written to a topic.
type record struct {
	number      uint64
	input       int32 // the input partition that it was made from, or -1
	inputOffset int64
	txn         *transaction
	part        *part
	seen        int // by a read_committed consumer
}

// deletable reports whether the record may have been deleted before anybody has read it.
func (r *record) deletable() bool { return r.part.deletes }

// outcome is what a client knows of its transaction.
type outcome int8

const (
	isOpen    outcome = iota // the client has not asked for a commit: nothing may become visible
	isUnknown                // it has asked for a commit and got no answer: all or nothing
	isCommitted
	isAborted
)

// transaction is a transaction as its client sees it.
type transaction struct {
	client  string
	began   time.Time
	outcome outcome
	records []*record
}

func (t *transaction) wrote() bool { return len(t.records) > 0 }

// ledger is what clients know. Guarded by world.mu.
type ledger struct {
	records   []*record
	instances map[string]int       // the newest one by transactional id
	inits     map[string]time.Time // when the newest one got its producer
	holder    map[string]holder    // the instance that got it
	unsure    map[string]bool      // requests may arrive late, or an older instance is still working
	commits   map[string]int       // since the faults have ended
	txns      []*transaction
}

func (w *world) begin(c *client) {
	w.mu.Lock()
	defer w.mu.Unlock()
	c.open = &transaction{client: fmt.Sprintf("%s#%d", c.id, c.instance), began: time.Now()}
	w.ledger.txns = append(w.ledger.txns, c.open)
}

// newRecord returns a record, made from an input unless the partition is -1.
func (w *world) newRecord(input int32, offset int64) *record {
	w.mu.Lock()
	defer w.mu.Unlock()
	r := &record{number: uint64(len(w.ledger.records)), input: input, inputOffset: offset}
	w.ledger.records = append(w.ledger.records, r)
	return r
}

func (w *world) wrote(c *client, p *part, records []*record) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, r := range records {
		r.txn, r.part = c.open, p
		c.open.records = append(c.open.records, r)
	}
}

func (w *world) ending(c *client, commit bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if commit {
		c.open.outcome = isUnknown
	}
}

func (w *world) ended(c *client, commit bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	c.open.outcome = isAborted
	w.n.Aborted++
	if commit {
		c.open.outcome = isCommitted
		w.n.Aborted--
		w.n.Committed++
		if w.calm.Load() {
			w.ledger.commits[c.id]++
		}
	}
}

// holder is the instance that has a transactional id, and what it got from InitProducerId.
type holder struct {
	instance int
	producer txn.Producer
}

// took records that an instance has the transactional id. All others are fenced from then on.
func (w *world) took(c *client) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if h := w.ledger.holder[c.id].producer; h.ID == c.producer.ID && h.Epoch > c.producer.Epoch {
		return // the response to a later request has overtaken this one
	}
	w.ledger.inits[c.id], w.ledger.holder[c.id] = time.Now(), holder{c.instance, c.producer}
}

// accepted checks that a request that began at some time may succeed: no other instance had taken over before (T6).
func (w *world) accepted(c *client, what string, began time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.ledger.holder[c.id].instance != c.instance && began.After(w.ledger.inits[c.id]) {
		w.fail("%s#%d is fenced by #%d, but %s was accepted", c.id, c.instance, w.ledger.holder[c.id].instance, what)
	}
}

// checkAll checks that transactions are visible completely or not at all, and that each input is in the output once.
func (w *world) checkAll(positions []int64) {
	for _, t := range w.ledger.txns {
		if t.wrote() {
			numbers := []uint64{}
			for _, r := range t.records {
				numbers = append(numbers, r.number, uint64(r.seen))
			}
			w.trace("%s: outcome %d, records and how often seen %v", t.client, t.outcome, numbers)
		}
		visible, n := 0, 0
		for _, r := range t.records {
			if !r.deletable() || r.seen > 0 {
				n++
			}
			visible += r.seen
			if r.seen > 1 {
				w.fail("record %d of %s is in %v %d times", r.number, t.client, r.part, r.seen)
			}
		}
		switch {
		case t.outcome == isCommitted && visible != n:
			w.fail("%d of %d records of a committed transaction of %s are visible, from %d on", visible, n, t.client, t.records[0].number)
		case (t.outcome == isAborted || t.outcome == isOpen) && visible > 0:
			w.fail("%d of %d records of a transaction of %s that was not committed are visible, from %d on", visible, n, t.client, t.records[0].number)
		case t.outcome == isUnknown:
			w.n.Unknown++
			if visible != 0 && visible != n {
				w.fail("%d of %d records of a transaction of %s are visible, from %d on", visible, n, t.client, t.records[0].number)
			}
		}
	}
	made := make([]map[int64]int, len(positions))
	for i := range made {
		made[i] = map[int64]int{}
	}
	for _, r := range w.ledger.records {
		if r.input >= 0 && r.seen > 0 {
			made[r.input][r.inputOffset]++
		}
	}
	for i, n := range positions {
		w.n.Inputs += n
		for offset := range max(n, int64(len(made[i]))) {
			if made[i][offset] != 1 || offset >= n {
				w.fail("input %d of partition %d is in the output %d times, and the group has committed %d", offset, i, made[i][offset], n)
			}
		}
	}
}
