package kafkaserver

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/coordinator/txn"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/security/quota"
	"github.com/chronik-io/chronik/internal/server/wire"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/uuid"
)

func init() {
	// As in Kafka, versions 0 to 2 are advertised but not served: old librdkafka versions disable compression without them (KAFKA-18659).
	add(&api{key: kmsg.Produce, min: 0, serveMin: 3, max: 13, raw: (*Server).produce})
}

const (
	produceTopicIDs = 13 // first version that identifies topics by ID
	produceFlexible = 9
	produceZstd     = 7 // first version that allows zstd

	produceAbortable = 11 // first version whose clients know TRANSACTION_ABORTABLE
	produceBegins    = 12 // first version that adds the partition to the transaction itself (KIP-890)

	// leadershipWait is how long a produce request waits in case the producer has learned of a leader change before this node. If this node
	// lost the leadership less than ledRecently ago, the producer's metadata is the stale one.
	leadershipWait = 100 * time.Millisecond
	ledRecently    = time.Second
	becomesLeader  = time.Millisecond // between checks whether a designated leader has taken over
)

// produceCall is one Produce request from parsing to its response. It is pooled. Replicas refer to its waiters until it completes.
type produceCall struct {
	s       *Server
	conn    *conn
	slot    uint64
	version int16
	corrID  int32
	acks    int16
	txnID   string // the transactional ID; "" for none
	timeout int32
	// throttleMs is how long the client has to wait because of a quota.
	throttleMs int32
	began      time.Time
	nowMs      int64 // in Unix milliseconds: began, or when the last wait for admission ended
	deadlineMs int64 // when its timeout ends, in Unix milliseconds

	topics             []produceTopic
	parts              []producePart
	leadershipDeadline time.Time    // deadline for awaitLeadership; zero: no partition has waited yet
	askedController    bool         // see ledElsewhere
	caughtUp           bool         // this node has the metadata that the controller had then
	pending            atomic.Int32 // partitions without an outcome, plus one while batches are being appended

	following    int           // bytes of the batches after the one that is being appended
	roomDeadline time.Time     // deadline for awaitRoom; zero: no partition has waited yet
	waitBegan    time.Time     // of the current wait for room or for a turn
	waited       time.Duration // all such waits together
	lostTurn     bool          // a batch with a sequence number has not had its turn, so the next one must not be appended
}

// produceTopic is one topic of a request; its partitions are parts[from:to].
type produceTopic struct {
	name     []byte // aliases the frame; valid only while appending
	id       uuid.UUID
	topic    *metadata.Topic // nil: unknown
	label    string          // name for the response
	from, to int
}

// producePart is one partition of a request and its outcome.
type producePart struct {
	waiter  replica.Waiter
	records []byte // aliases the frame; valid only while appending
	replica *replica.Replica
	err     error
	index   int32

	code                       int16
	baseOffset, timeMs, startO int64
}

var produceCalls = sync.Pool{New: func() any { return new(produceCall) }}

// produce parses a request, appends its batches, and returns. The response is sent when the last batch is committed.
func (s *Server) produce(r *request, body []byte) error {
	p := produceCalls.Get().(*produceCall)
	p.s, p.conn, p.slot, p.version, p.corrID = s, r.conn, r.slot, r.version, r.corrID
	if !p.parse(body) {
		p.recycle()
		return wire.ErrBody
	}
	p.began = time.Now()
	p.nowMs = s.deps.Clock.StampMs(p.began)
	p.deadlineMs = p.nowMs + int64(max(p.timeout, 0))
	p.pending.Store(1)
	x := r.access(s.guard)
	if err := p.refuseAll(x); err != nil {
		for i := range p.topics {
			p.topics[i].label = string(p.topics[i].name)
		}
		for i := range p.parts {
			p.parts[i].fail(err, -1)
		}
		p.mergeRepeated()
	} else {
		p.resolve()
		if x != nil {
			p.authorize(x)
		}
		p.appendAll()
	}
	p.meter()
	p.throttleMs = 0
	if q := r.quotas(s); q != nil {
		p.throttleMs = r.conn.throttle(max(q.Use(quota.Produce, float64(len(body)), p.began), useTime(q, p.began.Add(p.waited))))
	}
	if p.acks == 0 {
		return p.finishSilently()
	}
	var err error
	if p.lostTurn {
		// A partition that does not know the producer would accept its next batch, and then never this one. On a
		// new connection, the client sends both again in order.
		err = errNoTurn
	}
	p.settle(false)
	return err
}

// meter counts the records for the client, also those that were refused.
func (p *produceCall) meter() {
	for i := range p.topics {
		t, name, n := &p.topics[i], "", 0
		for k := t.from; k < t.to; k++ {
			n += len(p.parts[k].records)
		}
		if t.topic != nil {
			name = t.topic.Name
		}
		p.conn.meter.Records(name, n, 0)
	}
}

