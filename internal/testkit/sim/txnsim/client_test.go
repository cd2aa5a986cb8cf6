package txnsim

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/coordinator/group"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/coordinator/txn"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// client is one instance of a producer with a transactional id. It follows one of the two protocols as the Java client does.
type client struct {
	w        *world
	id       string
	instance int
	v2       bool
	rng      *rand.Rand
	timeout  time.Duration // of its transactions

	conn      uint64
	producer  txn.Producer
	next      map[*part]int32 // sequence numbers
	added     map[txn.Partition]bool
	open      *transaction
	offsetsAt atomic.Pointer[node] // the process that has accepted its last offsets
	used      time.Time            // when the coordinator has last stored a change for it
}

const (
	requestTimeout = 2 * time.Second
	// patience is how long a client tries again before it gives up.
	patience = 20 * time.Second
)

// errExpired is the error of a batch whose delivery took too long. The client aborts the transaction, but the batch may still arrive.
var errExpired = errors.New("batch expired")

func (w *world) newClient(id string, v2 bool) *client {
	w.mu.Lock()
	defer w.mu.Unlock()
	instance := w.ledger.instances[id] + 1
	w.ledger.instances[id] = instance
	c := &client{w: w, id: id, instance: instance, v2: v2, conn: w.conns.Add(1), next: map[*part]int32{}, added: map[txn.Partition]bool{},
		rng: rand.New(rand.NewPCG(w.o.Seed, uint64(instance)<<32+uint64(binary.BigEndian.Uint16([]byte(id)))))}
	c.timeout = between(c.rng, 2*time.Second, 6*time.Second)
	return c
}

func (c *client) trace(format string, args ...any) {
	if c.w.o.Trace == nil {
		return
	}
	c.w.trace("%s#%d %s", c.id, c.instance, fmt.Sprintf(format, args...))
}

// answer is the answer to a request.
type answer[T any] struct {
	value T
	err   error
}

// ask sends a request to a node. It may be lost, or arrive after the client has given up and opened another connection.
func ask[T any](c *client, to int32, serve func(ctx context.Context, n *node, conn uint64) (T, error)) (T, error) {
	var none T
	w := c.w
	n := w.node(to)
	if n == nil {
		w.sleep(between(c.rng, 5*time.Millisecond, 20*time.Millisecond))
		return none, errLost
	}
	there, back := between(c.rng, 10*time.Microsecond, 2*time.Millisecond), between(c.rng, 10*time.Microsecond, 2*time.Millisecond)
	faults := !w.calm.Load()
	late, lost, mute := oneIn(c.rng, w.p.lateRequest), oneIn(c.rng, w.p.loseRequest), oneIn(c.rng, w.p.loseRequest)
	delay := between(c.rng, requestTimeout, 8*time.Second)
	if oneIn(c.rng, 2) {
		delay = requestTimeout + between(c.rng, 0, 100*time.Millisecond)
	}
	if faults && late {
		there = delay
	}
	answers := make(chan answer[T], 1)
	conn := c.conn
	if !faults || !lost {
		w.spawn(func() {
			if pause.For(n.ctx, there) != nil {
				return
			}
			if there > requestTimeout {
				w.count(&w.n.LateRequests)
			}
			v, err := serve(n.ctx, n, conn)
			if (!faults || !mute) && pause.For(n.ctx, back) == nil {
				answers <- answer[T]{v, err}
			}
		})
	}
	t := time.NewTimer(requestTimeout)
	defer t.Stop()
	select {
	case a := <-answers:
		return a.value, a.err
	case <-n.ctx.Done():
	case <-t.C:
	}
	w.mu.Lock()
	w.n.Lost++
	w.ledger.unsure[c.id] = true
	w.mu.Unlock()
	c.conn = w.conns.Add(1)
	w.sleep(between(c.rng, 0, time.Millisecond))
	return none, errLost
}

