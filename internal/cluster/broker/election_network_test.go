package broker

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/membership"
	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/uuid"
)

// distantVoters are the detectors of a cluster, with real connections and Raft, on a network with a long round trip.
type distantVoters struct {
	t         *testing.T
	roundTrip time.Duration
	wal       map[int32]string
	raft      []membership.Member
	nodes     map[int32]*distantVoter
	// noTimeouts drops pre-votes. Only the elections that follow Raft's own timeout begin with them.
	noTimeouts atomic.Bool
}

type distantVoter struct {
	*Detector
	kill func()
}

func newDistantVoters(t *testing.T, n int32, roundTrip time.Duration) *distantVoters {
	c := &distantVoters{t: t, roundTrip: roundTrip, wal: map[int32]string{}, nodes: map[int32]*distantVoter{}}
	for id := int32(1); id <= n; id++ {
		c.wal[id] = testcluster.FreeAddress(t)
		c.raft = append(c.raft, membership.Member{NodeID: id, DiskID: uuid.New(), Address: testcluster.FreeAddress(t), Voter: true})
	}
	for _, m := range c.raft {
		c.start(m)
	}
	return c
}

func (c *distantVoters) start(m membership.Member) {
	t, logger := c.t, slog.New(slog.DiscardHandler)
	listen := func(address string) net.Listener {
		l, err := net.Listen("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		return l
	}
	self, nonce := metalog.Member{NodeID: m.NodeID, DiskID: m.DiskID}, uint64(m.NodeID)
	genesis := metalog.Genesis{ClusterID: "c"}
	var others []int32
	for _, x := range c.raft {
		genesis.Founders = append(genesis.Founders, metalog.Member{NodeID: x.NodeID, DiskID: x.DiskID})
		if x != m {
			others = append(others, x.NodeID)
		}
	}
	log, err := metalog.Open(metalog.Options{FS: vfs.OS, Dir: t.TempDir(), Self: self, Boot: 1, Genesis: genesis, SlotBytes: 2 << 20, Logger: logger}) // only names the voters
	if err != nil {
		t.Fatal(err)
	}
	mesh := peer.New(peer.Options{Listener: listen(c.wal[m.NodeID]), Addr: func(id int32) string { return c.wal[id] }, Dial: c.dial, Logger: logger,
		Hello: func() peer.Hello {
			return peer.Hello{ClusterID: "c", Genesis: [32]byte{1}, Member: self, Boot: 1, Nonce: nonce, Version: "test", MetadataMin: 1, MetadataMax: 1}
		}})
	mesh.SetPeers(others)
	members, err := membership.Open(membership.Options{Dir: t.TempDir(), ClusterID: "c", Self: m, BootNonce: nonce, Founders: c.raft,
		Listener: listen(m.Address), Dial: c.dialRaft, OnClaim: func(membership.Claim) {}, OnFatal: func(err error) { t.Error(err) }, Logger: logger})
	if err != nil {
		t.Fatal(err)
	}
	d := NewDetector(DetectorOptions{Self: self, Log: log, Mesh: mesh, Logger: logger})
	d.SetMembership(members)
	d.Serve()
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	for _, run := range []func(context.Context) error{mesh.Run, d.WatchLeader} {
		running.Go(func() {
			if err := run(ctx); err != nil {
				t.Error(err)
			}
		})
	}
	c.nodes[m.NodeID] = &distantVoter{Detector: d, kill: sync.OnceFunc(func() {
		cancel()
		err := members.Close()
		running.Wait()
		if err := errors.Join(err, log.Close()); err != nil {
			t.Error(err)
		}
	})}
	t.Cleanup(c.nodes[m.NodeID].kill)
}

// dial connects after one round trip, and delays all that is written by another one.
func (c *distantVoters) dial(ctx context.Context, address string) (net.Conn, error) {
	time.Sleep(c.roundTrip)
	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	return &distantConn{Conn: conn, delay: c.roundTrip}, nil
}

func (c *distantVoters) dialRaft(ctx context.Context, address string) (net.Conn, error) {
	conn, err := c.dial(ctx, address)
	if err != nil {
		return nil, err
	}
	return &raftConn{Conn: conn, noPreVotes: &c.noTimeouts}, nil
}

// distantConn delays what is written without making the writer wait.
type distantConn struct {
	net.Conn
	delay time.Duration
	last  chan struct{} // closed when the previous write is done
}

func (c *distantConn) Write(b []byte) (int, error) {
	before, done, own := c.last, make(chan struct{}), append([]byte(nil), b...)
	c.last = done
	time.AfterFunc(c.delay, func() {
		defer close(done)
		if before != nil {
			<-before
		}
		if _, err := c.Conn.Write(own); err != nil {
			c.Close()
		}
	})
	return len(b), nil
}

type raftConn struct {
	net.Conn
	noPreVotes *atomic.Bool
}

func (c *raftConn) Write(b []byte) (int, error) {
	const preVote = 4 // the first byte of a request is its type
	if b[0] == preVote && c.noPreVotes.Load() {
		return 0, errors.New("pre-vote dropped")
	}
	return c.Conn.Write(b)
}

// leader waits until all nodes are connected and have the claim of a node that leads.
func (c *distantVoters) leader() (id int32) {
	c.t.Helper()
	poll.True(c.t, time.Minute, "a leader", func() bool {
		claims := map[membership.Claim]bool{}
		for _, n := range c.nodes {
			claim := n.members.Load().Claim()
			claims[claim], id = true, claim.NodeID
			for other := range c.nodes {
				if other != n.o.Self.NodeID && !n.o.Mesh.Peer(other).Out {
					return false
				}
			}
		}
		return len(claims) == 1 && c.nodes[id] != nil && c.nodes[id].leading()
	})
	return id
}

// Raft's timeout cannot elect anyone here, so the successor proves that the voters have agreed on the leader's end.
func TestElectionOnASlowNetwork(t *testing.T) {
	t.Parallel()
	c := newDistantVoters(t, 3, agreeWithin+10*time.Millisecond)
	first := c.leader()
	c.noTimeouts.Store(true)
	c.nodes[first].kill()
	delete(c.nodes, first)
	c.leader()
}

// A voter that never answers does not delay the others.
func TestAgreementEndsAtAMajority(t *testing.T) {
	t.Parallel()
	c := newDistantVoters(t, 5, 0)
	c.leader()
	asking := c.nodes[1].Detector
	ended := suspicion{Node: 5, Nonce: 99} // another process of this node is connected
	c.nodes[4].o.Mesh.Handle(peer.MethodSuspect, func(context.Context, *peer.Hello, []byte) ([]byte, error) {
		<-c.t.Context().Done()
		return nil, c.t.Context().Err()
	})
	poll.True(c.t, time.Minute, "an agreement before the wait for node 4 ends", func() bool {
		began := time.Now()
		return asking.agreed(t.Context(), ended) && time.Since(began) < agreeWithin
	})
	if asking.agreed(t.Context(), suspicion{Node: 5, Nonce: 5}) {
		t.Error("the voters agree that a running process has ended")
	}
}
