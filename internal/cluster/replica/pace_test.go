package replica

import (
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/uuid"
)

// trickle appends five records per second on node 1 until the test ends.
func (n *network) trickle(topic uuid.UUID) {
	r, done := n.replica(1, topic), make(chan struct{})
	n.t.Cleanup(func() { <-done })
	go func() {
		defer close(done)
		every(n.t.Context(), 200*time.Millisecond, func() { n.produce(r, "x", false) })
	}()
}

// slowDisk makes each sync of a node take a second, until the rule is removed or the node is restarted.
func (n *network) slowDisk(node int32) *vfs.Injected {
	rule := n.nodes[node].disk.Inject(vfs.Rule{Ops: vfs.OpSync, Delay: time.Second})
	n.t.Cleanup(rule.Remove)
	return rule
}

func TestSlowFollowerLeavesAndReturns(t *testing.T) {
	withTopic(t, metadata.LatestVersion, func(t *testing.T, n *network, id uuid.UUID) {
		n.trickle(id)
		slow := n.slowDisk(3)
		n.after(8*time.Second, 1, 1, 2, 3)
		n.after(6*time.Second, 1, 1, 2)
		n.wantTroubles(1, chronikapi.Trouble{Cause: chronikapi.TroubleSlowFollower, NodeID: 3, Peer: 1, Excluded: true})
		began := time.Now()
		if err := ended(t, n.produce(n.replica(1, id), "fast", true)); err != nil || time.Since(began) > 0 {
			t.Fatalf("a record waits %v on the simulated clock: %v", time.Since(began), err)
		}
		slow.Remove()
		n.after(8*time.Second, 1, 1, 2)
		n.after(6*time.Second, 1, 1, 2, 3)
		n.wantTroubles(1)

		slow = n.slowDisk(3)
		n.after(14*time.Second, 1, 1, 2)
		slow.Remove()
		n.after(15*time.Second, 1, 1, 2) // the second probation is twice as long
		n.stop(3)
		n.start(3)
		n.after(2*time.Second, 1, 1, 2, 3)
	})
}

func TestSlowFollowerJoinsWhenItIsNeeded(t *testing.T) {
	withTopic(t, metadata.LatestVersion, func(t *testing.T, n *network, id uuid.UUID) {
		n.trickle(id)
		n.slowDisk(3)
		n.after(14*time.Second, 1, 1, 2)
		n.separate(1, 2)
		n.after(5*time.Second, 1, 1, 3)
		if err := ended(t, n.produce(n.replica(1, id), "slow", true)); err != nil {
			t.Fatal(err)
		}
	})
}

func TestSlowDisksThatMoveNothing(t *testing.T) {
	for name, tt := range map[string]struct {
		slow []int32
		want []chronikapi.Trouble
	}{
		"all":            {slow: []int32{1, 2, 3}},
		"both followers": {slow: []int32{2, 3}},
		"the leader":     {slow: []int32{1}, want: []chronikapi.Trouble{{Cause: chronikapi.TroubleSlowLeader, NodeID: 1}}},
	} {
		t.Run(name, func(t *testing.T) {
			withTopic(t, metadata.LatestVersion, func(t *testing.T, n *network, id uuid.UUID) {
				n.trickle(id)
				for _, node := range tt.slow {
					n.slowDisk(node)
				}
				n.after(20*time.Second, 1, 1, 2, 3)
				n.wantTroubles(1, tt.want...)
				if epoch := n.im.Topic("t").Partitions[0].PartitionEpoch; epoch != 0 {
					t.Errorf("the partition has changed %d times", epoch)
				}
			})
		})
	}
}
