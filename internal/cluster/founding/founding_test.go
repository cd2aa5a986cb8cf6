package founding

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/datadir"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/testkit/rounds"
	"github.com/chronik-io/chronik/internal/uuid"
)

var quiet = slog.New(slog.DiscardHandler)

// founders is a set of nodes that found a cluster through in-memory calls. Each has a disk that survives its crashes.
type founders struct {
	t     *testing.T
	mu    sync.Mutex
	disks map[int32]*vfs.Mem
	up    map[int32]*Node
	lists map[int32][]config.Peer
	added map[int32]uuid.UUID // disks that an operator has admitted
	// callers are the members that have connected to the nodes outside the cluster.
	callers    []int32
	clusterIDs map[int32]string // cluster_id of the nodes that have one
}

func threeFounders() []config.Peer {
	var list []config.Peer
	for _, id := range []int32{3, 1, 2} {
		a := func(base int32) string { return fmt.Sprintf("127.0.0.1:%d", base+id) }
		list = append(list, config.Peer{ID: id, Addresses: config.Addresses{Kafka: a(9091), WAL: a(9290), Raft: a(5000)}})
	}
	return list
}

func newFounders(t *testing.T) *founders {
	c := &founders{t: t, disks: map[int32]*vfs.Mem{}, up: map[int32]*Node{}, lists: map[int32][]config.Peer{}, added: map[int32]uuid.UUID{}}
	for _, p := range threeFounders() {
		c.wipe(p.ID)
		c.lists[p.ID] = threeFounders()
	}
	return c
}

// newFounded returns three nodes that have founded a cluster. Node 1 has restarted as a member.
func newFounded(t *testing.T) (*founders, *Genesis) {
	t.Helper()
	c := newFounders(t)
	for id := int32(1); id <= 3; id++ {
		c.start(id)
	}
	c.step(3)
	g := c.oneCluster()
	if err := c.up[1].identify(); err != nil {
		t.Fatal(err)
	}
	c.start(1)
	return c, g
}

// wipe replaces a node's disk with an empty one.
func (c *founders) wipe(id int32) {
	disk := vfs.NewMem()
	if err := errors.Join(disk.MkdirAll("/data", 0o700), disk.SyncDir("/")); err != nil {
		c.t.Fatal(err)
	}
	c.disks[id] = disk
}

// start opens a node as its process would: with an identity, or as a founder.
func (c *founders) start(id int32) {
	c.t.Helper()
	disk := c.disks[id]
	var f *Node
	outside, err := Outside(disk, "/data")
	if err != nil {
		c.t.Fatalf("node %d: %v", id, err)
	}
	if !outside {
		have, g, err := OpenIdentity(disk, "/data", id)
		if err != nil {
			c.t.Fatalf("node %d: %v", id, err)
		}
		f = Founded(have, g, func(node int32) uuid.UUID {
			if d, ok := c.added[node]; ok {
				return d
			}
			if f := g.Find(node); f != nil {
				return f.DiskID
			}
			return uuid.UUID{}
		})
	} else {
		f, err = Open(Options{FS: disk, Dir: "/data", NodeID: id, Peers: c.lists[id], ClusterID: c.clusterIDs[id], NowMs: func() int64 { return 1 }, Logger: quiet,
			Callers: func() []int32 { return c.callers },
			Call: func(ctx context.Context, node int32, method peer.Method, payload []byte) ([]byte, error) {
				return c.call(ctx, id, node, method, payload)
			}})
		if err != nil {
			c.t.Fatalf("node %d: %v", id, err)
		}
	}
	c.mu.Lock()
	c.up[id] = f
	c.mu.Unlock()
}

func (c *founders) stop(id int32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.up, id)
}

func (c *founders) call(ctx context.Context, from, to int32, method peer.Method, payload []byte) ([]byte, error) {
	c.mu.Lock()
	f, caller := c.up[to], c.up[from]
	c.mu.Unlock()
	if f == nil || caller == nil {
		return nil, peer.ErrUnreachable
	}
	if method == methodState {
		return peer.Handler(f.handleState)(ctx, &peer.Hello{Member: caller.Member()}, payload)
	}
	return peer.Handler(f.handlePledge)(ctx, &peer.Hello{Member: caller.Member()}, payload)
}

