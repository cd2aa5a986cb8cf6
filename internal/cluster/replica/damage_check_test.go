package replica

import (
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// A leader whose damage has ended keeps leading when its followers return (F7).
func TestMarksEndWithTheDamage(t *testing.T) {
	for name, remedy := range map[string]func(n *network, leader *Replica){
		"trim": func(n *network, leader *Replica) {
			if err := leader.Log().AdvanceStart(1); err != nil {
				n.t.Fatal(err)
			}
			time.Sleep(2 * faultEvery)
		},
		"file put back": func(n *network, _ *Replica) {
			n.flip(1)
			time.Sleep(recheckEvery + 2*faultEvery)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNetwork(t, 3)
				n.set(&n.blind, true)
				id := n.topic("t", 7, 1, 2, 3)
				leader := n.replica(1, id)
				n.fillSegments(leader, id, 48, 1)
				n.stop(2)
				n.stop(3)
				n.until("node 1 is alone in the ISR", func() bool { return len(n.isr("t")) == 1 })
				n.flip(1)
				n.readDamage(leader)
				time.Sleep(3 * faultEvery)
				if all := n.nodes[1].set.Damaged(10); len(all) != 1 || len(all[0].Ranges) != 1 || all[0].Ranges[0].To != 1 {
					t.Fatalf("damaged: %v", all)
				}
				if remedy(n, leader); leader.Damaged() != nil {
					t.Fatal(leader.Damaged())
				}
				n.start(2)
				n.until("node 2 is in sync", func() bool { return len(n.isr("t")) == 2 })
				if time.Sleep(time.Second); n.leader("t") != 1 {
					t.Error("the intact leader has resigned")
				}
			})
		})
	}
}

// The leader has just read its log for one follower. That says nothing about the time at which the next one asks.
func TestLeaderReadsItsLogForEachRebuild(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t, 3)
		n.set(&n.blind, true)
		id := n.topic("t", 7, 1, 2, 3)
		leader := n.replica(1, id)
		n.fillSegments(leader, id, 48, 1)
		if err := leader.verify(t.Context(), time.Now()); err != nil {
			t.Fatal(err)
		}
		if n.flip(1); leader.verify(t.Context(), time.Now()) == nil {
			t.Fatal("the earlier read still counts")
		}
	})
}

const hintsPath = "d/damage.json"

func TestStartLooksForKnownDamage(t *testing.T) {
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
		time.Sleep(faultEvery)
		restart := func(what string, damaged bool, meanwhile func()) {
			t.Helper()
			n.stop(1)
			meanwhile()
			n.start(1)
			if time.Sleep(faultEvery / 2); (n.replica(1, n.id).Damaged() != nil) != damaged {
				t.Fatalf("%s: %v", what, n.replica(1, n.id).Damaged())
			}
		}
		restart("first start", true, func() {})
		restart("second start", true, func() {})
		restart("garbled hints", false, func() { n.must(vfs.WriteFileAtomic(n.nodes[1].fs, hintsPath, []byte("[{"), 0o644)) })

		full := n.nodes[1].disk.Inject(vfs.Rule{Ops: vfs.OpOpen, Pattern: "damage.json*", Err: syscall.ENOSPC})
		n.replica(1, n.id).Survey()
		time.Sleep(3 * faultEvery)
		if b, _ := vfs.ReadFile(n.nodes[1].fs, hintsPath); string(b) != "[{" {
			t.Fatalf("written without space: %s", b)
		}
		full.Remove()
		restart("after a failed write", true, func() {})
		restart("file put back", false, func() { n.flip(1) })
		if b, err := vfs.ReadFile(n.nodes[1].fs, hintsPath); string(b) != "[]" {
			t.Errorf("hints without damage: %s, %v", b, err)
		}
	})
}
