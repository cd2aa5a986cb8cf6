package bench

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
	"github.com/chronik-io/chronik/internal/uuid"
)

const (
	// commitEvery is the time between the commits of a member while a fault is measured, and so the resolution of the pause.
	commitEvery = 100 * time.Millisecond
	// rebalanceTimeoutMs is the default of Kafka's clients.
	rebalanceTimeoutMs = 300_000
	noNode             = -1
)

// member is a member of mode rebalance. It speaks the group's protocol as Kafka's clients do, on connections of its own. A client of the
// library would keep the state of every partition of the topic, which is gigabytes for hundreds of members. One goroutine uses it at a time.
type member struct {
	load        *rebalance
	number      int
	kafka       *kgo.Client
	coordinator int32
	id          string
	epoch       int32 // or generation; 0 to join
	partitions  []int32
	sent        bool // a request may have made it a member
	subscribed  bool // the coordinator has its subscription
	confirmed   bool // the coordinator has its partitions
}

func newMember(b *rebalance, number int, kc *kgo.Client) *member {
	m := &member{load: b, number: number, kafka: kc, coordinator: noNode}
	if b.run.o.Protocol != metaclient.ClassicGroup {
		id := uuid.New()
		m.id = base64.RawURLEncoding.EncodeToString(id[:])
	}
	return m
}

// findCoordinator returns the id and the address of the coordinator of a group.
func findCoordinator(ctx context.Context, kc *kgo.Client, group string) (int32, string, error) {
	resp, err := (&kmsg.FindCoordinatorRequest{CoordinatorKey: group, CoordinatorKeys: []string{group}}).RequestWith(ctx, kc)
	if err != nil {
		return noNode, "", err
	}
	c := kmsg.FindCoordinatorResponseCoordinator{NodeID: resp.NodeID, Host: resp.Host, Port: resp.Port, ErrorCode: resp.ErrorCode}
	if len(resp.Coordinators) > 0 {
		c = resp.Coordinators[0]
	}
	if err := kerr.ErrorForCode(c.ErrorCode); err != nil {
		return noNode, "", err
	}
	return c.NodeID, net.JoinHostPort(c.Host, strconv.Itoa(int(c.Port))), nil
}

// Request implements kmsg.Requestor. It sends a request to the coordinator, once.
func (m *member) Request(ctx context.Context, req kmsg.Request) (resp kmsg.Response, err error) {
	if m.coordinator == noNode {
		if m.coordinator, _, err = findCoordinator(ctx, m.kafka, m.load.run.groupName()); err != nil {
			return nil, err
		}
	}
	if resp, err = m.kafka.Broker(int(m.coordinator)).Request(ctx, req); err != nil {
		m.coordinator = noNode
	}
	return resp, err
}

// check returns the error of a response, and forgets a node that is not the coordinator.
func (m *member) check(code int16) error {
	if code == kerr.NotCoordinator.Code || code == kerr.CoordinatorNotAvailable.Code {
		m.coordinator = noNode
	}
	return kerr.ErrorForCode(code)
}

// mayRetry reports whether a member repeats a request after an error. Those of connections have too many types to list.
func mayRetry(err error) bool {
	if refusal, ok := errors.AsType[*kerr.Error](err); ok {
		return refusal.Retriable
	}
	_, ours := errors.AsType[*cli.Error](err)
	return !ours
}

// connect opens the connection to the coordinator, and returns an error if that has not loaded its groups yet.
func (m *member) connect(ctx context.Context) error {
	resp, err := (&kmsg.DescribeGroupsRequest{Groups: []string{m.load.run.groupName()}}).RequestWith(ctx, m)
	if err != nil || len(resp.Groups) == 0 || resp.Groups[0].ErrorCode == kerr.GroupIDNotFound.Code {
		return err
	}
	return m.check(resp.Groups[0].ErrorCode)
}

// live sends heartbeats until the context ends, and commits if a fault is measured.
func (m *member) live(ctx context.Context) {
	r := m.load.run
	var stable <-chan struct{}
	if r.o.Fault != "" && r.o.Protocol != metaclient.ShareGroup {
		stable = m.load.view.stable
	}
	heartbeats := time.NewTimer(0)
	defer heartbeats.Stop()
	var commits <-chan time.Time
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-heartbeats.C:
			heartbeats.Reset(m.step(ctx, kindHeartbeat, m.heartbeat))
		case <-stable: // the members take turns
			stable, commits = nil, time.After(commitEvery*time.Duration(m.number)/time.Duration(r.o.Consumers))
		case <-commits:
			wait := commitEvery
			if len(m.partitions) > 0 {
				wait = m.step(ctx, kindCommit, m.commit)
			}
			commits = time.After(wait)
		}
	}
}

// step sends a request, records its outcome, and returns the time until the next one of its kind.
func (m *member) step(ctx context.Context, kind requestKinds, send func(context.Context) (time.Duration, error)) time.Duration {
	r := m.load.run
	sent := r.clock.now()
	wait, err := send(ctx)
	switch {
	case err == nil:
		m.load.view.succeeded(m.number, kind, m.coordinator, sent, r.clock.now())
		return wait
	case ctx.Err() != nil:
	case mustRejoin(err) && kind == kindHeartbeat:
		if errors.Is(err, kerr.UnknownMemberID) && r.o.Protocol == metaclient.ClassicGroup {
			m.id = ""
		}
		m.subscribed, m.confirmed = false, false
		m.take(0, nil)
		return 0
	case mustRejoin(err), mayRetry(err): // the next heartbeat finds out why a commit was refused
		m.subscribed, m.confirmed = false, false
		m.load.retries.Add(1)
	default:
		r.abort(&cli.Error{Code: metaclient.Code(err), What: "take part in group " + r.groupName(), Err: errors.New(metaclient.Cause(err))})
	}
	return groupRetry
}

