package membership

import (
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronik-io/chronik/internal/uuid"
)

// inMemory is a cluster of three without sockets, so that it runs on synctest's clock.
type inMemory struct {
	t       *testing.T
	options [3]Options
	wires   [3]*wire
	nodes   [3]*Membership // nil while a node is down
	claims  chan Claim
}

// wire counts the requests that replicate entries, and those of them that fail.
type wire struct {
	*raft.InmemTransport
	sent, failed atomic.Int64
}

func (w *wire) AppendEntries(id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	err := w.InmemTransport.AppendEntries(id, to, req, resp)
	if req.PrevLogEntry > 0 {
		w.sent.Add(1)
	}
	if err != nil && req.PrevLogEntry > 0 {
		w.failed.Add(1)
	}
	return err
}

func startInMemory(t *testing.T) *inMemory {
	c := &inMemory{t: t, claims: make(chan Claim, 16)}
	var founders []Member
	for i := range c.options {
		founders = append(founders, Member{NodeID: int32(i + 1), DiskID: uuid.New(), Address: "memory", Voter: true})
	}
	for i := range c.options {
		c.options[i] = Options{Dir: t.TempDir(), ClusterID: "test-cluster", Self: founders[i], Founders: founders,
			OnClaim: func(x Claim) { c.claims <- x }, OnFatal: noFatal(t), Logger: slog.New(slog.DiscardHandler)}
		c.start(i)
	}
	t.Cleanup(func() {
		for i, m := range c.nodes {
			if m != nil {
				c.stop(i)
			}
		}
	})
	return c
}

func (c *inMemory) start(i int) {
	o := &c.options[i]
	o.BootNonce++
	_, own := raft.NewInmemTransport(encodeAddress(o.Self))
	c.wires[i] = &wire{InmemTransport: own}
	o.transport = c.wires[i]
	for k, m := range c.nodes {
		if m != nil {
			own.Connect(c.wires[k].LocalAddr(), c.wires[k].InmemTransport)
			c.wires[k].Connect(own.LocalAddr(), own)
		}
	}
	c.nodes[i] = open(c.t, *o)
}

func (c *inMemory) stop(i int) {
	for _, w := range c.wires {
		w.Disconnect(c.wires[i].LocalAddr())
	}
	if err := c.nodes[i].Close(); err != nil {
		c.t.Error(err)
	}
	c.nodes[i] = nil
}

// loseLeader stops the first leader, and returns its index and the claim of its successor, which it lacks.
func (c *inMemory) loseLeader() (int, Claim) {
	first := wait(c.t, c.claims)
	settled(c.t, c.nodes[:], first)
	c.stop(int(first.NodeID - 1))
	return int(first.NodeID - 1), wait(c.t, c.claims)
}

// redials reports whether a node still tries to replicate to a server that is down.
func (c *inMemory) redials(i int) bool {
	time.Sleep(30 * time.Second) // longer than Raft's backoff, after which it tries one last time
	before := c.wires[i].failed.Load()
	time.Sleep(time.Second)
	return c.wires[i].failed.Load() > before
}

// A node that returns receives the entries that it lacks with the next dial, however long it was down. It can then win the election that
// it starts when the leader fails, in the next term.
func TestAReturnedNodeCanReplaceTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startInMemory(t)
		down, claim := c.loseLeader()
		time.Sleep(12 * time.Second) // Raft's backoff has just reached 10 s
		c.start(down)
		time.Sleep(4 * redialEvery)
		if got := c.nodes[down].Claim(); got != claim {
			t.Fatalf("the node that has returned has the claim %+v, want %+v", got, claim)
		}
		c.stop(int(claim.NodeID - 1))
		c.nodes[down].ElectNow()
		if next := wait(t, c.claims); int(next.NodeID-1) != down || next.Term != claim.Term+1 {
			t.Errorf("claim %+v, want one of node %d in term %d", next, down+1, claim.Term+1)
		}
	})
}

func TestRedialingEnds(t *testing.T) {
	for name, end := range map[string]func(c *inMemory, leader, other, down int) error{
		"with the leadership": func(c *inMemory, leader, other, _ int) error {
			return c.nodes[leader].HandOver(c.t.Context(), c.options[other].Self.NodeID, c.options[other].Self.DiskID)
		},
		"when the server is removed": func(c *inMemory, leader, _, down int) error {
			_, err := c.nodes[leader].Align(slices.Delete(slices.Clone(c.options[0].Founders), down, down+1), func(Member) bool { return true })
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := startInMemory(t)
				down, claim := c.loseLeader()
				leader := int(claim.NodeID - 1)
				if !c.redials(leader) {
					t.Fatal("the leader does not redial")
				}
				if err := end(c, leader, 3-leader-down, down); err != nil {
					t.Fatal(err)
				}
				if c.redials(leader) {
					t.Error("the node still redials")
				}
			})
		})
	}
}

// Raft queues one transfer for the goroutine that replicates to its target. The next one waits for room without a timeout, and no other
// transfer or change is accepted meanwhile. That goroutine must therefore not stay in the transport.
func TestTransfersToADeadNodeDoNotBlockTheNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startInMemory(t)
		down, claim := c.loseLeader()
		leader := int(claim.NodeID - 1)
		handOver := func(to int) error {
			time.Sleep(15 * time.Second) // longer than Raft's backoff
			return c.nodes[leader].HandOver(t.Context(), c.options[to].Self.NodeID, c.options[to].Self.DiskID)
		}
		for range 3 {
			if handOver(down) == nil {
				t.Fatal("a node that is down took the leadership")
			}
		}
		if err := handOver(3 - leader - down); err != nil {
			t.Error(err)
		}
	})
}
