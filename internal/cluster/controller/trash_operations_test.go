package controller

import (
	"errors"
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// Node 4 is down. Deleted topics have their only copy there, one of two copies, and a reassignment that leads there. Another one has lost its only copy.
func TestOperationsDoNotWaitForTheTrash(t *testing.T) {
	for _, kind := range []metadata.OperationKind{metadata.OperationRepair, metadata.OperationRebalance} {
		t.Run(string(kind), func(t *testing.T) {
			w := newWorld(t, 3)
			w.topic("kept", 6, 2, gib)
			w.addNode(4)
			move := func(name string, to ...int32) {
				errs, err := w.c.ReassignPartitions(t.Context(), []Reassignment{{TopicPartition{name, 0}, to}}, false)
				expect(t, "reassign", errors.Join(append(errs, err)...), nil)
			}
			for _, name := range []string{"only", "pair", "moving", "lost"} {
				w.topic(name, 1, 1, gib)
			}
			move("only", 4)
			move("pair", 4, 1)
			w.until("the replicas have moved", func(im *metadata.Image) bool { return !reassigning(im) })
			move("moving", 4)
			fence(t, w.c, w.log, 4)
			w.down[4] = true
			lost := w.log.Image().Topic("lost")
			p := lost.Partitions[0]
			w.commit(&metadata.SetLeader{Name: lost.Name, TopicID: lost.ID, Leader: metadata.NoLeader, LeaderEpoch: p.LeaderEpoch + 1, PartitionEpoch: p.PartitionEpoch + 1})
			mustDelete(t, w.c, "only", "pair", "moving", "lost")

			w.addNode(5)            // work for the rebalance
			fence(t, w.c, w.log, 2) // and for the repair
			expect(t, "node 2 is back", w.c.UnfenceBroker(t.Context(), 2, epochOfBroker(w.log, 2)), nil)
			w.ended(w.start(kind, -1).ID, metadata.OperationDone)
			if got := w.log.Image().TrashSize().Topics; got != 4 {
				t.Errorf("%d topics are left in the trash", got)
			}
		})
	}
}
