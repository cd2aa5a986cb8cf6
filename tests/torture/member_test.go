package torture

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/testkit/poll"
)

// This file adds a group of the consumer protocol (KIP-848) to the load. Its members send heartbeats themselves, because the checks need to know until
// when a session certainly lasts: for the session timeout after the last accepted heartbeat was sent.

const (
	memberGroup    = "members"
	memberSlots    = 3                                    // the first member stays; the others leave or vanish, and are replaced
	memberSession  = 4*time.Second - 100*time.Millisecond // group.consumer.session.timeout.ms, less the precision of the server's timers
	memberBeat     = 150 * time.Millisecond               // between heartbeats
	longestRevoke  = time.Second                          // a member keeps a revoked partition for up to this time
	longestVisit   = 8 * time.Second                      // of a member that does not stay
	convergeWithin = time.Minute
)

// holding is what a member knows after a heartbeat.
type holding struct {
	epoch      int32
	partitions []int32
	until      time.Time // its session lasts at least so long
}

// ownership checks the assignments that the members of the group receive.
type ownership struct {
	mu      sync.Mutex // guards the rest
	members map[string]holding
	grants  int
	expired int // members that were fenced rightly
	wrong   []string
}

// update records the state of a member at the time now.
func (o *ownership) update(id string, h holding, now time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	before := o.members[id]
	if h.epoch < before.epoch {
		o.fail(now, "the epoch of %s goes back from %d to %d", id, before.epoch, h.epoch)
	}
	for _, p := range h.partitions {
		if !slices.Contains(before.partitions, p) {
			o.grants++
		}
		for other, x := range o.members {
			if other != id && slices.Contains(x.partitions, p) && now.Before(x.until) && now.Before(h.until) {
				o.fail(now, "partition %d has two owners: %s in epoch %d, and %s in epoch %d", p, id, h.epoch, other, x.epoch)
			}
		}
	}
	if o.members == nil {
		o.members = map[string]holding{}
	}
	o.members[id] = h
}

// fenced records that the coordinator has refused a member for good.
func (o *ownership) fenced(id string, why error, now time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if h := o.members[id]; now.Before(h.until) {
		o.fail(now, "%s is fenced in epoch %d, %v before its session can end: %v", id, h.epoch, h.until.Sub(now), why)
	}
	o.expired++
	delete(o.members, id)
}

func (o *ownership) remove(id string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.members, id)
}

func (o *ownership) fail(now time.Time, format string, args ...any) {
	o.wrong = append(o.wrong, now.Format("15:04:05.000: ")+fmt.Sprintf(format, args...))
}

// converged fails unless all slots are taken by members in one epoch, which have equal shares of the partitions.
func (o *ownership) converged(now time.Time) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	maps.DeleteFunc(o.members, func(_ string, h holding) bool { return now.Sub(h.until) > convergeWithin })
	owned, epochs := map[int32]bool{}, map[int32]bool{}
	for _, h := range o.members {
		if now.Before(h.until) && len(h.partitions) == partitions/memberSlots {
			epochs[h.epoch] = true
			for _, p := range h.partitions {
				owned[p] = true
			}
		}
	}
	if len(owned) != partitions || len(epochs) != 1 {
		return fmt.Errorf("the group does not converge: %+v", o.members)
	}
	return nil
}

// violations returns those found since the last call.
func (o *ownership) violations() (wrong []string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	wrong, o.wrong = o.wrong, nil
	return wrong
}

func (o *ownership) counts() (grants, expired int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.grants, o.expired
}

// joinGroup keeps the slots of the group filled. Members do not leave at rest.
func (l *load) joinGroup() {
	for slot := range memberSlots {
		c, r := l.client(), rand.New(rand.NewPCG(l.seed, 8000+uint64(slot)))
		l.done.Go(func() {
			for life := 0; l.ctx.Err() == nil; life++ {
				m := &member{load: l, client: c, random: r, id: fmt.Sprintf("member-%d.%d", slot, life)}
				end := time.Now().Add(time.Duration(r.Int64N(int64(longestVisit))))
				for l.ctx.Err() == nil && (slot == 0 || time.Now().Before(end) || !l.sending.Load()) && m.beat() {
					pause.For(l.ctx, memberBeat)
				}
				if r.IntN(4) > 0 { // otherwise it vanishes, and keeps its partitions for the rest of its session
					l.ownership.remove(m.id)
					m.send(-1)
				}
			}
		})
	}
}

// member is one member of the group.
type member struct {
	holding
	load     *load
	client   *kgo.Client
	random   *rand.Rand
	id       string
	node     int32   // the coordinator; 0 if it must be looked up
	assigned []int32 // by the last response
	revokeAt time.Time
}