// step runs the given number of founding steps on every running node.
func (c *founders) step(rounds int) (why []string) {
	c.t.Helper()
	for range rounds {
		why = nil
		for id := int32(1); id <= 3; id++ {
			f := c.up[id]
			if f == nil || f.genesis != nil {
				continue
			}
			w, err := f.step(context.Background())
			if err != nil {
				c.t.Fatalf("node %d: %v", id, err)
			}
			why = append(why, w)
		}
	}
	return why
}

// oneCluster verifies that all nodes have adopted the same genesis, and that it contains their disks.
func (c *founders) oneCluster() *Genesis {
	c.t.Helper()
	var first *Genesis
	for id, f := range c.up {
		g := f.state().Genesis
		if g == nil {
			c.t.Fatalf("node %d has no genesis", id)
		}
		if first == nil {
			first = g
		}
		if g.Hash() != first.Hash() || !g.Has(f.Member()) {
			c.t.Fatalf("node %d has cluster %s, disk known %t; another has %s", id, g.ClusterID, g.Has(f.Member()), first.ClusterID)
		}
	}
	return first
}

func TestFoundingNeedsAll(t *testing.T) {
	c := newFounders(t)
	c.start(1)
	c.start(2)
	for _, why := range c.step(5) {
		if !strings.Contains(why, "node 3") {
			t.Errorf("waits %q", why)
		}
	}
	if c.up[1].genesis != nil || c.up[2].genesis != nil {
		t.Fatal("founded by two of three")
	}
	c.start(3)
	c.step(3)
	g := c.oneCluster()
	for id := int32(1); id <= 3; id++ {
		if err := c.up[id].identify(); err != nil {
			t.Fatal(err)
		}
		got, err := datadir.Open(c.disks[id], "/data", id, "")
		if err != nil || got.ClusterID != g.ClusterID || got.DiskID != g.Find(id).DiskID || got.Boot != 1 {
			t.Errorf("identity %+v, %v", got, err)
		}
		if again, err := genesisOf(c.disks[id], "/data", got); err != nil || again.Hash() != g.Hash() {
			t.Errorf("node %d: %v", id, err)
		}
		if d, err := readDraft(c.disks[id], "/data"); d != nil || err != nil {
			t.Errorf("node %d keeps its draft: %v", id, err)
		}
	}
}

func TestOtherListsNeverFound(t *testing.T) {
	c := newFounders(t)
	other := threeFounders()
	other[0].WAL = "127.0.0.1:1"
	c.lists[2] = other
	for id := int32(1); id <= 3; id++ {
		c.start(id)
	}
	c.step(5)
	for id, f := range c.up {
		if f.genesis != nil {
			t.Errorf("node %d is in a cluster", id)
		}
	}
	if _, err := c.up[2].pledge(c.up[1].Member(), c.up[1].list); err == nil {
		t.Error("a pledge under another list")
	}
	if _, err := c.up[3].pledge(c.up[2].Member(), c.up[3].list); err == nil {
		t.Error("a pledge to another than the lowest")
	}
}

// A founder that returns with an empty disk finds the cluster, is not a member, and waits. This holds for every founder, including the
// lowest, with any one of the others running.
func TestWipedFounderWaits(t *testing.T) {
	for wiped := int32(1); wiped <= 3; wiped++ {
		c := newFounders(t)
		for id := int32(1); id <= 3; id++ {
			c.start(id)
		}
		c.step(3)
		g := c.oneCluster()
		for id := int32(1); id <= 3; id++ {
			if err := c.up[id].identify(); err != nil {
				t.Fatal(err)
			}
			c.stop(id)
		}
		c.wipe(wiped)
		c.start(wiped)
		c.step(3)
		other := wiped%3 + 1
		c.start(other)
		why := c.step(3)
		if f := c.up[wiped]; f.genesis != nil || len(why) != 1 || !strings.Contains(why[0], "replace-disk") || !strings.Contains(why[0], g.ClusterID) {
			t.Errorf("wiped node %d: genesis %v, waits %q", wiped, f.genesis, why)
		}
		st, err := c.up[other].pledge(metadata.Voter{NodeID: 1, DiskID: uuid.New()}, c.up[other].list)
		if err != nil || st.Genesis == nil {
			t.Errorf("a member pledged itself again: %+v, %v", st, err)
		}
	}
}

