package controller

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// movers returns a cluster of metadata.version 1 with brokers 1 to 6 and the topic "t", whose partition has
// the given replicas, all in sync, and is led by the first. min.insync.replicas is 2.
func movers(t testing.TB, replicas ...int32) (*Controller, *memoryLog) {
	t.Helper()
	c, log := cluster(t, 6, map[string]string{"min.insync.replicas": "2"})
	_, err := log.Propose(t.Context(), func(*metadata.Image) ([]metadata.Event, error) {
		return []metadata.Event{&metadata.ClusterFounded{ClusterID: "c", MetadataVersion: 1, Founders: []metadata.Voter{{NodeID: 1, DiskID: [16]byte{1}}}}}, nil
	})
	if err != nil {
		t.Fatal(err)
	}
	n := topic("t", Default, Default)
	n.Assignment = []Assignment{{0, replicas}}
	mustCreate(t, c, n)
	return c, log
}

func reassignTo(t testing.TB, c *Controller, replicas ...int32) error {
	t.Helper()
	errs, err := c.ReassignPartitions(t.Context(), []Reassignment{{TopicPartition{"t", 0}, replicas}}, false)
	if err != nil || len(errs) != 1 {
		t.Fatal(errs, err)
	}
	return errs[0]
}

func wantReplicas(t testing.TB, what string, p *metadata.Partition, replicas, adding, removing []int32) {
	t.Helper()
	if !slices.Equal(p.Replicas, replicas) || !slices.Equal(p.Adding, adding) || !slices.Equal(p.Removing, removing) {
		t.Errorf("%s: replicas %v, adding %v, removing %v; want %v, %v, %v", what, p.Replicas, p.Adding, p.Removing, replicas, adding, removing)
	}
}

// All replicas move. The leader hands over when the new ones are in sync, and that ends the reassignment in one
// leader epoch.
func TestReassignAll(t *testing.T) {
	c, log := movers(t, 1, 2, 3)
	expect(t, "start", reassignTo(t, c, 4, 5, 6), nil)
	wantReplicas(t, "started", theOne(log), []int32{4, 5, 6, 1, 2, 3}, []int32{4, 5, 6}, []int32{1, 2, 3})
	expect(t, "the same again", reassignTo(t, c, 4, 5, 6), nil)
	if p := theOne(log); p.PartitionEpoch != 1 || p.LeaderEpoch != 0 {
		t.Errorf("%+v", p)
	}
	expect(t, "5 and 6 have caught up", change(t, c, log, proposal(log, 1, 2, 3, 5, 6)), nil)
	if failed, err := c.endReassignments(t.Context()); failed != 0 || err != nil || theOne(log).PartitionEpoch != 2 {
		t.Errorf("ended without 4: %+v, %d, %v", theOne(log), failed, err)
	}
	expect(t, "4 has caught up", change(t, c, log, proposal(log, 1, 2, 3, 4, 5, 6)), nil)
	wantReplicas(t, "1 has not handed over", theOne(log), []int32{4, 5, 6, 1, 2, 3}, []int32{4, 5, 6}, []int32{1, 2, 3})

	asks := c.askLeader
	c.askLeader = func(context.Context, int32, []metadata.HandOver) ([]error, error) {
		return nil, errors.New("not reached")
	}
	if failed, err := c.endReassignments(t.Context()); failed != 1 || err != nil || theOne(log).Leader != 1 {
		t.Errorf("the leader did not hand over: %+v, %d, %v", theOne(log), failed, err)
	}
	c.askLeader = asks
	if failed, err := c.endReassignments(t.Context()); failed != 0 || err != nil {
		t.Error(failed, err)
	}
	wantReplicas(t, "ended", theOne(log), []int32{4, 5, 6}, nil, nil)
	wantPartition(t, "ended", theOne(log), 4, []int32{4, 5, 6}, nil)
	if p := theOne(log); p.LeaderEpoch != 1 || p.AddedIn(4) != 1 {
		t.Errorf("%+v", p)
	}
}

