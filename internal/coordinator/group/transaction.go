package group

import (
	"context"
	"fmt"
	"strings"
	"sync"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// Transaction identifies a producer's transaction.
type Transaction struct {
	ProducerID int64
	Epoch      int16
	Started    int64  // at the transaction's coordinator, in Unix milliseconds; increases with each transaction of the producer
	Connection uint64 // on which the request has arrived; larger for newer ones
}

// offsetRef names an offset of a group.
type offsetRef struct {
	group, topic string
	partition    int32
}

// pendingOffset is an offset that takes effect when its transaction commits (T17).
type pendingOffset struct {
	offsetRef
	offset offset
}

// transactions holds the offsets of open transactions.
type transactions struct {
	pending  map[int64][]pendingOffset // by producer id, in the order of the log
	unstable map[offsetRef]int         // how many of them there are for an offset
}

// CommitInTransaction stores offsets that take effect when the transaction is committed. It returns when they are below the high watermark, with one
// error (or nil) for each of r.Offsets. The caller has verified that the group's partition is part of the transaction (T14). It returns
// ErrStaleConnection for a request that must not be answered.
func (c *Coordinator) CommitInTransaction(ctx context.Context, t Transaction, r CommitRequest) ([]error, error) {
	if err := checkGroupID(r.Group, true); err != nil {
		return nil, err
	}
	return change(ctx, c, r.Group, c.cfg.CommitTimeout, func(m *machine, rep *reply[[]error]) {
		if !c.connections.advance(t.ProducerID, t.Connection) {
			rep.answer(nil, ErrStaleConnection)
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
	_, _, err := callPartition(ctx, c, partition, c.cfg.CommitTimeout, func(m *machine, rep *reply[struct{}]) {
		m.appendEnd(&t, commit, batch, rep)
	})
	return err
}

func (m *machine) commitInTransaction(t *Transaction, r *CommitRequest, rep *reply[[]error]) {
	g := m.groups[r.Group]
	gone, err := m.settleCommit(g, r.Offsets)
	if err != nil {
		rep.answer(nil, unavailable(err))
		return
	}
	if err := g.checkInTransaction(r); err != nil {
		rep.answer(nil, err)
		return
	}
	results, offsets, records := m.commitRecords(g, r, gone)
	err = m.writeAll(t, records, func(err error) {
		if err != nil {
			rep.answer(nil, unavailable(err))
			return
		}
		rep.answer(results, nil)
	})
	switch {
	case err != nil:
		rep.answer(nil, unavailable(err))
		return
	case len(records) == 0:
		rep.answer(results, nil)
		return
	}
	for i, o := range r.Offsets {
		if results[i] == nil {
			m.addPending(t.ProducerID, pendingOffset{offsetRef{strings.Clone(r.Group), strings.Clone(o.Topic), o.Partition}, offsets[i]})
		}
	}
}

// checkInTransaction returns an error unless the caller may commit in a transaction (T19). Clients before KIP-447 send no member id. The
// group is nil if it does not exist.
func (g *group) checkInTransaction(r *CommitRequest) error {
	named := r.Generation >= 0 || r.MemberID != "" || r.InstanceID != ""
	switch {
	case !named || g != nil && r.Generation < 0 && g.state == Empty:
		return nil
	case g == nil:
		return ErrUnknownMember
	}
	if err := g.check(r.MemberID, r.InstanceID); err != nil {
		return err
	}
	if r.Generation != g.generation {
		return ErrIllegalGeneration
	}
	return nil
}

// appendEnd appends a marker and applies it, unless the log has it already.
func (m *machine) appendEnd(t *Transaction, commit bool, batch []byte, rep *reply[struct{}]) {
	number := m.appended + 1
	repeated, err := m.appendTransactional(t, batch, func(err error) {
		if m.dropped != nil {
			err = m.dropped
		}
		m.completed(number, err)
		if err != nil {
			err = unavailable(err)
		}
		rep.answer(struct{}{}, err)
	})
	if err != nil {
		rep.answer(struct{}{}, unavailable(fmt.Errorf("append marker: %w", err)))
		return
	}
	m.appended = number
	if repeated {
		return
	}
	for _, o := range m.endTransaction(t.ProducerID, commit) {
		if err := m.place(m.groups[o.group], o.topic, nil); err != nil { // the topic may have been put in the trash since
			m.log.Warn("cannot move an offset to the current name of its topic", "group", o.group, "topic", o.topic, "error", err)
		}
	}
}

func (m *machine) addPending(producer int64, p pendingOffset) {
	if m.open == nil {
		m.open = &transactions{pending: map[int64][]pendingOffset{}, unstable: map[offsetRef]int{}}
	}
	m.open.pending[producer] = append(m.open.pending[producer], p)
	m.open.unstable[p.offsetRef]++
	m.usage.bytes.Add(pendingBytes(&p))
}

// endTransaction applies the pending offsets of a producer, or discards them. It returns those that it has applied.
func (m *machine) endTransaction(producer int64, commit bool) (applied []offsetRef) {
	if m.open == nil {
		return nil
	}
	for _, p := range m.open.pending[producer] {
		if m.open.unstable[p.offsetRef]--; m.open.unstable[p.offsetRef] == 0 {
			delete(m.open.unstable, p.offsetRef)
		}
		m.usage.bytes.Add(-pendingBytes(&p))
		if !commit {
			continue
		}
		g := m.groups[p.group]
		if g == nil {
			g = m.create(p.group)
		}
		if there, ok := g.offsets[p.topic][p.partition]; ok && !there.topic.IsZero() && !p.offset.topic.IsZero() && there.topic != p.offset.topic {
			p.topic = metadata.TrashName(p.offset.topic) // another topic got the name while the transaction was open (B8)
		}
		m.setOffset(g, g.topicName(p.topic), p.partition, p.offset)
		applied = append(applied, p.offsetRef)
	}
	delete(m.open.pending, producer)
	return applied
}

// dropTransactions discards all pending offsets, because this state is no longer served.
func (m *machine) dropTransactions() {
	if m.open != nil {
		for producer := range m.open.pending {
			m.endTransaction(producer, false)
		}
	}
}

func pendingBytes(p *pendingOffset) int64 {
	return offsetBytes(p.group, p.topic, &p.offset) + offsetOverhead
}

// isUnstable reports whether a transaction is open that may change an offset (T18).
func (m *machine) isUnstable(group, topic string, partition int32) bool {
	return m.open != nil && m.open.unstable[offsetRef{group, topic, partition}] > 0
}

// batch applies a batch that is being loaded.
func (l *loader) batch(b *recordbatch.Batch, from int64) error {
	switch {
	case b.Control():
		marker, err := recordbatch.ParseMarker(b.Bytes)
		if err != nil {
			return fmt.Errorf("%w: %w", statelog.ErrCorruptRecord, err)
		}
		l.m.endTransaction(b.ProducerID, marker.Commit)
		return nil
	case b.Transactional():
		return statelog.EachRecord(b, from, func(key, value []byte) error {
			s, err := decodeRecord(key, value)
			if err == nil && s.kind == storedOffset && s.offset != nil {
				l.m.addPending(b.ProducerID, pendingOffset{offsetRef{s.groupID, s.topic, s.partition}, *s.offset})
			}
			return err
		})
	}
	return statelog.EachRecord(b, from, l.add)
}