// An empty node whose [[peers]] list only itself does not found a cluster once a member of another one has connected to it. It names both
// ways out, and joins when its disk is admitted.
func TestCallerKeepsANodeFromFounding(t *testing.T) {
	c, g := newFounded(t)
	c.wipe(3)
	c.lists[3], c.callers = threeFounders()[:1], []int32{1}
	c.start(3)
	if why := c.step(3); len(why) != 1 || !strings.Contains(why[0], "replace-disk 3") || !strings.Contains(why[0], "remove-node 3 --force") {
		t.Fatalf("waits %q", why)
	}
	c.added[3] = c.up[3].Member().DiskID
	c.step(1)
	if got := c.up[3].genesis; got == nil || got.ClusterID != g.ClusterID {
		t.Errorf("joined %v, want cluster %s", got, g.ClusterID)
	}
}

// After every step of founding, one node or all nodes lose power, and unsynced data may be lost. The result is always one cluster that
// contains the disks of all nodes.
func TestFoundingSurvivesCrashesAtEachStep(t *testing.T) {
	for seed := range rounds.Of(uint64(400)) {
		rng := rand.New(rand.NewPCG(seed, 4))
		c := newFounders(t)
		for id := int32(1); id <= 3; id++ {
			c.start(id)
		}
		for range 1 + rng.IntN(6) {
			id := 1 + rng.Int32N(3)
			f := c.up[id]
			switch what := rng.IntN(4); {
			case what == 0 && f.genesis != nil && f.o.FS != nil:
				if err := f.identify(); err != nil {
					t.Fatal(err)
				}
			case what <= 2 && f.genesis == nil:
				if _, err := f.step(context.Background()); err != nil {
					t.Fatal(err)
				}
			}
			for victim := int32(1); victim <= 3; victim++ {
				if rng.IntN(3) > 0 {
					continue
				}
				c.disks[victim] = c.disks[victim].Crash(rng)
				c.start(victim)
			}
		}
		disks := map[int32]uuid.UUID{}
		for id, f := range c.up {
			disks[id] = f.Member().DiskID
		}
		c.step(4)
		g := c.oneCluster()
		for id, d := range disks {
			if g.Find(id).DiskID != d {
				t.Fatalf("seed %d: node %d has changed its disk id", seed, id)
			}
		}
		for id := int32(1); id <= 3; id++ {
			if f := c.up[id]; f.o.FS != nil {
				if err := f.identify(); err != nil {
					t.Fatal(err)
				}
			}
			c.disks[id] = c.disks[id].Crash(rng)
			c.start(id)
		}
		if again := c.oneCluster(); again.Hash() != g.Hash() {
			t.Fatalf("seed %d: another cluster after a crash", seed)
		}
	}
}

func TestFounderRefusesWhatIsNotEmpty(t *testing.T) {
	c := newFounders(t)
	if err := errors.Join(c.disks[1].MkdirAll("/data/metadata", 0o700), vfs.WriteFileAtomic(c.disks[1], "/data/metadata/x", []byte("x"), 0o600)); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(Options{FS: c.disks[1], Dir: "/data", NodeID: 1, Peers: threeFounders(), Logger: quiet}); !errors.Is(err, datadir.ErrIdentity) {
		t.Errorf("founding over data: %v", err)
	}
	if _, err := Open(Options{FS: c.disks[2], Dir: "/data", NodeID: 1, Peers: threeFounders()[:2], Logger: quiet}); !errors.Is(err, ErrNotSupported) {
		t.Errorf("two founders: %v", err)
	}
	// A directory that has pledged its disk does not found its own cluster.
	c.start(3)
	if _, err := datadir.Open(c.disks[3], "/data", 3, ""); !errors.Is(err, datadir.ErrIdentity) {
		t.Errorf("identity over a draft: %v", err)
	}
}

// A founder's answers contain only what is durable on its disk.
func TestAdoptIsDurableFirst(t *testing.T) {
	c := newFounders(t)
	for id := int32(1); id <= 3; id++ {
		c.start(id)
	}
	c.step(1)
	st, err := c.up[1].handleState(context.Background(), nil, nil)
	if err != nil || st.Genesis == nil {
		t.Fatalf("%+v, %v", st, err)
	}
	rng := rand.New(rand.NewPCG(rounds.Seed(t), 1))
	for range 20 {
		after := c.disks[1].Crash(rng)
		if g, err := readGenesis(after, "/data"); err != nil || g == nil || g.Hash() != st.Genesis.Hash() {
			t.Fatalf("told, but not durable: %v, %v", g, err)
		}
	}
}
