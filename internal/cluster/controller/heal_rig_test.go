package controller

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/uuid"
)

const (
	healRigDelay   = 20 * time.Second
	healRigReplica = gib // of disks with 100 GiB
)

// healRig is a cluster around a real controller, whose brokers acknowledge and copy records. It checks the rules of healing at every
// commit, against its own record of what has happened. Unlike world, it keeps its controller, and records failures instead of ending a test.
type healRig struct {
	*memoryLog
	c       *Controller
	now     time.Time
	racks   string // of nodes 1, 2, ...
	failure string
	seen    map[string]int
	trace   func(format string, args ...any)

	// interfere is called before each proposal of the controller's background work, which is when deciding is set.
	interfere func()
	deciding  bool
	handing   sync.Mutex // the controller asks several leaders at once

	copyTicks int                  // how long a replica takes to catch up
	copied    map[replicaKey]int   // ticks so far
	end       map[replicaKey]int   // the records of each replica
	acked     map[partitionKey]int // the records that were acknowledged
	filled    map[int32]int64      // bytes of other files
	changed   map[int32]time.Time  // when a node last came or went, or the controller began
	returned  map[int64]bool       // heals whose node was in service under this controller
	moves     int                  // that heals have started
	starts    byte                 // of brokers
}

func newHealRig(racks string, version int32) *healRig {
	r := &healRig{memoryLog: &memoryLog{im: metadata.Empty()}, now: time.UnixMilli(1e12), racks: racks, seen: map[string]int{}, copyTicks: 5,
		trace: func(string, ...any) {}, interfere: func() {}, copied: map[replicaKey]int{}, end: map[replicaKey]int{}, acked: map[partitionKey]int{},
		filled: map[int32]int64{}, changed: map[int32]time.Time{}}
	founded := &metadata.ClusterFounded{ClusterID: "c", MetadataVersion: version}
	for _, id := range r.ids() {
		founded.Founders = append(founded.Founders, metadata.Voter{NodeID: id, DiskID: uuid.UUID{byte(id)}})
	}
	r.elect()
	r.commit(founded)
	for _, id := range r.ids() {
		r.restart(id)
	}
	if version >= metadata.HealingVersion {
		r.must(r.setDelay(fmt.Sprint(healRigDelay.Milliseconds())))
	}
	return r
}

func (r *healRig) ids() (ids []int32) {
	for i := range r.racks {
		ids = append(ids, int32(i+1))
	}
	return ids
}

func (r *healRig) failf(format string, args ...any) {
	if r.failure == "" {
		r.failure = fmt.Sprintf(format, args...)
	}
}

func (r *healRig) must(errs ...error) {
	if err := errors.Join(errs...); err != nil {
		r.failf("unexpected error: %v", err)
	}
}

func (r *healRig) commit(evs ...metadata.Event) {
	_, err := r.Propose(context.Background(), func(*metadata.Image) ([]metadata.Event, error) { return evs, nil })
	r.must(err)
}

// elect makes another process the controller.
func (r *healRig) elect() {
	r.c = New(Options{Log: r, NodeID: 1, Now: func() time.Time { return r.now },
		NewID: func() uuid.UUID { return uuid.UUID{0xff} }, // there is one topic
		Usage: func(_ context.Context, id int32) (Usage, error) { return r.usage(r.Image(), id), nil },
		HandOver: func(ctx context.Context, leader int32, moves []metadata.HandOver) ([]error, error) {
			r.handing.Lock()
			defer r.handing.Unlock()
			if !r.Image().InService(leader) {
				return nil, errNoWay
			}
			return handsOver(ctx, r.c, leader, moves)
		}})
	r.c.Lead(true, 1)
	r.returned = map[int64]bool{}
	for _, id := range r.ids() {
		r.changed[id] = r.now
	}
}

// usage counts a replica in full as soon as it is assigned.
func (r *healRig) usage(im *metadata.Image, id int32) Usage {
	u := Usage{Capacity: 100 * gib, Used: r.filled[id]}
	for t := range im.Topics() {
		for n, p := range t.Partitions {
			if p.HasReplica(id) {
				u.Used += healRigReplica
				u.Replicas = append(u.Replicas, ReplicaUsage{TopicID: t.ID, Partition: int32(n), Bytes: healRigReplica})
			}
		}
	}
	return u
}

// fill adds other files to a disk until it has this usage.
func (r *healRig) fill(id int32, percent int64) {
	r.filled[id] += percent*gib - r.usage(r.Image(), id).Used
}

func (r *healRig) setDelay(ms string) error {
	errs, err := r.c.IncrementalAlterConfigs(context.Background(), []ResourceChanges{{metadata.Resource{Type: metadata.ResourceBroker},
		[]ConfigChange{{Name: config.HealingDelayMs, Value: &ms}}}}, false)
	return errors.Join(append(errs, err)...)
}

