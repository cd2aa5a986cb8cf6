package consumersim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/coordinator/group"
	"github.com/chronik-io/chronik/internal/coordinator/group/consumer"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/coordinator/statelog/statelogtest"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/testkit/rounds"
	"github.com/chronik-io/chronik/internal/testkit/sim/seeds"
	"github.com/chronik-io/chronik/internal/uuid"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// node is package group's coordinator. Its batches are small, so that a refused append can cut a step or a conversion.
type node struct {
	w       *world
	c       *group.Coordinator
	ctx     context.Context
	running sync.WaitGroup
	began   time.Time
	answers chan func() // of requests that have waited on their own goroutine
	log     flakyLog
	epoch   int32
	image   atomic.Pointer[metadata.Image]

	members     []string // at the last look
	modern      bool
	leader      string
	assignments map[string][]byte // that the leader has computed
	connections map[string]uint64 // the newest of each member's joins
}

// flakyLog refuses one append.
type flakyLog struct {
	*statelogtest.Log
	countdown atomic.Int32 // until that append
	refused   atomic.Bool
}

func (l *flakyLog) Append(n, epoch int32, batch []byte, done func(error)) error {
	if l.countdown.Add(-1) == 0 {
		l.refused.Store(true)
		return errUnavailable
	}
	return l.Log.Append(n, epoch, batch, done)
}

func newNode(ctx context.Context, w *world) *node {
	n := &node{w: w, ctx: ctx, began: time.Now().Add(-w.now), answers: make(chan func(), 1024), connections: map[string]uint64{}}
	n.log.Log = statelogtest.NewLog(0)
	n.image.Store(metadata.Empty())
	settings := w.settings
	settings.MaxSize, w.settings.MaxSize = 100, 100
	n.c = group.New(group.Config{MinSessionTimeout: time.Second, MaxBatchBytes: 400, MaxMessageBytes: func() int { return 1 << 20 },
		CleanRecords: 100, Image: n.image.Load, Settings: func(*metadata.Image, string) config.Group { return config.Group{Consumer: settings} },
	}, &n.log)
	disk := uuid.UUID{15: 1}
	n.apply(&metadata.BrokerRegistered{BrokerID: 1, Incarnation: disk, DiskID: disk})
	n.apply(&metadata.ClusterFounded{ClusterID: "c", MetadataVersion: metadata.ConsumerGroupVersion,
		Founders: []metadata.Voter{{NodeID: 1, DiskID: disk}}})
	n.topicsChanged()
	n.c.SetPartitions(1)
	n.running.Go(func() {
		if err := n.c.Run(ctx); err != nil && ctx.Err() == nil {
			panic(err)
		}
	})
	n.failover()
	return n
}

func (n *node) apply(e metadata.Event) {
	before := n.image.Load()
	after, delta, err := metadata.Apply(before, metadata.Entry{Offset: before.Offset() + 1, Event: e})
	if err != nil {
		panic(err)
	}
	n.image.Store(after)
	n.c.Apply(before, after, delta)
}

func (n *node) topicsChanged() {
	for i, t := range n.w.topics {
		id, known := topicID(i), int32(0)
		if stored := n.image.Load().ClientTopicByID(id); stored != nil {
			known = int32(len(stored.Partitions))
		}
		added := slices.Repeat([]metadata.PartitionState{{Replicas: []int32{1}, ISR: []int32{1}, Leader: 1}}, int(max(t.partitions-known, 0)))
		switch {
		case t.partitions == known:
		case t.partitions == 0:
			n.apply(&metadata.TopicDeleted{Name: t.name, TopicID: id})
			n.c.TopicsChanged([]statelog.TopicChange{{ID: id, Name: t.name, Deleted: true}})
		case known == 0:
			n.apply(&metadata.TopicCreated{Name: t.name, TopicID: id, Partitions: added})
		default:
			n.apply(&metadata.PartitionsAdded{Name: t.name, TopicID: id, First: known, Partitions: added})
		}
	}
	n.rejoinClassic()
}

// rejoinClassic stands for the leader of a classic group, which notices that the topics are not those that it has assigned.
func (n *node) rejoinClassic() {
	for _, c := range n.w.clients {
		c.resubscribed = c.resubscribed || c.classic
	}
}

func (n *node) advance(to time.Duration) bool {
	w := n.w
	synctest.Wait()
	if len(n.answers) == 0 && to > w.now {
		timer := time.NewTimer(to - w.now)
		select {
		case answer := <-n.answers:
			n.answers <- answer
			timer.Stop()
		case <-timer.C:
		}
		synctest.Wait()
	}
	w.now = time.Since(n.began)
	n.look()
	if len(n.answers) > 0 {
		(<-n.answers)()
		return false
	}
	if n.log.countdown.Load() <= 0 && w.chance(w.faultRate/10) {
		n.log.countdown.Store(1 + w.rand.Int32N(4))
	} else if w.faultRate == 0 {
		n.log.countdown.Store(0)
	}
	return true
}