// parse reads the request. It returns false if the body is malformed, which wire.WalkRequest has already ruled out.
func (p *produceCall) parse(body []byte) bool {
	r := wire.NewBodyReader(body, p.version >= produceFlexible)
	p.txnID = string(r.String())
	p.acks = r.Int16()
	p.timeout = r.Int32()
	for range r.Count() {
		t := produceTopic{from: len(p.parts)}
		if p.version >= produceTopicIDs {
			copy(t.id[:], r.Take(len(t.id)))
		} else {
			t.name = r.String()
		}
		for range r.Count() {
			p.parts = append(p.parts, producePart{index: r.Int32(), records: r.Bytes(), baseOffset: -1, timeMs: -1, startO: -1})
			r.Tags()
			if r.Bad() {
				return false
			}
		}
		r.Tags()
		t.to = len(p.parts)
		p.topics = append(p.topics, t)
	}
	r.Tags()
	return !r.Bad()
}

// refuseAll returns the error that applies to all partitions of the request, or nil.
func (p *produceCall) refuseAll(x *access) error {
	if p.txnID != "" && x == nil {
		return nil
	}
	for i := range p.parts {
		// A transactional batch is valid only in a request with a transactional ID.
		if h, err := recordbatch.ParseHeader(p.parts[i].records); err == nil && h.Transactional() {
			if p.txnID == "" {
				return kerr.TransactionalIDAuthorizationFailed
			}
			return x.refuse(metadata.OpWrite, metadata.ACLTransactionalID, p.txnID)
		}
	}
	return nil
}

// resolve finds the replica of each partition, and sets an error on partitions without one.
func (p *produceCall) resolve() {
	im := p.s.image()
	for i := range p.topics {
		t := &p.topics[i]
		unknown := error(kerr.UnknownTopicOrPartition)
		if p.version >= produceTopicIDs {
			t.topic = im.ClientTopicByID(t.id)
			unknown = kerr.UnknownTopicID
		} else {
			t.topic = p.conn.topics.byName(im, t.name)
		}
		if t.topic == nil {
			t.label = string(t.name)
			if string(t.name) == metadata.MetadataTopic || t.id == metadata.MetadataTopicID {
				unknown = kerr.InvalidTopicException
			}
		} else {
			t.label, t.id = t.topic.Name, t.topic.ID
		}
		for k := t.from; k < t.to; k++ {
			part := &p.parts[k]
			switch {
			case t.topic == nil:
				part.fail(unknown, -1)
				continue
			case t.topic.Partition(part.index) == nil:
				part.fail(kerr.UnknownTopicOrPartition, -1)
				continue
			case p.acks != 0 && p.acks != 1 && p.acks != -1:
				part.fail(kerr.InvalidRequiredAcks, -1)
				continue
			case reservedTopic(t.topic):
				part.fail(kerr.InvalidTopicException, -1)
				continue
			}
			if part.replica = p.s.deps.Replicas.Get(t.topic.ID, part.index); part.replica == nil {
				part.fail(replica.ErrNotLeader, -1)
			}
		}
	}
	p.mergeRepeated()
}

// reservedTopic reports whether clients must not write to a topic.
func reservedTopic(t *metadata.Topic) bool { return t.Internal || reservedName(t.Name) }

// reservedName reports whether a topic name is reserved for the cluster, even if no such topic exists. Other names that begin with two
// underscores are available to users: Debezium and others write to such topics.
func reservedName(name string) bool {
	if !strings.HasPrefix(name, "__") {
		return false
	}
	switch name {
	case metadata.OffsetsTopic, "__transaction_state", "__share_group_state", "__cluster_metadata":
		return true
	}
	return strings.HasPrefix(name, "__chronik")
}

// appendAll appends the batches that have not been refused.
func (p *produceCall) appendAll() {
	p.following = 0
	for i := range p.parts {
		p.following += len(p.parts[i].records)
	}
	for t := range p.topics {
		for i := p.topics[t].from; i < p.topics[t].to; i++ {
			p.following -= len(p.parts[i].records)
			if p.parts[i].err == nil {
				p.append(&p.topics[t], &p.parts[i], i)
			}
		}
	}
}

