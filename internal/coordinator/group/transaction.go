package group

import (
	"context"
	"fmt"
	"sync"

	"github.com/chronik-io/chronik/internal/coordinator/group/offsets"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
)

// Transaction identifies a producer's transaction.
type Transaction struct {
	ProducerID int64
	Epoch      int16
	Started    int64  // at the transaction's coordinator, in Unix milliseconds; increases with each transaction of the producer
	Connection uint64 // on which the request has arrived; larger for newer ones
}

// CommitInTransaction stores offsets that take effect when the transaction is committed. It returns when they are below the high watermark, with one
// error (or nil) for each of r.Offsets. The caller has verified that the group's partition is part of the transaction (T14). It returns
// ErrStaleConnection for a request that must not be answered.
func (c *Coordinator) CommitInTransaction(ctx context.Context, t Transaction, r CommitRequest) ([]error, error) {
	if err := checkGroupID(r.Group, true); err != nil {
		return nil, err
	}
	if err := c.checkRestored(); err != nil {
		return nil, err
	}
	return change(ctx, c, r.Group, c.cfg.CommitTimeout, func(m *machine, rep *statelog.Reply[[]error]) {
		if !c.connections.advance(t.ProducerID, t.Connection) {
			rep.Answer(nil, ErrStaleConnection)
			return
		}
		m.commitInTransaction(&t, &r, rep)
	})
}

// recentProducers is the minimum number of producers whose connections are remembered.
const recentProducers = 50_000

// connections holds the newest connection on which each producer has sent offsets (T9).
type connections struct {
	mu            sync.Mutex
	recent, older map[int64]uint64 // by producer id; recent replaces older when it is full
}

// advance records a producer's connection. It returns false if the producer has used a newer one.
func (c *connections) advance(producer int64, connection uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if connection < max(c.recent[producer], c.older[producer]) {
		return false
	}
	if c.recent == nil || len(c.recent) >= recentProducers {
		c.recent, c.older = map[int64]uint64{}, c.recent
	}
	c.recent[producer] = connection
	return true
}

// EndTransaction appends the marker of a transaction to a partition of __consumer_offsets. The transaction's offsets take effect or are discarded,
// whatever state their groups are in (T17). It returns when the marker is committed. batch is the marker's control batch.
func (c *Coordinator) EndTransaction(ctx context.Context, partition int32, t Transaction, commit bool, batch []byte) error {
	_, _, err := statelog.Call(ctx, c.host, partition, c.cfg.CommitTimeout, func(m *machine, rep *statelog.Reply[struct{}]) {
		m.appendEnd(&t, commit, batch, rep)
	})
	return err
}

func (m *machine) commitInTransaction(t *Transaction, r *CommitRequest, rep *statelog.Reply[[]error]) {
	if m.groups[r.Group] == nil && !r.committer().Anonymous() { // T19
		rep.Answer(nil, ErrUnknownMember)
		return
	}
	b, err := m.prepareCommit(m.lookup(r.Group), r, true)
	if err != nil || len(b.Records) == 0 {
		rep.Answer(b.Results, err)
		return
	}
	in := &statelog.Transaction{ProducerID: t.ProducerID, Epoch: t.Epoch, Started: t.Started}
	if err := m.writeIn(in, b.Records, answerCommit(rep, b.Results)); err != nil {
		rep.Answer(nil, err)
		return
	}
	m.open.AddBatch(t.ProducerID, r.Group, &b)
}

// appendEnd appends a marker and applies it, unless the log has it already.
func (m *machine) appendEnd(t *Transaction, commit bool, batch []byte, rep *statelog.Reply[struct{}]) {
	repeated, err := m.journal.AppendMarker(t.Started, batch, func(err error) { rep.Answer(struct{}{}, unavailable(err)) })
	if err != nil {
		rep.Answer(struct{}{}, unavailable(fmt.Errorf("append marker: %w", err)))
		return
	}
	if !repeated {
		m.placeCommitted(m.endTransaction(t.ProducerID, commit))
	}
}

// endTransaction applies the pending offsets of a producer, or discards them. It returns those that it has applied.
func (m *machine) endTransaction(producer int64, commit bool) []offsets.Pending {
	ended := m.open.End(producer)
	if !commit {
		return nil
	}
	for i := range ended {
		m.create(ended[i].Group).offsets.Commit(&ended[i])
	}
	return ended
}

// placeCommitted moves the offsets of a transaction whose topics have been put in the trash since it began.
func (m *machine) placeCommitted(applied []offsets.Pending) {
	for _, p := range applied {
		if err := m.groups[p.Group].offsets.Place(p.Topic); err != nil {
			m.log.Warn("cannot move an offset to the current name of its topic", "group", p.Group, "topic", p.Topic, "error", err)
		}
	}
}
