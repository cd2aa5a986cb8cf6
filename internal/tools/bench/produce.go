package bench

import (
	"context"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// retryPause is the pause of a slot in the closed loop after a failure. It prevents a busy loop when the cluster is down.
const retryPause = 100 * time.Millisecond

// producerClient is a kgo client with its outstanding records. The fields below "promises" belong to the goroutine on which the client
// finishes records.
type producerClient struct {
	run     *run
	kafka   *kgo.Client
	pending sync.WaitGroup // running slots in the closed loop, else outstanding records and the pump
	free    *ring[*slot]   // open loop and async
	slots   uint64         // created so far

	// promises
	recorder   *recorder
	lastOffset []int64 // by partition; the next acknowledged offset must be higher
	errors     errorCounts
	acked      int64
	gaps       *gaps      // mode failover
	latest     latestKeys // compacted topics
}

// slot is a record that is reused for each send, so that sending allocates nothing.
type slot struct {
	client   *producerClient
	record   kgo.Record
	payload  []byte
	producer uint32
	seq      uint64
	intended int64
	sent     int64
	random   uint64
	key      int   // number of the record's key
	left     int64 // closed loop: number of records still to send; negative for no limit
	ledger   *ledger
	promise  func(*kgo.Record, error)
}

// ledger records what one producer has sent and what was acknowledged. The sending goroutine owns sent, the finishing one acked.
type ledger struct {
	sent  uint64 // written by the sender; read after the load has ended
	acked bitset
}

// bitset is a set of sequences that grows as needed.
type bitset []uint64

// set adds n. It returns false if n was in the set already.
func (b *bitset) set(n uint64) bool {
	w := n / 64
	for uint64(len(*b)) <= w {
		*b = append(*b, 0)
	}
	bit := uint64(1) << (n % 64)
	if (*b)[w]&bit != 0 {
		return false
	}
	(*b)[w] |= bit
	return true
}

func (b bitset) has(n uint64) bool { return n/64 < uint64(len(b)) && b[n/64]&(1<<(n%64)) != 0 }

// errorCounts contains the number of failures by cause.
type errorCounts map[string]int64

func (c *errorCounts) add(cause string) {
	if *c == nil {
		*c = errorCounts{}
	}
	if len(*c) >= 32 && (*c)[cause] == 0 {
		cause = "other"
	}
	(*c)[cause]++
}

// merge adds the counts of o.
func (c *errorCounts) merge(o errorCounts) {
	if *c == nil {
		*c = errorCounts{}
	}
	for cause, n := range o {
		(*c)[cause] += n
	}
}

// openProducers opens the clients that produce.
func (r *run) openProducers() error {
	opts, err := r.o.producerOptions()
	if err != nil {
		return err
	}
	for range r.o.Clients {
		c := &producerClient{run: r, recorder: newRecorder(&r.window, r.o.model() == modelOpen), lastOffset: make([]int64, r.partitions)}
		for i := range c.lastOffset {
			c.lastOffset[i] = -1
		}
		if r.compacted {
			c.latest = make(latestKeys, len(r.keys))
		}
		if c.kafka, err = r.meta.With(append([]kgo.Opt{kgo.DefaultProduceTopic(r.topic), kgo.WithHooks(r.contact)}, opts...)...); err != nil {
			return err
		}
		r.producers = append(r.producers, c)
		r.recorders = append(r.recorders, c.recorder)
	}
	return nil
}

// newSlot returns a record of a producer. Each slot has different filler, and another order of keys.
func (c *producerClient) newSlot(producer uint32, l *ledger) *slot {
	c.slots++
	s := &slot{client: c, payload: make([]byte, int(c.run.o.size)), producer: producer, ledger: l, left: -1,
		random: (uint64(producer)<<32+c.slots)*0x9E3779B97F4A7C15 + c.run.id | 1}
	fillPayload(s.payload, c.run.o.Payload, s.random)
	s.promise = s.finish
	return s
}

// startClosed starts the closed loop. Each client keeps its share of --concurrency records outstanding. The goroutine that finishes a
// record sends the next one of its slot.
func (r *run) startClosed() {
	next := uint32(0)
	quota := share(r.o.Messages, r.o.Concurrency)
	for i, c := range r.producers {
		n := r.o.Concurrency / len(r.producers)
		if i < r.o.Concurrency%len(r.producers) {
			n++
		}
		c.pending.Add(n)
		slots := make([]*slot, n)
		for j := range slots {
			l := &ledger{}
			r.ledgers = append(r.ledgers, l)
			slots[j] = c.newSlot(next, l)
			slots[j].left = quota(int(next))
			next++
		}
		go func() {
			for _, s := range slots {
				s.next()
			}
		}()
	}
}

// share returns a function that returns the i-th of n shares of a limit, or -1 if there is no limit.
func share(limit int64, n int) func(i int) int64 {
	return func(i int) int64 {
		if limit == 0 {
			return -1
		}
		part := limit / int64(n)
		if int64(i) < limit%int64(n) {
			part++
		}
		return part
	}
}

// next sends the slot's next record, or stops the slot if the run has ended.
func (s *slot) next() {
	now := s.client.run.clock.now()
	if s.left == 0 || now >= s.client.run.window.end.Load() {
		s.client.pending.Done()
		return
	}
	if s.left > 0 {
		s.left--
	}
	s.send(now, now)
}

// send writes the header of the record and produces it.
func (s *slot) send(intended, now int64) {
	run := s.client.run
	s.seq = s.ledger.sent
	s.ledger.sent++
	s.intended, s.sent = intended, now
	stamp(s.payload, run.id, s.producer, s.seq, intended)
	var key []byte
	if run.keys != nil {
		s.random ^= s.random << 13
		s.random ^= s.random >> 7
		s.random ^= s.random << 17
		s.key = int(s.random % uint64(len(run.keys)))
		key = run.keys[s.key]
	}
	s.record = kgo.Record{Key: key, Value: s.payload, Topic: run.topic, Timestamp: run.clock.base.Add(time.Duration(now)), Context: context.Background()}
	if s.client.gaps != nil {
		s.record.Partition = int32(s.seq % uint64(run.partitions)) // every partition in turn, also those without a leader
		if key != nil {
			s.record.Partition = int32(s.key % run.partitions)
		}
	}
	s.client.kafka.Produce(context.Background(), &s.record, s.promise)
}

// finish handles the outcome of a record.
func (s *slot) finish(rec *kgo.Record, err error) {
	c := s.client
	end := c.run.clock.now()
	cause := ""
	switch {
	case err != nil:
		cause = c.run.failed(err)
	case c.run.o.Acks == "0":
	case rec.Offset < 0:
		cause = "acknowledged without an offset"
	case int(rec.Partition) < len(c.lastOffset):
		if rec.Offset <= c.lastOffset[rec.Partition] {
			cause = "acknowledged offset lower than before"
		}
		c.lastOffset[rec.Partition] = max(c.lastOffset[rec.Partition], rec.Offset)
	}
	if cause == "" {
		s.ledger.acked.set(s.seq)
		c.acked++
		c.recorder.ok(s.intended, s.sent, end, int64(len(s.payload)))
		if c.latest != nil {
			c.latest.acked(s.key, keyRecord{rec.Offset + 1, s.producer, s.seq})
		}
		if c.gaps != nil {
			c.gaps.acked(rec.Partition, s.sent, end)
		}
	} else {
		c.errors.add(cause)
		c.recorder.fail()
		if c.gaps != nil {
			c.gaps.failed(cause, end)
		}
	}
	switch {
	case c.free != nil:
		c.free.put(s)
		c.pending.Done()
	case cause != "":
		time.AfterFunc(retryPause, s.next)
	default:
		s.next()
	}
}

// waitProducers waits until no record is outstanding.
func (r *run) waitProducers() {
	for _, c := range r.producers {
		c.pending.Wait()
	}
}

// closeProducers closes the clients and adds up their failures.
func (r *run) closeProducers() {
	for _, c := range r.producers {
		metaclient.CloseWithin(c.kafka.Close)
		r.errors.merge(c.errors)
		r.acked += c.acked
		c.errors, c.acked = nil, 0
	}
}

// makeKeys returns n keys, so that none is allocated on the measuring path.
func makeKeys(n int) [][]byte {
	keys := make([][]byte, n)
	for i := range keys {
		keys[i] = keyName(i)
	}
	return keys
}

func keyName(i int) []byte { return strconv.AppendInt([]byte("key-"), int64(i), 10) }

// stopFlag is a channel that stop closes. stop may be called repeatedly and concurrently.
type stopFlag struct {
	closed atomic.Bool
	ch     chan struct{}
}

func newStopFlag() *stopFlag { return &stopFlag{ch: make(chan struct{})} }

func (s *stopFlag) stop() {
	if s.closed.CompareAndSwap(false, true) {
		close(s.ch)
	}
}
