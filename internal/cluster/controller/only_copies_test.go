package controller

import (
	"context"
	"slices"
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/uuid"
)

// busyQuorum counts the attempts to change the voters, and refuses them.
type busyQuorum struct{ changes int }

func (*busyQuorum) Status() metalog.Status { return metalog.Status{} }

func (q *busyQuorum) ChangeVoters(context.Context, []metalog.Member) (int64, error) {
	q.changes++
	return 0, metalog.ErrBusy
}

// No request gives up the disk with an only copy, also of a topic in the trash, unless it accepts the loss of that partition.
func TestOnlyCopiesAreGuarded(t *testing.T) {
	w := newWorld(t, 3)
	w.topic("safe", 3, 3, gib)
	w.topic("single", 3, 1, gib)
	w.topic("deleted", 3, 1, gib)
	if _, err := w.c.DeleteTopics(t.Context(), []TopicRef{{Name: "deleted"}}); err != nil {
		t.Fatal(err)
	}
	fence(t, w.c, w.log, 3)
	w.down[3] = true
	only := w.log.Image().OnlyCopies(3)
	if len(only) != 2 || only[0].Topic != "single" || !only[0].Single || only[0].Trashed || only[1].Topic != "deleted" || !only[1].Trashed {
		t.Fatalf("%+v", only)
	}
	quorum := &busyQuorum{}
	w.c.quorum = quorum
	w.c.inspect = func(context.Context, int32, string) (Applicant, error) {
		return Applicant{NodeID: 3, DiskID: uuid.UUID{33}, MetadataVersion: metadata.LatestVersion}, nil
	}
	wal := []metadata.Endpoint{{Listener: metadata.ListenerWAL, Host: "h", Port: 2}}
	replace := func(accepted ...metadata.OnlyCopy) error {
		_, err := w.c.ReplaceDisk(t.Context(), 3, wal, func(c metadata.OnlyCopy) bool { return slices.Contains(accepted, c) })
		return err
	}
	before := w.log.Image().Offset()
	expect(t, "nothing accepted", replace(), ErrPlanRefused)
	expect(t, "the trash not accepted", replace(only[0]), ErrPlanRefused)
	expect(t, "UnregisterBroker", w.c.UnregisterBroker(t.Context(), 3), ErrBrokerHoldsReplicas)
	expect(t, "AddRaftVoter", w.c.AddVoter(t.Context(), metadata.Voter{NodeID: 3, DiskID: uuid.UUID{33}}, wal), ErrNodeExists)
	_, err := w.c.StartOperation(t.Context(), NewOperation{Kind: metadata.OperationRemoveNode, Node: 3, Force: true}, false)
	expect(t, "remove-node", err, ErrPlanRefused)
	if w.log.Image().Offset() != before || quorum.changes > 0 {
		t.Errorf("refusals have changed the metadata, or the voters %d times", quorum.changes)
	}
	if err := replace(only...); err != nil && quorum.changes == 0 {
		t.Errorf("all accepted: %v", err)
	}
}

// Two nodes of a partition are down, and both could lead it. Either disk may be the one that is really lost.
func TestEligibleReplicaIsNoCopy(t *testing.T) {
	w := newWorld(t, 3)
	mustCreate(t, w.c, topic("t", 1, 2, "min.insync.replicas", "2"))
	replicas := w.log.Image().Topic("t").Partitions[0].Replicas
	fence(t, w.c, w.log, replicas[0])
	if only := w.log.Image().OnlyCopies(replicas[0]); len(only) > 0 {
		t.Errorf("while the other replica leads: %+v", only)
	}
	fence(t, w.c, w.log, replicas[1])
	im := w.log.Image()
	expect(t, "both are down", checkLoss(im, im.Node(replicas[0]), nil), ErrPlanRefused)
	barred := *im.Node(replicas[0])
	barred.DiskID = metadata.NewLostDisk()
	expect(t, "the disk is barred already", checkLoss(im, &barred, nil), nil)
}