// again reports whether a client sends its request again after an error.
func again(err error) bool {
	for _, e := range []error{errLost, replica.ErrNotLeader, errNotCommitted, partition.ErrWALFull, partition.ErrDropped, partition.ErrStaleLeaderEpoch, statelog.ErrNotCoordinator,
		statelog.ErrLoading, statelog.ErrNotAvailable, txn.ErrConcurrent, txn.ErrStaleConnection, group.ErrStaleConnection, group.ErrStopped, context.Canceled, context.DeadlineExceeded} {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}

// insist sends a request to the leader of a partition until there is an answer, or patience ends.
func insist[T any](c *client, p *part, what string, serve func(ctx context.Context, n *node, conn uint64) (T, error)) (T, error) {
	return insistFor(patience, c, p, what, serve)
}

func insistFor[T any](patience time.Duration, c *client, p *part, what string, serve func(ctx context.Context, n *node, conn uint64) (T, error)) (T, error) {
	began := time.Now()
	for {
		c.w.mu.Lock()
		to := p.leader
		c.w.mu.Unlock()
		v, err := ask(c, to, serve)
		if err == nil || !again(err) || time.Since(began) > patience || c.w.ctx.Err() != nil {
			c.trace("%s: %v", what, err)
			return v, err
		}
		c.w.sleep(between(c.rng, 5*time.Millisecond, 50*time.Millisecond))
	}
}

func (w *world) part(t topic, n int32) *part {
	for _, p := range w.parts {
		if p.topic.id == t.id && p.n == n {
			return p
		}
	}
	return nil
}

func (c *client) states() *part { return c.w.part(states, 0) }

// init gets a producer id and epoch: new ones, or the next ones after a batch whose fate is unknown.
func (c *client) init(known bool) error {
	r := txn.InitRequest{ID: c.id, Timeout: c.timeout, ProducerID: -1, Epoch: -1}
	if known {
		r.ProducerID, r.Epoch = c.producer.ID, c.producer.Epoch
	}
	p, err := insist(c, c.states(), "init", func(ctx context.Context, n *node, _ uint64) (txn.Producer, error) { return n.txns.Init(ctx, r) })
	if err != nil {
		return err
	}
	c.trace("is producer %+v", p)
	c.producer, c.used = p, time.Now()
	clear(c.next)
	c.w.took(c)
	return nil
}

// add adds a partition to the transaction, with the first protocol.
func (c *client) add(p txn.Partition) error {
	if c.v2 || c.added[p] {
		return nil
	}
	r := txn.AddRequest{ID: c.id, Producer: c.producer, Partitions: []txn.Partition{p}}
	_, err := insist(c, c.states(), fmt.Sprint("add ", p), func(ctx context.Context, n *node, conn uint64) (int64, error) {
		r := r
		r.Connection = conn
		return n.txns.Add(ctx, r)
	})
	if err == nil {
		c.added[p], c.used = true, time.Now()
	}
	return err
}

// write writes some records to a partition, as part of the open transaction.
func (c *client) write(p *part, records ...*record) error {
	if err := c.add(txn.Partition{Topic: p.topic.name, Partition: p.n}); err != nil {
		return err
	}
	c.w.wrote(c, p, records)
	b := recordbatch.NewBuilder()
	b.SetProducer(c.producer.ID, c.producer.Epoch, c.next[p])
	b.SetTransactional()
	for _, r := range records {
		b.Append(time.Now().UnixMilli(), nil, binary.BigEndian.AppendUint64(nil, r.number))
	}
	batch, err := b.Build(recordbatch.None)
	if err != nil {
		return err
	}
	producer, began := c.producer, time.Now()
	delivery := patience
	if oneIn(c.rng, 3) {
		delivery = requestTimeout
	}
	_, err = insistFor(delivery, c, p, fmt.Sprintf("write %d to %v", records[0].number, p), func(ctx context.Context, n *node, _ uint64) (struct{}, error) {
		return struct{}{}, n.produce(ctx, c, p, producer, batch)
	})
	switch {
	case err != nil && again(err):
		return errExpired
	case err != nil:
		return err
	}
	c.w.accepted(c, "a batch", began)
	c.used = time.Now()
	c.added[txn.Partition{Topic: p.topic.name, Partition: p.n}] = true
	c.next[p] += int32(len(records))
	return nil
}

// produce serves a Produce request as internal/server/kafkaserver does, and returns when the batch is committed.
func (n *node) produce(ctx context.Context, c *client, p *part, producer txn.Producer, batch []byte) error {
	r := n.copies[p]
	epoch, _ := r.role()
	if n.image().ClientTopicByID(p.topic.id) == nil {
		return replica.ErrNotLeader // clients retry after UNKNOWN_TOPIC_OR_PARTITION too
	}
	committed := make(chan error, 1)
	done := func(err error) { committed <- err }
	send := func(started int64) error {
		_, err := r.appendBatch(append([]byte{}, batch...), epoch, partition.AppendOptions{Transaction: started}, done)
		return err
	}
	err := send(0)
	if errors.Is(err, partition.ErrUnverified) {
		var started int64
		started, err = n.client.BeginIn(ctx, c.id, producer, txn.Partition{Topic: p.topic.name, Partition: p.n}, p.topic.id, c.v2)
		if err != nil {
			return err
		}
		d := n.w.dice("verified" + p.String())
		if !n.w.calm.Load() && oneIn(d, n.w.p.slowVerify) && pause.For(ctx, between(d, 0, 4*time.Second)) != nil {
			return ctx.Err()
		}
		err = send(started)
	}
	if err != nil {
		return err
	}
	return <-committed // bounded by appendTimeout
}

// commitOffset stores the position in an input partition as part of the transaction.
func (c *client) commitOffset(r group.CommitRequest) error {
	if err := c.add(txn.Partition{Topic: offsets.name}); err != nil {
		return err
	}
	producer, began := c.producer, time.Now()
	results, err := insist(c, c.w.part(offsets, 0), fmt.Sprintf("commit offset %d of %d in generation %d", r.Offsets[0].Offset, r.Offsets[0].Partition, r.Generation),
		func(ctx context.Context, n *node, conn uint64) ([]error, error) {
			started, err := n.client.Begin(ctx, c.id, producer, txn.Partition{Topic: offsets.name}, c.v2)
			if err != nil {
				return nil, err
			}
			if last := c.offsetsAt.Load(); !c.v2 && conn != c.conn && last != nil && last != n {
				return nil, errLost // only that process can tell that this is late (T9)
			}
			results, err := n.groups.CommitInTransaction(ctx, group.Transaction{ProducerID: producer.ID, Epoch: producer.Epoch, Started: started, Connection: conn}, r)
			if err == nil {
				c.offsetsAt.Store(n)
			}
			return results, err
		})
	if err == nil {
		err = results[0]
	}
	if err == nil {
		c.w.accepted(c, "an offset", began)
		c.added[txn.Partition{Topic: offsets.name}] = true
		c.used = time.Now()
	}
	return err
}

// end commits or aborts the transaction.
func (c *client) end(commit bool) error {
	defer clear(c.added)
	if len(c.added) == 0 && !(c.v2 && c.open.wrote()) {
		c.w.ended(c, false)
		return nil
	}
	r := txn.EndRequest{ID: c.id, Producer: c.producer, Commit: commit, V2: c.v2}
	c.w.ending(c, commit)
	began := time.Now()
	epoch := c.w.epochOf(c.states())
	next, err := insist(c, c.states(), fmt.Sprint("end, commit ", commit), func(ctx context.Context, n *node, conn uint64) (txn.Producer, error) {
		r := r
		r.Connection = conn
		if now := c.w.epochOf(c.states()); !c.v2 && now != epoch && time.Since(began) > requestTimeout && conn != c.conn {
			return txn.Producer{}, errLost // only the coordinator of that time can tell that this is late (T9)
		}
		return n.txns.End(ctx, r)
	})
	if err != nil {
		return err
	}
	c.w.accepted(c, "the end of a transaction", began)
	c.w.ended(c, commit)
	if commit { // an abort changes nothing if the timeout came first
		c.used = time.Now()
	}
	if c.v2 {
		if next.Epoch == c.producer.Epoch && next.ID == c.producer.ID {
			c.w.fail("%s: the epoch %d stays after a transaction", c.id, next.Epoch)
		}
		c.producer = next
		clear(c.next)
	}
	return nil
}

func (w *world) epochOf(p *part) int32 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return p.epoch
}

