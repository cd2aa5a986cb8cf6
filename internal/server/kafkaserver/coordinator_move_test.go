package kafkaserver

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/testkit/poll"
)

// FindCoordinator does not return a broker that appears to have failed while a new leader is expected, and waits no longer than its limit.
func TestCoordinatorThatSeemsDead(t *testing.T) { virtual(t, testCoordinatorThatSeemsDead) }

func testCoordinatorThatSeemsDead(t *testing.T) {
	tr := newTrio(t)
	tr.topicOn("t", 2, 3)
	s := tr.nodes[0]
	topic := s.image().Topic("t")
	look := func(within time.Duration) (int32, time.Duration, error) {
		began := time.Now()
		node, err := s.finder.settledLeader(t.Context(), topic, 0, began.Add(within))
		return node, time.Since(began), err
	}
	if node, took, err := look(5 * time.Second); node != 2 || err != nil || took > 2*time.Second {
		t.Errorf("nobody seems dead: node %d, %v, after %v", node, err, took)
	}
	s.suspects.Store(&[]int32{2})
	if node, took, err := look(200 * time.Millisecond); node != 2 || err != nil || took < 200*time.Millisecond {
		t.Errorf("a suspect that stays the leader: node %d, %v, after %v", node, err, took)
	}
	time.AfterFunc(100*time.Millisecond, func() { tr.setLeader("t", 3, 3) })
	if node, took, err := look(10 * time.Second); node != 3 || err != nil || took > 8*time.Second {
		t.Errorf("another one leads: node %d, %v, after %v", node, err, took)
	}
	tr.setLeader("t", metadata.NoLeader, 3)
	if _, took, err := look(200 * time.Millisecond); !errors.Is(err, statelog.ErrNotAvailable) || took < 200*time.Millisecond {
		t.Errorf("nobody leads: %v, after %v", err, took)
	}
	if _, _, err := look(0); !errors.Is(err, statelog.ErrNotAvailable) {
		t.Errorf("no time to wait: %v", err)
	}
}

// Producers that request IDs while there is no controller do not wait for one another.
func TestProducerIDsWithoutController(t *testing.T) { virtual(t, testProducerIDsWithoutController) }

func testProducerIDsWithoutController(t *testing.T) {
	tr := newTrio(t)
	s := tr.nodes[1]
	poll.True(t, hangGuard, "the registration", func() bool { return s.image().Broker(s.id) != nil })
	s.off.Store(true)
	ctx, cancel := context.WithCancel(t.Context())
	first := make(chan error, 1)
	go func() {
		_, err := s.NextProducerID(ctx)
		first <- err
	}()
	poll.True(t, hangGuard, "a request for a block of IDs", func() bool { return len(s.producerIDs.turn) != 0 })
	impatient, stop := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer stop()
	began := time.Now()
	if _, err := s.NextProducerID(impatient); !errors.Is(err, context.DeadlineExceeded) || time.Since(began) > producerIDWait/2 {
		t.Errorf("the second one: %v after %v", err, time.Since(began))
	}
	cancel()
	if err := <-first; err == nil {
		t.Error("a producer id without a controller")
	}
	s.off.Store(false)
	a, err := s.NextProducerID(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if b, err := s.NextProducerID(t.Context()); err != nil || a == b {
		t.Errorf("ids %d and %d: %v", a, b, err)
	}
}