// look notes removals and conversions.
func (n *node) look() {
	w := n.w
	if n.log.refused.Swap(false) { // the coordinator may have loaded its partition again
		w.log("append refused")
		w.counts.Refusals++
		n.reloaded()
	}
	var members []string
	d, err := n.c.DescribeConsumer(n.ctx, groupID)
	modern := err == nil
	for _, m := range d.Members {
		members = append(members, m.ID)
	}
	if errors.Is(err, group.ErrGroupNotFound) {
		classic, _ := n.c.Describe(n.ctx, groupID) // a group that does not exist has no members
		for _, m := range classic.Members {
			members = append(members, m.MemberID)
		}
	} else if err != nil {
		return
	}
	for _, id := range n.members {
		if !slices.Contains(members, id) {
			w.log("removed %s", id)
			w.removed[id] = w.now
		}
	}
	if modern != n.modern {
		w.log("converted with %v; consumer group: %v", members, modern)
		w.conversions++
		w.newEra()
		if modern && len(members) > 1 {
			w.counts.Upgrades++
		} else if !modern && len(members) > 0 {
			w.counts.Downgrades++
		}
	}
	n.members, n.modern = members, modern
}

// reloaded excuses the members of a classic group, whose unfinished rebalance is lost with their generation.
func (n *node) reloaded() {
	if n.w.newEra(); !n.modern {
		for _, id := range n.members {
			n.w.removed[id] = n.w.now
		}
		n.rejoinClassic() // the excuse ends with a join
	}
}

func (n *node) failover() {
	n.w.log("failover")
	n.w.counts.Failovers++
	n.c.Resigned(0)
	n.epoch++
	n.log.Lead(0, n.epoch)
	n.c.Elected(0, n.epoch)
	n.reloaded()
	if err := n.c.Await(n.ctx, 0); err != nil {
		n.w.fail("load: %v", err)
	}
}

func (n *node) clean() {} // the coordinator decides that

// refusal returns the error of package consumer with the same meaning, and notes that a member was heard.
func (n *node) refusal(memberID string, err error) error {
	for from, to := range map[error]error{group.ErrUnknownMember: consumer.ErrUnknownMember, group.ErrGroupNotFound: consumer.ErrUnknownMember,
		group.ErrMemberIDRequired: consumer.ErrMemberIDRequired, group.ErrFencedInstance: consumer.ErrFencedInstance,
		group.ErrIllegalGeneration: consumer.ErrIllegalGeneration, group.ErrRebalanceInProgress: consumer.ErrRebalanceInProgress,
		statelog.ErrNotAvailable: errUnavailable, statelog.ErrNotCoordinator: errUnavailable, statelog.ErrLoading: errUnavailable} {
		if errors.Is(err, from) {
			err = to
		}
	}
	if err == nil || errors.Is(err, consumer.ErrRebalanceInProgress) {
		n.w.heard[memberID] = n.w.now
	}
	return err
}

func (n *node) heartbeat(r *consumer.HeartbeatRequest, answer func(consumer.HeartbeatResult, error)) {
	result, err := n.c.ConsumerHeartbeat(n.ctx, &group.ConsumerHeartbeat{Group: groupID, HeartbeatRequest: *r})
	if !errors.Is(err, consumer.ErrStaleConnection) {
		answer(result, n.refusal(r.MemberID, err))
	}
}

// waitFor runs a request that may wait for other members.
func (n *node) waitFor(request func() (answer func())) {
	n.running.Go(func() { n.answers <- request() })
}

func (n *node) join(r *consumer.JoinRequest, answer func(consumer.JoinResult, error)) {
	if id := r.MemberID; id != "" {
		if !n.modern && r.Connection < n.connections[id] {
			return // the classic protocol has no defense against these
		}
		n.connections[id] = max(n.connections[id], r.Connection)
	}
	n.waitFor(func() func() {
		result, err := n.c.Join(n.ctx, group.JoinRequest{Group: groupID, MemberID: r.MemberID, InstanceID: r.InstanceID, Connection: r.Connection,
			ProtocolType: r.ProtocolType, Protocols: []group.Protocol{group.Protocol(r.Protocols[0])}, SessionTimeout: r.SessionTimeout,
			RebalanceTimeout: r.RebalanceTimeout, RequireKnownMember: true, CanSkipAssignment: true})
		return func() {
			if len(result.Members) > 0 {
				n.lead(result)
			}
			if err == nil && r.MemberID == "" && result.LeaderID != "" {
				n.w.after(heartbeatEvery, n.rejoinClassic) // a static member may have returned with other topics
			}
			if !errors.Is(err, consumer.ErrStaleConnection) {
				answer(consumer.JoinResult{MemberID: result.MemberID, Generation: result.Generation}, n.refusal(result.MemberID, err))
			}
		}
	})
}