// recover aborts after an error. It returns false if this instance cannot continue.
func (c *client) recover(err error) bool {
	if c.fatal(err) {
		return false
	}
	if err := c.end(false); err != nil {
		c.fatal(err)
		return false
	}
	if c.v2 {
		return true
	}
	if err = c.init(true); err != nil { // batches of the old epoch may still arrive
		c.fatal(err)
	}
	return err == nil
}

// fatal reports whether an error ends the instance. It checks that there is a reason for it.
func (c *client) fatal(err error) bool {
	w := c.w
	fenced := errors.Is(err, txn.ErrFenced) || errors.Is(err, partition.ErrInvalidProducerEpoch) || errors.Is(err, txn.ErrUnknownProducer)
	if !fenced && !errors.Is(err, txn.ErrState) && !errors.Is(err, partition.ErrOutOfOrderSequence) && !errors.Is(err, partition.ErrTransactionState) {
		return c.w.ctx.Err() != nil || again(err) // gave up
	}
	w.mu.Lock()
	unsure := w.ledger.unsure[c.id]
	w.n.Fenced++
	w.mu.Unlock()
	late := c.open != nil && time.Since(c.open.began) > c.timeout-time.Second || time.Since(c.used) > w.p.idExpiration-time.Second
	if !unsure && !late {
		w.fail("%s#%d gets %v without a reason", c.id, c.instance, err)
	}
	return true
}