// append validates one batch, appends it, and registers a waiter for its commit.
func (p *produceCall) append(t *produceTopic, part *producePart, i int) {
	r := part.replica
	p.awaitLeadership(r)
	if err := r.CheckLeader(-1); err != nil {
		part.fail(err, -1)
		return
	}
	if err := checkWritable(t.topic, r); err != nil {
		part.fail(err, -1)
		return
	}
	config := r.Log().Config()
	info, err := p.s.validator.validate(p.conn.ctx, part.records, config.Limits(p.nowMs))
	if err == nil && info.Codec() == recordbatch.Zstd && p.version < produceZstd {
		err = kerr.UnsupportedCompressionType
	}
	if err == nil && info.Transactional() && config.ResumedMs != t.topic.RestoredMs {
		err = replica.ErrNotLeader // the log has yet to learn that the topic was restored (T22); the client tries again
	}
	if err != nil {
		part.fail(err, logStartFor(err, r))
		return
	}
	batch := part.records[:info.Size()]
	if p.acks == -1 { // check before waiting for room, which may not become free while too few replicas are in sync
		if err := r.CheckEnough(); err != nil {
			part.fail(err, -1)
			return
		}
	}
	if err := p.awaitRoom(r, len(batch)); err != nil {
		part.fail(err, -1)
		return
	}
	// After the wait for room, during which the result would take memory. Before the turn, which must not wait for that memory.
	if config.Compression.Changes(info.Codec()) {
		if batch, info, err = p.s.recompressor.convert(p.conn.ctx, batch, info, config.Compression, config.MaxMessageBytes); err != nil {
			part.fail(err, -1)
			return
		}
		defer p.s.recompressor.release(batch)
	}
	res, epoch, err := p.appendInTurn(t, part, batch, info)
	if err != nil {
		err = p.s.refusal(r, epoch, err)
		if p.txnID != "" { // as in Kafka, which checks the transaction before the log
			part.fail(err, -1)
			return
		}
		part.fail(err, logStartFor(err, r))
		return
	}
	if !res.Duplicate {
		r.Traffic().In.Add(int64(len(batch)), int64(info.Count))
	}
	part.baseOffset, part.timeMs, part.startO = res.BaseOffset, res.AppendTimeMs, res.LogStart
	if p.acks == 0 {
		return
	}
	p.pending.Add(1)
	part.waiter.Done, part.waiter.Index = p, i
	r.Await(&part.waiter, epoch, res.LastOffset+1, p.acks == -1, p.deadlineMs)
}

// appendInTurn waits for the turn of a batch, and appends it. If the batch has to wait for a hand-over or for its coordinator, it gives up its turn
// meanwhile, so that it delays no other writer.
func (p *produceCall) appendInTurn(t *produceTopic, part *producePart, batch []byte, info recordbatch.Info) (partition.AppendResult, int32, error) {
	r := part.replica
	var verified replica.Verified
	askedCoordinator := false
	for {
		turn, err := p.takeTurn(r, len(batch))
		if err != nil {
			p.lostTurn = p.lostTurn || (info.HasProducer() && errors.Is(err, replica.ErrNotAdmitted))
			return partition.AppendResult{}, r.LeaderEpoch(), err
		}
		res, epoch, err := r.AppendVerified(batch, info, p.nowMs, p.acks == -1, verified)
		if err == nil && !res.Duplicate {
			turn.Appended(epoch, res.LastOffset+1)
		} else {
			turn.Cancel()
		}
		switch {
		case errors.Is(err, partition.ErrHeld) && p.conn.ctx.Err() == nil:
			r.AwaitHandOver(p.conn.ctx) // at most a second, until this or another broker leads
		case errors.Is(err, partition.ErrUnverified) && !askedCoordinator:
			askedCoordinator = true
			if verified, err = p.verify(t, part, info); err != nil {
				return partition.AppendResult{}, verified.LeaderEpoch, err
			}
		default:
			return res, epoch, err
		}
	}
}

// verify asks the coordinator whether a partition is part of the transaction whose first batch has arrived there (T14).
func (p *produceCall) verify(t *produceTopic, part *producePart, info recordbatch.Info) (replica.Verified, error) {
	epoch := part.replica.LeaderEpoch()
	started, err := p.s.deps.TxnClient.BeginIn(p.conn.ctx, p.txnID, txn.Producer{ID: info.ProducerID, Epoch: info.ProducerEpoch},
		txn.Partition{Topic: t.topic.Name, Partition: part.index}, t.topic.ID, p.version >= produceBegins)
	if err != nil {
		return replica.Verified{LeaderEpoch: epoch}, produceTxnError(err, p.version)
	}
	return replica.Verified{Started: started, LeaderEpoch: epoch}, nil
}

