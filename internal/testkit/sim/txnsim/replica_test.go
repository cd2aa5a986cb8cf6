package txnsim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// part is a partition with a replica on each node. It replaces package replica, which the simulation of the data plane covers: here, the simulation
// decides who leads and which replicas are in sync, and it knows how much of the two logs is equal. Guarded by world.mu.
type part struct {
	w         *world
	topic     topic
	n         int32
	name      string
	leader    int32 // as in the newest metadata; metadata.NoLeader during an outage
	epoch     int32
	version   int32
	last      int32     // the leader before an outage
	equal     int64     // up to which the two logs are equal
	synced    bool      // the follower's log counts for the high watermark
	copies    bool      // the follower is about to copy
	outage    bool      // the partition has no leader for a while
	deletes   bool      // records are deleted
	disturbed time.Time // when its leader has last changed or failed
	stable    int64     // the highest last stable offset that a leader has returned
}

// wait is a request that waits for the high watermark.
type wait struct {
	end   int64
	done  func(error)
	timer *time.Timer
}

// appendTimeout is how long an append waits to be committed.
const appendTimeout = 5 * time.Second

var errNotCommitted = errors.New("not committed in time")

// copyOf is a replica in one process.
type copyOf struct {
	part  *part
	node  *node
	log   *partition.Log
	epoch int32 // as the process knows it
	leads bool
	began int64 // the log end when the epoch began
	waits []*wait
}

func newPart(w *world, t topic, n, leader int32) *part {
	return &part{w: w, topic: t, n: n, name: fmt.Sprintf("%s-%d", t.name, n), leader: leader, last: leader, synced: true, deletes: w.p.deletes && t.name == others.name}
}

func (p *part) String() string { return p.name }

func (p *part) id() partition.ID { return partition.ID{Topic: p.topic.id, Partition: p.n} }

// elect makes a node the leader in a new epoch. mu is held.
func (p *part) elect(leader int32) {
	p.epoch++
	p.version++
	if leader != metadata.NoLeader {
		p.last = leader
		p.w.n.Elections++
	}
	p.leader, p.disturbed = leader, time.Now()
	p.w.trace("%v: node %d leads in epoch %d", p, leader, p.epoch)
	p.w.publish(&metadata.SetLeader{Name: p.w.im.TopicByID(p.topic.id).Name, TopicID: p.topic.id, Partition: p.n, Leader: leader, ISR: []int32{1, 2}, LeaderEpoch: p.epoch,
		PartitionEpoch: p.version})
}

// current returns the replica that leads in the newest epoch, and the one that follows it; nil if there is none yet.
func (p *part) current() (leader, follower *copyOf) {
	for _, n := range p.w.nodes {
		if n == nil || n.dead {
			continue
		}
		r := n.copies[p]
		switch {
		case r == nil || r.epoch != p.epoch:
		case r.leads:
			leader = r
		default:
			follower = r
		}
	}
	return leader, follower
}

// apply gives the replica its role in an image. It returns the waiting requests that fail. mu is held.
func (r *copyOf) apply(state *metadata.Partition) (failed []*wait) {
	if state.LeaderEpoch <= r.epoch {
		return nil
	}
	failed, r.waits = r.waits, nil
	r.epoch, r.leads = state.LeaderEpoch, state.Leader == r.node.id
	p := r.part
	var err error
	if r.leads {
		err = r.log.SetLeaderEpoch(r.epoch)
		r.began = r.log.End()
	} else {
		err = r.log.NoteLeaderEpoch(r.epoch)
	}
	if err != nil {
		p.w.fail("%v: epoch %d on node %d: %v", p, r.epoch, r.node.id, err)
	}
	if r.leads && r.epoch == p.epoch {
		p.equal = min(p.equal, r.began)
		p.advance()
	}
	p.w.trace("%v: node %d in epoch %d, leads %v, log %d to %d, high watermark %d, equal up to %d", p, r.node.id, r.epoch, r.leads, r.log.Start(), r.log.End(),
		r.log.HighWatermark(), p.equal)
	p.follow()
	return failed
}

// follow makes the follower copy soon. mu is held.
func (p *part) follow() {
	if p.copies {
		return
	}
	p.copies = true
	r := p.w.dice("copy" + p.String())
	d := between(r, 10*time.Microsecond, time.Millisecond)
	if !p.w.calm.Load() && oneIn(r, p.w.p.slowCopy) {
		d = between(r, time.Millisecond, 200*time.Millisecond)
	}
	p.w.spawn(func() {
		if p.w.sleep(d) {
			p.w.mu.Lock()
			defer p.w.mu.Unlock()
			p.copies = false
			p.copy()
		}
	})
}

