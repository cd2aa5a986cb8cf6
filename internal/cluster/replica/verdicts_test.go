package replica

import (
	"errors"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// withDamagedSegment has a single node that has just found a flipped bit.
func withDamagedSegment(t *testing.T, test func(n *damagedNetwork)) {
	synctest.Test(t, func(t *testing.T) {
		n := &damagedNetwork{network: newNetwork(t, 1)}
		n.idle = true
		n.id = n.topic("t", 7, 1)
		n.fillSegments(n.replica(1, n.id), n.id, 32, 1)
		time.Sleep(time.Second)
		_, err := n.nodes[1].store.SaveHighWatermarks(n.nodes[1].store.All(), 1<<20) // or a start would rewrite the segment
		n.must(err)
		n.flip(1)
		n.readDamage(n.replica(1, n.id))
		time.Sleep(2 * rereadAfter)
		test(n)
	})
}

func TestDamageIsSavedAsSoonAsItIsReported(t *testing.T) {
	withDamagedSegment(t, func(n *damagedNetwork) {
		if !partition.LoadDamageHints(n.nodes[1].store).Unchecked() {
			n.t.Errorf("a crash would forget: %v", n.replica(1, n.id).Damaged())
		}
	})
}

func TestDamageIsUncheckedUntilItIsReadAgain(t *testing.T) {
	withDamagedSegment(t, func(n *damagedNetwork) {
		x := n.nodes[1]
		n.stop(1)
		x.faults = []vfs.Rule{{Ops: vfs.OpOpen, Pattern: "*.log", Err: syscall.EMFILE}}
		n.start(1)
		time.Sleep(3 * faultEvery)
		if !x.set.DamageUnchecked() || len(x.set.Damaged(1)) > 0 {
			n.t.Fatalf("while the segment cannot be opened: %v", x.set.Damaged(1))
		}
		x.injected[0].Remove()
		time.Sleep(2 * faultEvery)
		if x.set.DamageUnchecked() || len(x.set.Damaged(1)) == 0 {
			n.t.Errorf("afterwards: %v", x.set.Damaged(1))
		}
	})
}

// The log has no segment, so none of its records is damaged.
func TestRefusalOfAppendsOutlastsARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t, 1)
		n.idle = true
		x, id := n.nodes[1], n.topic("t", 7, 1)
		if err := ended(t, n.produce(n.replica(1, id), "a", true)); err != nil {
			t.Fatal(err)
		}
		forbidden := vfs.Rule{Ops: vfs.OpOpen, Pattern: "probe", Err: syscall.EACCES}
		hint := `[{"Topic":"` + id.String() + `","Refuses":true}]`
		n.stop(1)
		if err := vfs.WriteFileAtomic(x.fs, hintsPath, []byte(hint), 0o644); err != nil {
			t.Fatal(err)
		}
		for _, faults := range [][]vfs.Rule{{forbidden}, {forbidden}, nil} { // the second start reads what the first has saved
			n.stop(1)
			x.faults = faults
			n.start(1)
			synctest.Wait()
			refuses := errors.Is(n.replica(1, id).Damaged(), syscall.EACCES)
			if refuses != (faults != nil) || x.set.DamageUnchecked() {
				t.Fatalf("with the faults %v: %v", faults, n.replica(1, id).Damaged())
			}
		}
	})
}

func TestDifferenceLastsUntilTheReplicasAreFoundEqual(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t, 3)
		n.set(&n.blind, true)
		id := n.topic("t", 7, 1, 2, 3)
		want := func(when string, nodes ...int32) {
			t.Helper()
			time.Sleep(2 * faultEvery)
			var got []int32
			for node := int32(1); node <= 3; node++ {
				if set := n.nodes[node].set; set != nil && len(set.Differences(10)) > 0 {
					got = append(got, node)
				}
			}
			if !slices.Equal(got, nodes) {
				t.Fatalf("%s: nodes %v report a difference, want %v", when, got, nodes)
			}
		}
		restart := func(node int32) {
			n.stop(node)
			n.start(node)
		}
		if err := ended(t, n.produce(n.replica(1, id), "a", true)); err != nil {
			t.Fatal(err)
		}
		n.equal(id, 1, 1, 2, 3)
		n.nodes[2].set.Compare(&Range{Topic: id, LeaderEpoch: n.replica(1, id).LeaderEpoch(), To: 1, CRC: 1, Batches: 1})
		n.set(&n.lies, true)
		want("at first", 1, 2)
		n.set(&n.lies, false)

		n.lead("t", 3, 1, 2, 3)
		want("with another leader", 1, 2)
		restart(1)
		restart(2)
		want("after a restart", 1, 2)

		n.until("all are in sync", func() bool { return len(n.isr("t")) == 3 })
		n.lead("t", 1, 1, 2, 3)
		n.stop(2)
		n.set(&n.blind, false)
		want("while one replica cannot be compared", 1)
		n.start(2)
		want("after a comparison of all")
		n.set(&n.blind, true)
		restart(2)
		want("after another restart")
	})
}