// awaitLeadership waits briefly for this node to learn that it leads. A leader that shuts down redirects its clients, and they may arrive here
// before the metadata does. If such a client got NOT_LEADER_OR_FOLLOWER, it would back off for seconds. A client with stale metadata does
// not wait; it is recognized by this node having learnt only recently that it no longer leads, or else by asking the controller.
//
// awaitLeadership also waits while this node is the leader in the metadata but has not taken over yet. A client ignores a response that names
// this node with a leader epoch that the client already knows.
func (p *produceCall) awaitLeadership(r *replica.Replica) {
	if r.Leads() || !p.s.forwards() || p.s.cutOff() {
		return
	}
	if p.leadershipDeadline.IsZero() {
		p.leadershipDeadline = time.Now().Add(leadershipWait)
		p.askedController = false
	}
	epoch, led := r.LeaderEpoch(), r.LedWithin(ledRecently)
	for !r.Leads() && time.Now().Before(p.leadershipDeadline) && p.conn.ctx.Err() == nil {
		if r.Leader() != p.s.deps.NodeID && (led || r.LeaderEpoch() != epoch || p.ledElsewhere(r)) {
			return
		}
		time.Sleep(becomesLeader)
	}
}

// ledElsewhere reports whether the controller confirms that another node leads the partition. The controller is asked once per request.
func (p *produceCall) ledElsewhere(r *replica.Replica) bool {
	if !p.askedController {
		ctx, cancel := context.WithDeadline(p.conn.ctx, p.leadershipDeadline)
		defer cancel()
		p.askedController = true
		p.caughtUp = p.s.deps.Client.CatchUp(ctx) == nil
	}
	_, state := p.s.image().Partition(r.ID().Topic, r.ID().Partition)
	return p.caughtUp && (state == nil || state.Leader != p.s.deps.NodeID)
}

// logStartFor returns the log start offset to send with an error. As in Kafka, it is set only if the log itself rejected the batch.
func logStartFor(err error, r *replica.Replica) int64 {
	for _, early := range []error{recordbatch.ErrNoBatch, recordbatch.ErrManyBatches, recordbatch.ErrOldMagic, recordbatch.ErrTooShort,
		recordbatch.ErrMagic, recordbatch.ErrCRC, recordbatch.ErrTooLarge, replica.ErrNotLeader, replica.ErrNotEnoughReplicas,
		kerr.UnsupportedCompressionType} {
		if errors.Is(err, early) {
			return -1
		}
	}
	return r.LogStart()
}

// fail sets the partition's error.
func (part *producePart) fail(err error, logStart int64) {
	part.err, part.code = err, errorCode(err)
	part.baseOffset, part.timeMs, part.startO = -1, -1, logStart
}

// Committed implements replica.Done: a replica calls it when a wait has ended.
func (p *produceCall) Committed(w *replica.Waiter, err error) {
	if err != nil {
		p.parts[w.Index].fail(err, -1)
	}
	p.settle(w.InCommit)
}

// settle counts one outcome; the last one completes the response. Responses completed by the same commit are sent together.
func (p *produceCall) settle(inCommit bool) {
	if p.pending.Add(-1) > 0 {
		return
	}
	if p.awaitsLeader() {
		go func() {
			p.awaitLeaders()
			p.complete(false)
		}()
		return
	}
	p.complete(inCommit)
}

// complete encodes and sends the response.
func (p *produceCall) complete(inCommit bool) {
	buf := p.respond()
	p.s.latencies.produce.observe(time.Since(p.began))
	s, c, slot := p.s, p.conn, p.slot
	s.stats.countProduce(p.conn, p.parts)
	p.logUnknown()
	p.recycle()
	if !c.out.fill(slot, buf) {
		return
	}
	if inCommit {
		s.ready.add(&c.out)
	} else {
		c.out.flush(false)
	}
}

// finishSilently completes a request with acks=0. No response is sent. An error closes the connection, which makes the client refresh its
// metadata.
func (p *produceCall) finishSilently() error {
	var err error
	for i := range p.parts {
		if p.parts[i].err != nil {
			err = errAcksZero
		}
	}
	p.s.stats.countProduce(p.conn, p.parts)
	p.logUnknown()
	c, slot := p.conn, p.slot
	p.recycle()
	c.out.complete(slot, nil)
	return err
}

// logUnknown logs errors without a Kafka error code. They indicate a problem in the server, not in the client.
func (p *produceCall) logUnknown() {
	for i := range p.parts {
		if err := p.parts[i].err; err != nil && !errorKnown(err) {
			p.s.log.Warn("produce failed", "partition", p.parts[i].index, "error", err)
		}
	}
}

// recycle returns the call to the pool.
func (p *produceCall) recycle() {
	clear(p.topics)
	clear(p.parts)
	p.topics, p.parts = p.topics[:0], p.parts[:0]
	p.conn, p.s, p.leadershipDeadline = nil, nil, time.Time{}
	p.roomDeadline = time.Time{}
	p.waited = 0
	p.lostTurn = false
	if cap(p.parts) <= 256 {
		produceCalls.Put(p)
	}
}