// copy brings the follower up to date. mu is held.
func (p *part) copy() {
	leader, follower := p.current()
	if leader == nil || follower == nil {
		return
	}
	from, to := follower.log, leader.log
	err := p.align(from, to)
	if err == nil && from.End() < to.End() {
		var batches []byte
		if batches, err = to.Read(nil, max(from.End(), to.Start()), to.End(), 1<<20, true); err == nil {
			_, err = from.AppendReplicated(leader.epoch, batches, time.Now().UnixMilli())
			if errors.Is(err, partition.ErrWALFull) {
				err = nil
			}
			p.equal = from.End()
		}
	}
	if err == nil {
		err = from.FollowStart(to.Start())
	}
	if err != nil {
		p.w.fail("%v: copy to node %d: %v", p, follower.node.id, err)
		return
	}
	p.advance()
	from.SetHighWatermark(min(to.HighWatermark(), from.DurableEnd()))
	if !p.synced && from.End() == to.End() {
		p.synced = true
	}
	if from.End() < to.End() || from.HighWatermark() < to.HighWatermark() {
		p.follow()
	}
}

// align removes what the leader's log does not have.
func (p *part) align(follower, leader *partition.Log) error {
	if follower.End() > p.equal {
		p.w.n.Truncated++
		if err := follower.Truncate(p.equal); err != nil {
			return err
		}
	}
	if follower.End() >= leader.Start() {
		return nil
	}
	p.w.n.Resets++
	p.equal = leader.Start()
	first, err := leader.Read(nil, p.equal, leader.End(), 1, true)
	if err != nil {
		return err
	}
	if h, err := recordbatch.ParseHeader(first); err == nil { // the log may start inside a batch
		p.equal = min(p.equal, h.BaseOffset)
	}
	if err := follower.Reset(p.equal); err != nil {
		return err
	}
	return follower.TakeProducerTable(leader.ProducerTable(), p.equal)
}

// advance raises the high watermark and completes requests. mu is held.
func (p *part) advance() {
	leader, follower := p.current()
	if leader == nil {
		return
	}
	hw := leader.log.DurableEnd()
	if p.synced {
		if follower == nil {
			return
		}
		hw = min(hw, follower.log.DurableEnd(), p.equal)
	}
	if hw <= leader.log.HighWatermark() {
		return
	}
	leader.log.SetHighWatermark(hw)
	var done []*wait
	leader.waits = slices.DeleteFunc(leader.waits, func(x *wait) bool {
		if x.end <= hw {
			done = append(done, x)
		}
		return x.end <= hw
	})
	p.follow() // the follower needs the high watermark too
	finish(p.w, done, nil)
}

// finish answers waiting requests, on another goroutine because the caller holds locks.
func finish(w *world, all []*wait, err error) {
	if len(all) == 0 {
		return
	}
	w.spawn(func() {
		for _, x := range all {
			if x.timer.Stop() {
				x.done(err)
			}
		}
	})
}

// appendBatch appends a batch as leader of an epoch. done is called when it is committed or cannot be, unless there is an error.
func (r *copyOf) appendBatch(batch []byte, epoch int32, o partition.AppendOptions, done func(error)) (partition.AppendResult, error) {
	info, err := recordbatch.Validate(batch, recordbatch.Limits{Internal: o.Internal})
	if err != nil {
		return partition.AppendResult{}, err
	}
	w := r.part.w
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := r.check(epoch); err != nil {
		return partition.AppendResult{}, err
	}
	o.Info, o.LeaderEpoch, o.NowMs = info, epoch, time.Now().UnixMilli()
	res, err := r.log.Append(batch, o)
	if err != nil {
		return res, err
	}
	x := &wait{end: res.LastOffset + 1, done: done}
	x.timer = time.AfterFunc(appendTimeout+between(w.dice("timeout"+r.part.String()), 0, time.Millisecond), func() { done(errNotCommitted) })
	r.waits = append(r.waits, x)
	if r.log.HighWatermark() >= x.end {
		r.waits = r.waits[:len(r.waits)-1]
		finish(w, []*wait{x}, nil)
	}
	r.part.follow()
	return res, nil
}

// check returns an error unless the process leads in exactly that epoch, as far as it knows. mu is held.
func (r *copyOf) check(epoch int32) error {
	if r.node.dead || !r.leads || r.epoch != epoch {
		return replica.ErrNotLeader
	}
	return nil
}

func (r *copyOf) bounds(epoch int32) (start, end int64, err error) {
	r.part.w.mu.Lock()
	defer r.part.w.mu.Unlock()
	return r.log.Start(), r.log.End(), r.check(epoch)
}

// awaitHighWatermark returns when the high watermark has reached an offset, or the leadership or ctx has ended.
func (r *copyOf) awaitHighWatermark(ctx context.Context, epoch int32, offset int64) error {
	for {
		if _, _, err := r.bounds(epoch); err != nil {
			return err
		}
		if r.log.HighWatermark() >= offset {
			return nil
		}
		if pause.For(ctx, between(r.part.w.dice("await"+r.part.String()), time.Millisecond, 5*time.Millisecond)) != nil {
			return ctx.Err()
		}
	}
}