// create creates topic t. pick chooses one of n nodes of a rack.
func (r *healRig) create(partitions int32, pick func(partition int32, n int) int) {
	t := NewTopic{Name: "t", Partitions: -1, ReplicationFactor: -1}
	for n := range partitions {
		a := Assignment{Partition: n}
		for i := range int32(3) {
			in := slices.DeleteFunc(r.ids(), func(id int32) bool { return r.racks[id-1] != "abc"[(n+i)%3] })
			a.Replicas = append(a.Replicas, in[pick(n, len(in))])
		}
		t.Assignment = append(t.Assignment, a)
	}
	results, err := r.c.CreateTopics(context.Background(), []NewTopic{t}, false)
	if r.must(err); err == nil {
		r.must(results[0].Err)
	}
}

func (r *healRig) kill(ids ...int32) {
	for _, id := range ids {
		r.must(r.c.FenceBroker(context.Background(), id, r.Image().Broker(id).Epoch))
	}
}

// restart starts a new process of a node, which may be in service.
func (r *healRig) restart(id int32) {
	r.starts++
	_, err := r.c.RegisterBroker(context.Background(), Registration{BrokerID: id, Incarnation: uuid.UUID{1, r.starts}, DiskID: uuid.UUID{byte(id)},
		Endpoints: []metadata.Endpoint{{Listener: metadata.ListenerKafka, Host: "h", Port: 1}}, Rack: r.racks[id-1 : id]})
	r.must(err)
}

// reconnect puts the same process into service again.
func (r *healRig) reconnect(id int32) {
	r.must(r.c.UnfenceBroker(context.Background(), id, r.Image().Broker(id).Epoch))
}

func (r *healRig) setISR(t *metadata.Topic, n int32, isr []int32) {
	im, p := r.Image(), t.Partition(n)
	errs, err := r.c.ChangeISR(context.Background(), p.Leader, im.Broker(p.Leader).Epoch, []metadata.ISRChange{{TopicID: t.ID, Partition: n,
		LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch, ISR: isr, BrokerEpochs: brokerEpochs(im, isr)}})
	r.must(append(errs, err)...)
}

// run lets seconds pass.
func (r *healRig) run(seconds int) {
	ctx := context.Background()
	for range seconds {
		r.now = r.now.Add(time.Second)
		r.replicate()
		r.deciding = true
		a, _ := r.c.Healing.loop.Current()
		if _, err := r.c.Healing.step(ctx, a); !errors.Is(err, errPlanOutdated) {
			r.must(err)
		}
		if err := r.c.stepOperations(ctx, func() {}); !errors.Is(err, ErrOperationEnded) {
			r.must(err)
		}
		r.deciding = false
		_, err := r.c.endReassignments(ctx)
		r.must(err)
	}
}

// replicate acknowledges a record in each partition that can, and lets followers catch up. A returning replica takes two seconds.
func (r *healRig) replicate() {
	im := r.Image()
	for t := range im.Topics() {
		for i, p := range t.Partitions {
			if p.Leader == metadata.NoLeader {
				continue
			}
			n := int32(i)
			end, isr := r.end[replicaKey{t.ID, n, p.Leader}], slices.Clone(p.ISR)
			if len(p.ISR) >= im.MinISR(t.Name, len(p.OriginalReplicas())) {
				end++
				r.acked[partitionKey{t.ID, n}] = end
			}
			for _, id := range p.Replicas {
				k := replicaKey{t.ID, n, id}
				if !p.InISR(id) && im.InService(id) {
					if r.copied[k]++; r.copied[k] >= r.copyTicks || r.copied[k] >= 2 && !slices.Contains(p.Adding, id) {
						isr = append(isr, id)
					}
				}
				if slices.Contains(isr, id) {
					r.end[k], r.copied[k] = end, 0
				}
			}
			if len(isr) > len(p.ISR) {
				r.setISR(t, n, isr)
			}
		}
	}
}

// Propose commits, notifies the controller as a node does, and checks the change.
func (r *healRig) Propose(ctx context.Context, p metalog.Proposal) (int64, error) {
	if r.deciding {
		r.deciding = false
		r.interfere()
		r.deciding = true
	}
	old := r.Image()
	offset, err := r.memoryLog.Propose(ctx, p)
	im, delta := r.Image(), &metadata.Delta{}
	for _, id := range r.ids() {
		if a, b := old.Broker(id), im.Broker(id); a != b {
			delta.Brokers = append(delta.Brokers, id)
			if old.InService(id) != im.InService(id) || im.InService(id) && a.Epoch != b.Epoch {
				r.changed[id] = r.now
			}
		}
	}
	r.c.Apply(old, im, delta)
	r.checkOperations(old, im)
	r.checkPartitions(old, im)
	return offset, err
}