func mustRejoin(err error) bool {
	return slices.ContainsFunc([]error{kerr.RebalanceInProgress, kerr.IllegalGeneration, kerr.UnknownMemberID, kerr.FencedMemberEpoch, kerr.StaleMemberEpoch},
		func(e error) bool { return errors.Is(err, e) })
}

// take makes an epoch and sorted partitions those of the member.
func (m *member) take(epoch int32, partitions []int32) {
	m.epoch, m.partitions = epoch, partitions
	m.load.view.assigned(m.number, epoch, partitions, m.load.run.clock.now())
}

// adopt checks an assignment of the coordinator and takes it.
func (m *member) adopt(epoch int32, partitions []int32) error {
	partitions = slices.Compact(slices.Sorted(slices.Values(partitions)))
	if n := len(partitions); n > 0 && (partitions[0] < 0 || int(partitions[n-1]) >= m.load.run.partitions) {
		return cli.Failf("a member got a partition that %s did not have at the start", m.load.run.topic)
	}
	m.confirmed = m.confirmed && slices.Equal(partitions, m.partitions)
	m.take(epoch, partitions)
	return nil
}

// heartbeat joins the group or sends a heartbeat. It returns the time until the next one.
func (m *member) heartbeat(ctx context.Context) (time.Duration, error) {
	m.sent = true
	switch m.load.run.o.Protocol {
	case metaclient.ConsumerGroup:
		return m.consumerHeartbeat(ctx)
	case metaclient.ShareGroup:
		return m.shareHeartbeat(ctx)
	}
	return m.classicHeartbeat(ctx)
}

// consumerHeartbeat sends only what has changed. It confirms a new assignment at once, and otherwise waits as long as the coordinator says.
func (m *member) consumerHeartbeat(ctx context.Context) (time.Duration, error) {
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	req.Group, req.MemberID, req.MemberEpoch = m.load.run.groupName(), m.id, m.epoch
	if !m.subscribed {
		req.SubscribedTopicNames, req.RebalanceTimeoutMillis = []string{m.load.run.topic}, rebalanceTimeoutMs
	}
	if !m.confirmed {
		req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		if len(m.partitions) > 0 {
			req.Topics = append(req.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: m.load.topicID, Partitions: m.partitions})
		}
	}
	resp, err := req.RequestWith(ctx, m)
	if err != nil {
		return 0, err
	}
	if err := m.check(resp.ErrorCode); err != nil || m.epoch < 0 {
		return 0, err
	}
	m.subscribed, m.confirmed = true, true
	partitions := m.partitions
	if resp.Assignment != nil {
		partitions = nil
		for _, t := range resp.Assignment.Topics {
			partitions = append(partitions, t.Partitions...)
		}
	}
	if err := m.adopt(resp.MemberEpoch, partitions); err != nil || !m.confirmed {
		return 0, err
	}
	return time.Duration(resp.HeartbeatIntervalMillis) * time.Millisecond, nil
}

func (m *member) shareHeartbeat(ctx context.Context) (time.Duration, error) {
	req := kmsg.NewPtrShareGroupHeartbeatRequest()
	req.GroupID, req.MemberID, req.MemberEpoch = m.load.run.groupName(), m.id, m.epoch
	if !m.subscribed {
		req.SubscribedTopicNames = []string{m.load.run.topic}
	}
	resp, err := req.RequestWith(ctx, m)
	if err != nil {
		return 0, err
	}
	if err := m.check(resp.ErrorCode); err != nil || m.epoch < 0 {
		return 0, err
	}
	m.subscribed = true
	partitions := m.partitions
	if resp.Assignment != nil {
		partitions = nil
		for _, t := range resp.Assignment.TopicPartitions {
			partitions = append(partitions, t.Partitions...)
		}
	}
	return time.Duration(resp.HeartbeatIntervalMillis) * time.Millisecond, m.adopt(resp.MemberEpoch, partitions)
}

// commit commits offset 0 for the member's partitions.
func (m *member) commit(ctx context.Context) (time.Duration, error) {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group, req.MemberID, req.Generation = m.load.run.groupName(), m.id, m.epoch
	t := kmsg.OffsetCommitRequestTopic{Topic: m.load.run.topic, TopicID: m.load.topicID}
	for _, p := range m.partitions {
		t.Partitions = append(t.Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: p, LeaderEpoch: -1})
	}
	req.Topics = append(req.Topics, t)
	resp, err := req.RequestWith(ctx, m)
	if err != nil {
		return 0, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != len(m.partitions) {
		return 0, cli.Failf("the answer to a commit lacks partitions")
	}
	for _, p := range resp.Topics[0].Partitions {
		if err := m.check(p.ErrorCode); err != nil {
			return 0, fmt.Errorf("commit: %w", err)
		}
	}
	return commitEvery, nil
}

// leave leaves the group, if the member may have joined it.
func (m *member) leave(ctx context.Context) error {
	if !m.sent || m.id == "" {
		return nil
	}
	if m.load.run.o.Protocol == metaclient.ClassicGroup {
		return m.leaveClassic(ctx)
	}
	m.epoch, m.subscribed, m.confirmed = -1, true, true
	_, err := m.heartbeat(ctx)
	return err
}