// send sends one heartbeat, and returns nil if there is no response.
func (m *member) send(epoch int32) *kmsg.ConsumerGroupHeartbeatResponse {
	ctx, cancel := context.WithTimeout(m.load.ctx, time.Second)
	defer cancel()
	if m.node == 0 {
		node, ok := m.load.coordinator(ctx, m.client, memberGroup)
		if !ok {
			return nil
		}
		m.node = node
	}
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	req.Group, req.MemberID, req.MemberEpoch = memberGroup, m.id, epoch
	req.SubscribedTopicNames, req.RebalanceTimeoutMillis = []string{topic}, int32(time.Hour.Milliseconds())
	req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	if len(m.partitions) > 0 {
		req.Topics = append(req.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: m.load.topicID, Partitions: m.partitions})
	}
	resp, err := req.RequestWith(ctx, brokerOf(m.client, m.node))
	if err != nil || kerr.IsRetriable(kerr.ErrorForCode(resp.ErrorCode)) {
		m.node = 0
		return nil
	}
	return resp
}

// beat sends a heartbeat and follows its response. It returns false if the member is fenced.
func (m *member) beat() bool {
	if !time.Now().Before(m.revokeAt) && !slices.Equal(m.partitions, m.assigned) {
		m.partitions = m.assigned
		m.load.ownership.update(m.id, m.holding, time.Now())
	}
	sent := time.Now()
	resp := m.send(m.epoch)
	if resp == nil || m.random.IntN(10) == 0 { // some responses are lost on purpose
		return true
	}
	switch err := kerr.ErrorForCode(resp.ErrorCode); {
	case errors.Is(err, kerr.UnknownMemberID), errors.Is(err, kerr.FencedMemberEpoch):
		m.load.ownership.fenced(m.id, err, time.Now())
		return false
	case err != nil:
		m.load.t.Errorf("heartbeat of %s in epoch %d: %v", m.id, m.epoch, err)
		return false
	}
	m.epoch, m.until = resp.MemberEpoch, sent.Add(memberSession)
	if resp.Assignment != nil {
		m.assign(resp.Assignment)
	}
	m.load.ownership.update(m.id, m.holding, time.Now())
	return true
}

// assign takes new partitions at once, and sets a time to give up the revoked ones.
func (m *member) assign(a *kmsg.ConsumerGroupHeartbeatResponseAssignment) {
	var assigned []int32
	for _, t := range a.Topics {
		assigned = append(assigned, t.Partitions...)
	}
	if slices.Sort(assigned); !slices.Equal(assigned, m.assigned) {
		m.assigned, m.revokeAt = assigned, time.Now().Add(time.Duration(m.random.Int64N(int64(longestRevoke))))
	}
	m.partitions = slices.Compact(slices.Sorted(slices.Values(slices.Concat(m.partitions, assigned))))
}

// checkMembers waits until the group has converged, and reports what was wrong since the last rest.
func (r *run) checkMembers(ctx context.Context) {
	o := &r.load.ownership
	if err := poll.Within(ctx, convergeWithin, func() error { return o.converged(time.Now()) }); err != nil {
		described, describeErr := kadm.NewClient(r.load.client()).DescribeConsumerGroups(ctx, memberGroup)
		r.t.Errorf("%v\n%+v %v\n%s", err, described, describeErr, r.state())
	}
	wrong := o.violations()
	for _, what := range wrong[:min(len(wrong), 10)] {
		r.t.Errorf("consumer group: %s", what)
	}
}

func TestOwnershipFindsEachViolation(t *testing.T) {
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	for _, tc := range []struct {
		name string
		then func(*ownership) // a, b and c have two partitions each in epoch 5, until second 10
		want string
	}{
		{"stable", func(*ownership) {}, ""},
		{"two owners", func(o *ownership) { o.update("d", holding{6, []int32{0}, at(12)}, at(9)) }, "two owners"},
		{"granted after a session", func(o *ownership) { o.update("d", holding{6, []int32{0}, at(14)}, at(11)) }, ""},
		{"a response after the own session", func(o *ownership) { o.update("d", holding{4, []int32{0}, at(3)}, at(9)) }, ""},
		{"an older epoch", func(o *ownership) { o.update("a", holding{4, []int32{0, 1}, at(10)}, at(9)) }, "goes back"},
		{"fenced in its session", func(o *ownership) { o.fenced("a", kerr.UnknownMemberID, at(9)) }, "is fenced"},
		{"a partition without owner", func(o *ownership) { o.update("a", holding{5, []int32{0}, at(10)}, at(9)) }, "does not converge"},
		{"members are behind", func(o *ownership) { o.update("a", holding{6, []int32{0, 1}, at(10)}, at(9)) }, "does not converge"},
	} {
		var o ownership
		for i, id := range []string{"a", "b", "c"} {
			o.update(id, holding{5, []int32{int32(2 * i), int32(2*i + 1)}, at(10)}, at(6))
		}
		tc.then(&o)
		wrong := o.violations()
		if err := o.converged(at(9)); err != nil {
			wrong = append(wrong, err.Error())
		}
		if ok := len(wrong) == 0; ok != (tc.want == "") || !ok && !strings.Contains(wrong[0], tc.want) {
			t.Errorf("%s: found %q, want %q", tc.name, wrong, tc.want)
		}
	}
}
