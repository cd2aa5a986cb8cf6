package controller

import (
	"context"
	"errors"
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
)

// A leader makes another in-sync replica the next leader. If it is stopping, it also leaves the ISR.
func TestHandOver(t *testing.T) {
	c, log := trio(t, "2")
	to := func(id int32) metadata.ISRChange {
		ch := proposal(log, theOne(log).ISR...)
		ch.HandOver, ch.To = true, id
		return ch
	}
	late := to(3)
	expect(t, "to 2", change(t, c, log, to(2)), nil)
	wantPartition(t, "2 leads", theOne(log), 2, []int32{1, 2, 3}, nil)
	if p := theOne(log); p.LeaderEpoch != 1 || p.PartitionEpoch != 1 {
		t.Errorf("epochs after a hand-over: %+v", p)
	}
	expect(t, "of the epoch before", change(t, c, log, late), ErrStaleLeaderEpoch)
	expect(t, "to itself", change(t, c, log, to(2)), ErrInvalidISRChange)

	expect(t, "2 is about to end", c.ResignBroker(t.Context(), 2, epochOfBroker(log, 2), false), nil)
	wantPartition(t, "it leads until it has handed over", theOne(log), 2, []int32{1, 2, 3}, nil)
	expect(t, "to 3", change(t, c, log, to(3)), nil)
	wantPartition(t, "3 leads", theOne(log), 3, []int32{1, 3}, nil)

	again := to(1)
	expect(t, "1 restarts", restart(t, c, 1, 1, true), nil)
	expect(t, "to another incarnation", change(t, c, log, again), ErrIneligibleReplica)
	ahead := to(1)
	ahead.BrokerEpochs[0] += 100
	ahead.BrokerEpochs[1] += 100
	if _, err := c.ChangeISR(t.Context(), 3, epochOfBroker(log, 3), []metadata.ISRChange{ahead}); !errors.Is(err, metalog.ErrNotController) {
		t.Errorf("to an incarnation that the controller does not know: %v", err)
	}
	away := to(1)
	expect(t, "to one that is not in service yet", change(t, c, log, away), ErrIneligibleReplica)
	unfence(t, c, log, 1)
	expect(t, "the same, late", change(t, c, log, away), ErrStalePartitionEpoch)
	wantPartition(t, "3 leads still", theOne(log), 3, []int32{1, 3}, nil)
	expect(t, "to 1", change(t, c, log, to(1)), nil)
	wantPartition(t, "1 leads", theOne(log), 1, []int32{1, 3}, nil)
}

// The election of a preferred leader is a hand-over by the current leader. Without a leader in service it is
// immediate.
func TestPreferredElectionHandsOver(t *testing.T) {
	c, log := trio(t, "1")
	one := []TopicPartition{{"t", 0}}
	elect := func(what string, want error) {
		t.Helper()
		results, err := c.ElectLeaders(t.Context(), ElectPreferred, one)
		if err != nil || len(results) != 1 {
			t.Fatal(results, err)
		}
		expect(t, what, results[0].Err, want)
	}
	elect("it leads", ErrElectionNotNeeded)
	ch := proposal(log, 1, 2, 3)
	ch.HandOver, ch.To = true, 2
	expect(t, "to 2", change(t, c, log, ch), nil)
	asks := c.askLeader
	c.askLeader = nil // would panic: no leader must be asked
	fence(t, c, log, 2)
	wantPartition(t, "2 went", theOne(log), 1, []int32{1, 3}, nil)
	ch = proposal(log, 1, 3)
	ch.HandOver, ch.To = true, 3
	expect(t, "to 3", change(t, c, log, ch), nil)
	c.askLeader = func(context.Context, int32, []metadata.HandOver) ([]error, error) {
		return nil, errors.New("not reached")
	}
	elect("the leader is not reached", ErrPreferredLeaderNotUp)
	wantPartition(t, "3 leads", theOne(log), 3, []int32{1, 3}, nil)
	c.askLeader = asks
	elect("handed over", nil)
	wantPartition(t, "1 leads", theOne(log), 1, []int32{1, 3}, nil)
}

// If this node loses the metadata log after leaders were asked, partitions may have been handed over: the outcome is unknown.
func TestElectionInterruptedAfterHandOver(t *testing.T) {
	c, log := trio(t, "1")
	ch := proposal(log, 1, 2, 3)
	ch.HandOver, ch.To = true, 2
	expect(t, "to 2", change(t, c, log, ch), nil)
	asks := c.askLeader
	c.askLeader = func(ctx context.Context, leader int32, moves []metadata.HandOver) ([]error, error) {
		defer func() { log.fail = metalog.ErrNotController }()
		return asks(ctx, leader, moves)
	}
	_, err := c.ElectLeaders(t.Context(), ElectPreferred, []TopicPartition{{"t", 0}})
	if !errors.Is(err, metalog.ErrUnknownOutcome) || errors.Is(err, metalog.ErrNotController) {
		t.Errorf("the error is %v", err)
	}
}
