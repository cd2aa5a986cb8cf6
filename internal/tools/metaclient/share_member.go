package metaclient

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/pause"
)

const (
	// sharePause follows a failed request, and is the shortest interval of heartbeats.
	sharePause = 100 * time.Millisecond
	// shareTimeout bounds each request of a member of a share group.
	shareTimeout = 10 * time.Second
)

// sharePartition is a partition as the requests of share groups name it.
type sharePartition struct {
	topicID   [16]byte
	partition int32
}

// shareMember keeps the membership in a share group.
type shareMember struct {
	kafka     *kgo.Client
	group, id string
	topics    []string

	// Owned by run, and by leave after it has returned.
	epoch       int32
	coordinator *kgo.Broker // nil: to be looked up

	mu       sync.Mutex
	assigned []sharePartition // replaced, never changed
	err      error            // of the last heartbeat
}

// run sends heartbeats until ctx is done.
func (m *shareMember) run(ctx context.Context) {
	for {
		interval, err := m.heartbeat(ctx)
		m.mu.Lock()
		if m.epoch > 0 && (errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.FencedMemberEpoch) || errors.Is(err, kerr.GroupIDNotFound)) {
			m.epoch, m.assigned, err = 0, nil, nil // join again
		}
		m.err = err
		m.mu.Unlock()
		if pause.For(ctx, max(interval, sharePause)) != nil {
			return
		}
	}
}

// assignment returns the partitions to read, and the error of the last heartbeat.
func (m *shareMember) assignment() ([]sharePartition, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.assigned, m.err
}

// heartbeat returns the time until the next one. Each names the subscription, so that each response has the assignment.
func (m *shareMember) heartbeat(ctx context.Context) (time.Duration, error) {
	resp, err := m.send(ctx, &kmsg.ShareGroupHeartbeatRequest{GroupID: m.group, MemberID: m.id, MemberEpoch: m.epoch, SubscribedTopicNames: m.topics})
	if err != nil {
		return 0, err
	}
	m.epoch = resp.MemberEpoch
	m.mu.Lock()
	defer m.mu.Unlock()
	if resp.Assignment != nil {
		m.assigned = nil
		for _, t := range resp.Assignment.TopicPartitions {
			for _, p := range t.Partitions {
				m.assigned = append(m.assigned, sharePartition{t.TopicID, p})
			}
		}
	}
	interval := time.Duration(resp.HeartbeatIntervalMillis) * time.Millisecond
	if len(m.assigned) == 0 { // the first assignment follows when the partitions are initialised
		interval = min(interval, 5*sharePause)
	}
	return interval, nil
}

// leave tells the coordinator that the member has ended. If that fails, its session expires.
func (m *shareMember) leave(ctx context.Context) {
	_, _ = m.send(ctx, &kmsg.ShareGroupHeartbeatRequest{GroupID: m.group, MemberID: m.id, MemberEpoch: -1})
}

func (m *shareMember) send(ctx context.Context, req *kmsg.ShareGroupHeartbeatRequest) (*kmsg.ShareGroupHeartbeatResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, shareTimeout)
	defer cancel()
	if m.coordinator == nil {
		found, err := (&kmsg.FindCoordinatorRequest{CoordinatorKey: m.group}).RequestWith(ctx, m.kafka)
		if err == nil {
			err = errorWithMessage(found.ErrorCode, found.ErrorMessage)
		}
		if err != nil {
			return nil, err
		}
		m.coordinator = m.kafka.Broker(int(found.NodeID))
	}
	resp, err := req.RequestWith(ctx, m.coordinator)
	if err == nil {
		err = errorWithMessage(resp.ErrorCode, resp.ErrorMessage)
	}
	if err != nil {
		m.coordinator = nil
	}
	return resp, err
}