func (n *node) lead(result group.JoinResult) {
	subscriptions := map[string][]byte{}
	for _, m := range result.Members {
		subscriptions[m.MemberID] = m.Metadata
		// As in Kafka, a classic group keeps a static member that misses a rebalance. The leader does not learn what that member owns.
		var s kmsg.ConsumerMemberMetadata
		c := n.w.clientOf(m.MemberID)
		if c != nil && c.instance != "" && s.ReadFrom(m.Metadata) == nil && s.Generation < c.epoch && c.epoch < result.Generation {
			n.w.removed[c.id] = n.w.now
		}
	}
	n.leader, n.assignments = result.MemberID, n.w.lead(subscriptions)
}

func (n *node) sync(c consumer.Caller, answer func(set, error)) {
	r := group.SyncRequest{Group: groupID, MemberID: c.MemberID, InstanceID: c.InstanceID, Generation: c.Generation}
	for id, data := range n.assignments {
		if c.MemberID == n.leader {
			r.Assignments = append(r.Assignments, group.Assignment{MemberID: id, Data: data})
		}
	}
	n.waitFor(func() func() {
		result, err := n.c.Sync(n.ctx, r)
		return func() { answer(n.w.decodeAssignment(result.Assignment), n.refusal(c.MemberID, err)) }
	})
}

func (n *node) classicHeartbeat(c consumer.Caller, answer func(error)) {
	r := group.HeartbeatRequest{Group: groupID, MemberID: c.MemberID, InstanceID: c.InstanceID, Generation: c.Generation}
	answer(n.refusal(c.MemberID, n.c.Heartbeat(n.ctx, r)))
}

func (n *node) leave(l consumer.Leaver) {
	_, err := n.c.Leave(n.ctx, groupID, []group.LeaveMember{{MemberID: l.MemberID}})
	n.w.log("leave %s: %v", l.MemberID, err)
}

func (n *node) commit(c consumer.Commit) (bool, error) {
	r := group.CommitRequest{Group: groupID, MemberID: c.MemberID, InstanceID: c.InstanceID, Generation: c.Epoch, Retention: -1}
	for id, index := range c.Partitions {
		r.Offsets = append(r.Offsets, group.CommitOffset{Topic: n.w.topics[id[0]-1].name, TopicID: id, Partition: index, LeaderEpoch: -1})
	}
	_, err := n.c.Commit(n.ctx, r)
	if slices.Contains(n.w.topics, topic{r.Offsets[0].Topic, 0}) {
		n.look() // a commit that finds offsets of a deleted topic under the same name removes the members (B8)
	}
	err = n.refusal("", err)
	return n.modern && !errors.Is(err, errUnavailable), err
}

func (n *node) describe() (consumer.Description, bool) {
	d, err := n.c.DescribeConsumer(n.ctx, groupID)
	return d, err == nil
}

func onNode(t *testing.T, w *world, run func()) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		n := newNode(ctx, w)
		w.server = n
		run()
		stop()
		n.running.Wait()
	})
}

// TestFailoverAfterDowngrade fails the coordinator before the classic group has given away the partitions of the member that left (C22).
func TestFailoverAfterDowngrade(t *testing.T) {
	w := newWorld(1, nil)
	w.faultRate, w.settings.Downgrade, w.topics = 0, true, []topic{{"t0", 4}}
	onNode(t, w, func() {
		w.start(profile{classic: true, topics: topicNames}, ms)
		leaver := w.start(profile{topics: topicNames}, time.Second)
		w.converge()
		leaver.stop(true)
		for i := 0; i < 100 && w.counts.Downgrades == 0; i++ {
			w.pass(ms)
		}
		w.server.failover()
		w.converge()
	})
	if w.failure != "" || w.counts.Downgrades != 1 {
		t.Fatalf("%d downgrades. %s", w.counts.Downgrades, w.failure)
	}
}

// TestSeedsWithPackageGroup runs the same clients against the real coordinator, in worlds with both protocols.
func TestSeedsWithPackageGroup(t *testing.T) {
	r := seeds.Range{Seeds: rounds.Of[uint64](1600), Cost: 20, Situations: []string{"Upgrades", "Downgrades", "Refusals"},
		Rare: []string{"Downgrades"}, Enough: 80}
	r.Check(t, func(r seeds.Run) (string, map[string]int) {
		var trace strings.Builder // part of a failure, because a second run may differ
		w := newWorld(r.Seed, func(format string, args ...any) { fmt.Fprintf(&trace, "\n"+format, args...) })
		w.classicShare = max(w.classicShare, 0.6)
		if onNode(t, w, w.run); w.failure != "" {
			w.failure += trace.String()
		}
		return w.failure, seeds.Seen(w.counts)
	})
}