// A reassignment that keeps the leader ends with the change of the ISR that makes it possible.
func TestReassignEndsWithTheISR(t *testing.T) {
	c, log := movers(t, 1, 2, 3)
	expect(t, "replace 3", reassignTo(t, c, 2, 1, 4), nil)
	expect(t, "4 has caught up", change(t, c, log, proposal(log, 1, 2, 3, 4)), nil)
	wantReplicas(t, "ended", theOne(log), []int32{2, 1, 4}, nil, nil)
	wantPartition(t, "ended", theOne(log), 1, []int32{1, 2, 4}, nil)
	if p := theOne(log); p.LeaderEpoch != 1 {
		t.Errorf("3 left without a new leader epoch: %+v", p)
	}
	expect(t, "reorder", reassignTo(t, c, 1, 4, 2), nil)
	wantReplicas(t, "reordered", theOne(log), []int32{1, 4, 2}, nil, nil)
	expect(t, "shrink", reassignTo(t, c, 1, 2), nil)
	wantPartition(t, "shrunk at once", theOne(log), 1, []int32{1, 2}, nil)
	wantReplicas(t, "shrunk at once", theOne(log), []int32{1, 2}, nil, nil)
}

// After another target was given, cancelling still returns to the replicas before the first one.
func TestReassignElsewhereAndCancel(t *testing.T) {
	c, log := movers(t, 1, 2, 3)
	expect(t, "cancel nothing", reassignTo(t, c), ErrNoReassignment)
	expect(t, "to 4 5", reassignTo(t, c, 4, 5), nil)
	expect(t, "4 has caught up", change(t, c, log, proposal(log, 1, 2, 3, 4)), nil)
	expect(t, "to 6 instead", reassignTo(t, c, 1, 6), nil)
	p := theOne(log)
	wantReplicas(t, "4 is in sync and stays, 5 leaves", p, []int32{1, 6, 2, 3, 4}, []int32{6}, []int32{2, 3, 4})
	if p.LeaderEpoch != 1 || p.AddedIn(4) != 1 || p.AddedIn(6) < 3 {
		t.Errorf("%+v", p)
	}
	expect(t, "3 lags", change(t, c, log, proposal(log, 1, 2, 4)), nil)
	expect(t, "cancel", reassignTo(t, c), nil)
	wantReplicas(t, "without 4, fewer would be in sync", theOne(log), []int32{1, 2, 3, 4}, nil, []int32{4})
	expect(t, "3 is back", change(t, c, log, proposal(log, 1, 2, 3, 4)), nil)
	wantReplicas(t, "cancelled", theOne(log), []int32{1, 2, 3}, nil, nil)
	wantPartition(t, "cancelled", theOne(log), 1, []int32{1, 2, 3}, nil)
}

// If the leader that has to leave is down, another replica takes over without a hand-over.
func TestReassignWithoutLeader(t *testing.T) {
	c, log := movers(t, 1, 2)
	expect(t, "to 3", reassignTo(t, c, 3), nil)
	fence(t, c, log, 2)
	expect(t, "3 has caught up", change(t, c, log, proposal(log, 1, 3)), nil)
	fence(t, c, log, 1)
	if failed, err := c.endReassignments(t.Context()); failed != 0 || err != nil {
		t.Error(failed, err)
	}
	wantReplicas(t, "ended", theOne(log), []int32{3}, nil, nil)
	wantPartition(t, "ended", theOne(log), 3, []int32{3}, nil)
}

// While the other replicas are away, records are acknowledged by the one that leaves and the one that comes. If the reassignment ended, only the
// latter would have them, and the loss of its disk would leave no replica that can lead.
func TestReassignmentKeepsSecondCopy(t *testing.T) {
	c, log := movers(t, 1, 2, 3)
	expect(t, "replace 1 by 4", reassignTo(t, c, 4, 2, 3), nil)
	fence(t, c, log, 2, 3)
	expect(t, "4 has caught up", change(t, c, log, proposal(log, 1, 4)), nil)
	if failed, err := c.endReassignments(t.Context()); failed != 0 || err != nil {
		t.Error(failed, err)
	}
	fence(t, c, log, 4)
	wantPartition(t, "4 is lost", theOne(log), 1, []int32{1}, []int32{4})
	unfence(t, c, log, 2, 4)
	expect(t, "2 and 4 are back", change(t, c, log, proposal(log, 1, 2, 4)), nil)
	if failed, err := c.endReassignments(t.Context()); failed != 0 || err != nil {
		t.Error(failed, err)
	}
	wantReplicas(t, "ended", theOne(log), []int32{4, 2, 3}, nil, nil)
	wantPartition(t, "ended", theOne(log), 4, []int32{2, 4}, nil)
}

