package founding

import (
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/datadir"
	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/uuid"
)

// clusterOfThree returns three founders that have an identity and run, and a fourth node that is not among them.
func clusterOfThree(t *testing.T) *founders {
	c := newFounders(t)
	for id := int32(1); id <= 3; id++ {
		c.start(id)
	}
	c.step(3)
	for id := int32(1); id <= 3; id++ {
		if err := c.up[id].identify(); err != nil {
			t.Fatal(err)
		}
		c.start(id)
	}
	c.wipe(4)
	c.lists[4] = threeFounders()
	c.start(4)
	return c
}

// run continues a node until it has an identity or waits for an operator.
func (c *founders) run(id int32) (why string) {
	c.t.Helper()
	for range 5 {
		f := c.up[id]
		if f.genesis != nil {
			if err := f.identify(); err != nil {
				c.t.Fatal(err)
			}
			return ""
		}
		var err error
		if why, err = f.step(context.Background()); err != nil {
			c.t.Fatal(err)
		}
	}
	return why
}

func TestNewNodeWaitsForItsAdmission(t *testing.T) {
	c := clusterOfThree(t)
	c.up[4].o.Addresses = config.Addresses{Kafka: "h:1", WAL: "h:2", Raft: "h:3"}
	if why := c.run(4); !strings.Contains(why, "chronikctl cluster add-node 4 --kafka h:1 --wal h:2 --raft h:3") {
		t.Fatalf("waits %q", why)
	}
	c.added[4] = uuid.New() // another disk
	if why := c.run(4); !strings.Contains(why, "chronikctl cluster replace-disk 4") {
		t.Fatalf("waits %q", why)
	}
	c.added[4] = c.up[4].Member().DiskID
	if why := c.run(4); why != "" {
		t.Fatalf("admitted, and waits %q", why)
	}
	id, g, err := OpenIdentity(c.disks[4], "/data", 4)
	if err != nil || id.ClusterID != c.up[1].genesis.ClusterID || id.DiskID != c.added[4] || g.Hash() != c.up[1].genesis.Hash() {
		t.Fatalf("identity %+v: %v", id, err)
	}
}

// A removed node keeps its data until it is admitted with a new disk id, which sets the data aside. A power failure may interrupt each step.
func TestRemovedNodeIsAdmittedAgain(t *testing.T) {
	for seed := range uint64(200) {
		rng := rand.New(rand.NewPCG(seed, 9))
		c := clusterOfThree(t)
		old := c.up[4].Member().DiskID
		c.added[4] = old
		c.run(4)
		id, _, err := OpenIdentity(c.disks[4], "/data", 4)
		if err = errors.Join(err, vfs.WriteFileAtomic(c.disks[4], "/data/topics/records", []byte("kept"), 0o600)); err != nil {
			t.Fatal(err)
		}
		delete(c.added, 4)
		if err := Leave(c.disks[4], "/data", id); err != nil {
			t.Fatal(err)
		}
		c.start(4)
		if why := c.run(4); !strings.Contains(why, "add-node 4") {
			t.Fatalf("waits %q", why)
		}
		if b, err := vfs.ReadFile(c.disks[4], "/data/topics/records"); err != nil || string(b) != "kept" {
			t.Fatalf("the data of a removed node: %q, %v", b, err)
		}
		c.added[4] = c.up[4].Member().DiskID
		if c.added[4] == old {
			t.Fatal("the refused disk id is used again")
		}
		faulty := vfs.NewFaulty(c.disks[4])
		faulty.Inject(vfs.Rule{Ops: vfs.OpAll, Skip: rng.IntN(40), Err: errors.New("crash")})
		c.up[4].o.FS = faulty
		for range 3 {
			if _, err := c.up[4].step(context.Background()); err != nil {
				break
			}
			if c.up[4].genesis != nil {
				_ = c.up[4].identify() // may have crashed
				break
			}
		}
		c.disks[4] = c.disks[4].Crash(rng)
		if outside, err := Outside(c.disks[4], "/data"); err != nil {
			t.Fatal(err)
		} else if outside {
			c.start(4)
			if why := c.run(4); why != "" {
				t.Fatalf("seed %d: admitted, and waits %q", seed, why)
			}
		}
		id, _, err = OpenIdentity(c.disks[4], "/data", 4)
		if err != nil || id.DiskID != c.added[4] {
			t.Fatalf("seed %d: identity %+v, want disk %s: %v", seed, id, c.added[4], err)
		}
		if b, err := vfs.ReadFile(c.disks[4], "/data/removed-"+old.String()+"/topics/records"); err != nil || string(b) != "kept" {
			t.Fatalf("seed %d: the data set aside: %q, %v", seed, b, err)
		}
		if _, err := datadir.ReadIdentity(c.disks[4], "/data/removed-"+old.String()); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
}

// When all founders have been replaced by other nodes, they still list each other in [[peers]].
func TestRemovedFoundersFoundNothing(t *testing.T) {
	for wiped := range int32(4) { // 0: none
		c := clusterOfThree(t)
		for id := int32(1); id <= 3; id++ {
			identity, _, err := ReadIdentity(c.disks[id], "/data")
			if err = errors.Join(err, Leave(c.disks[id], "/data", identity)); err != nil {
				t.Fatal(err)
			}
			if id == wiped {
				c.wipe(id)
			}
			c.start(id)
		}
		why := c.step(5)
		for id := int32(1); id <= 3; id++ {
			if c.up[id].genesis != nil {
				t.Fatalf("node %d wiped: node %d is in a second cluster", wiped, id)
			}
			if id != wiped && !strings.Contains(why[id-1], "has removed this node") {
				t.Errorf("node %d wiped: node %d waits for %q", wiped, id, why[id-1])
			}
		}
	}
}