func (r *healRig) checkOperations(old, im *metadata.Image) {
	for _, o := range im.Operations() {
		if o.Kind != metadata.OperationHeal {
			continue
		}
		if isRunning(o) && im.InService(o.Node) {
			r.returned[o.ID] = true
		}
		switch was := old.Operation(o.ID); {
		case was == nil:
			r.seen["heal"]++
			r.trace("heal %d starts", o.Node)
			r.checkStart(old, o.Node)
			if im.Node(o.Node).Leaving {
				r.failf("Z9: healing marks node %d as leaving", o.Node)
			}
		case isRunning(was) && !isRunning(o) && strings.HasSuffix(o.Detail, "has returned"):
			r.seen["heal undone"]++
			r.trace("heal %d is %s: %s", o.Node, o.State, o.Detail)
			if !r.returned[o.ID] || o.State != metadata.OperationCancelled || im.Node(o.Node).Cordoned != old.Node(o.Node).Cordoned {
				r.failf("Z13: the heal is %s (%s), and the node is %+v", o.State, o.Detail, im.Node(o.Node))
			}
		case isRunning(was) && !isRunning(o):
			r.seen["heal "+string(o.State)]++
			r.trace("heal %d is %s: %s", o.Node, o.State, o.Detail)
			off := r.deciding && o.Detail == "healing was turned off"
			if cordoned := im.Node(o.Node).Cordoned; o.State == metadata.OperationCancelled && cordoned != (!off || old.Node(o.Node).Cordoned) {
				r.failf("Z12: after a cancellation (%s), node %d is cordoned: %t", o.Detail, o.Node, cordoned)
			}
		}
	}
}

func (r *healRig) checkStart(im *metadata.Image, node int32) {
	if ms := im.Config(metadata.ResourceBroker, "")[config.HealingDelayMs]; ms == "" || ms == "-1" {
		r.failf("Z7: a heal starts although healing is off")
	}
	if away := r.now.Sub(r.changed[node]); im.InService(node) || away < healRigDelay {
		r.failf("Z7: node %d is healed after %s", node, away)
	}
	for _, id := range without(r.ids(), node) {
		if !im.InService(id) || r.now.Sub(r.changed[id]) < healRigDelay || im.Node(id).Draining {
			r.failf("Z8: node %d is healed although node %d is down, drained or has just started", node, id)
		}
	}
	if im.Node(node).Cordoned {
		r.failf("Z8: node %d is healed although it is cordoned", node)
	}
}

func (r *healRig) checkPartitions(old, im *metadata.Image) {
	for t := range im.Topics() {
		for i, p := range t.Partitions {
			n := int32(i)
			_, was := old.Partition(t.ID, n)
			if was == nil || was == p {
				continue
			}
			for _, id := range withoutAll(slices.Clone(was.Replicas), p.Replicas) {
				delete(r.end, replicaKey{t.ID, n, id})
				delete(r.copied, replicaKey{t.ID, n, id})
			}
			for _, id := range slices.Concat(p.ISR, p.ELR) {
				if has, acked := r.end[replicaKey{t.ID, n, id}], r.acked[partitionKey{t.ID, n}]; has < acked {
					r.failf("partition %d: node %d may lead with %d of %d acknowledged records", n, id, has, acked)
				}
			}
			if len(p.ISR)+len(p.ELR) == 0 {
				r.failf("partition %d: no replica may lead", n)
			}
			if r.countRacks(p.TargetReplicas()) < r.countRacks(was.TargetReplicas()) {
				r.failf("Z10: partition %d loses a rack: %v to %v", n, was.TargetReplicas(), p.TargetReplicas())
			}
			o := runningHeal(old)
			switch {
			case o == nil || !r.deciding:
			case !was.Reassigning() && p.Reassigning():
				r.checkMove(old, im, o, was, p)
			case was.Reassigning() && was.InISR(o.Node) && slices.Equal(p.TargetReplicas(), was.OriginalReplicas()):
				r.seen["move undone"]++
			}
		}
	}
}

func (r *healRig) countRacks(ids []int32) int {
	racks := map[byte]bool{}
	for _, id := range ids {
		racks[r.racks[id-1]] = true
	}
	return len(racks)
}

// checkMove checks a move that starts while a heal runs.
func (r *healRig) checkMove(old, im *metadata.Image, o *metadata.Operation, was, p *metadata.Partition) {
	r.moves++
	r.trace("move %v to %v", was.Replicas, p.TargetReplicas())
	if !slices.Equal(p.Removing, []int32{o.Node}) || len(p.Adding) != 1 {
		r.failf("Z9: the heal of node %d moves %v to %v", o.Node, was.Replicas, p.TargetReplicas())
		return
	}
	if was.Leader == metadata.NoLeader || len(was.ISR) < 2 || was.InISR(o.Node) || was.InELR(o.Node) || old.Node(p.Adding[0]).Cordoned {
		r.failf("Z10: a move to node %d starts with leader %d, ISR %v and ELR %v", p.Adding[0], was.Leader, was.ISR, was.ELR)
	}
	if used := r.usage(im, p.Adding[0]).Used; used > 75*gib {
		r.failf("Z11: a move brings node %d to %d %%", p.Adding[0], used/gib)
	}
	if slices.ContainsFunc(r.ids(), func(id int32) bool { return id != o.Node && !old.InService(id) }) {
		r.failf("Z12: a move starts while a second node is down")
	}
	if r.returned[o.ID] {
		r.failf("Z13: a move starts after node %d has returned", o.Node)
	}
}