// While a partition with one replica moves, min.insync.replicas=2 does not apply to it yet.
func TestMinISRWhileReassigning(t *testing.T) {
	c, log := movers(t, 1)
	expect(t, "to 2 3", reassignTo(t, c, 2, 3), nil)
	fence(t, c, log, 1)
	wantPartition(t, "the only replica is down", theOne(log), metadata.NoLeader, []int32{1}, nil)
}

func TestReassignRefuses(t *testing.T) {
	c, log := movers(t, 1, 2, 3)
	for _, tt := range []struct {
		r    Reassignment
		want error
	}{
		{Reassignment{TopicPartition{"u", 0}, []int32{1}}, ErrUnknownTopic},
		{Reassignment{TopicPartition{"t", 1}, []int32{1}}, ErrUnknownTopic},
		{Reassignment{TopicPartition{"t", 0}, []int32{}}, ErrInvalidReplicaAssignment},
		{Reassignment{TopicPartition{"t", 0}, []int32{1, 1, 2}}, ErrInvalidReplicaAssignment},
		{Reassignment{TopicPartition{"t", 0}, []int32{1, 2, 9}}, ErrInvalidReplicaAssignment},
		{Reassignment{TopicPartition{"t", 0}, []int32{1, 2}}, ErrInvalidReplicationFactor},
	} {
		errs, err := c.ReassignPartitions(t.Context(), []Reassignment{tt.r}, true)
		if err != nil || len(errs) != 1 || !errors.Is(errs[0], tt.want) {
			t.Errorf("%+v: %v, %v, want %v", tt.r, errs, err, tt.want)
		}
	}
	if p := theOne(log); p.PartitionEpoch != 0 {
		t.Errorf("a refused request changed %+v", p)
	}
	old, _ := trio(t, "2")
	expect(t, "metadata.version 0", reassignTo(t, old, 1, 2), metadata.ErrVersion)
}

// In every state of every reassignment among five brokers: if all replicas are in sync it ends, and no
// reassignment ends with fewer in-sync replicas than before it, or than the target has, or with fewer than
// min.insync.replicas.
func TestReassignmentsEndWhenSafe(t *testing.T) {
	_, log := movers(t, 1)
	im := log.Image()
	sets := func(of []int32) (all [][]int32) {
		for bits := 1; bits < 1<<len(of); bits++ {
			var s []int32
			for i, id := range of {
				if bits>>i&1 == 1 {
					s = append(s, id)
				}
			}
			all = append(all, s)
		}
		return all
	}
	ends := 0
	for _, original := range sets([]int32{1, 2, 3, 4, 5}) {
		for _, target := range sets([]int32{1, 2, 3, 4, 5}) {
			if len(original) > 3 || len(target) > 3 || slices.Equal(original, target) {
				continue
			}
			_, p := retarget(im, im.Topic("t"), 0, &metadata.Partition{Replicas: original}, target)
			for _, isr := range sets(p.Replicas) {
				p.ISR, p.Leader = isr, isr[0]
				e, ok := endOf(im, "t", p)
				if !ok && len(isr) == len(p.Replicas) {
					t.Fatalf("%v to %v does not end with all in sync", original, target)
				}
				if !ok {
					continue
				}
				ends++
				before := len(withoutAll(slices.Clone(isr), p.Adding))
				if len(e.isr) < min(max(before, 2), len(target)) || !slices.Contains(e.isr, e.leader) || len(withoutAll(slices.Clone(e.isr), target)) > 0 {
					t.Fatalf("%v to %v with ISR %v ends with %+v", original, target, isr, e)
				}
			}
		}
	}
	if ends < 1000 {
		t.Errorf("only %d states", ends)
	}
}
