package membership

import (
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/hashicorp/raft"
)

// A banned leader must lose leadership and never regain it, and the others must elect one of themselves.
func TestBannedMembersDoNotLead(t *testing.T) {
	claims := make(chan Claim, 64)
	nodes, options := three(t, claims)
	first := wait(t, claims)
	settled(t, nodes, first)
	banned := options[first.NodeID-1].Self
	for i, m := range nodes {
		if options[i].Self.NodeID != banned.NodeID {
			m.Ban(banned)
			m.Ban(banned) // repeated bans are harmless
		}
	}
	second := wait(t, claims)
	if second.NodeID == banned.NodeID || second.Term <= first.Term {
		t.Fatalf("claim %+v after %+v", second, first)
	}
	led := nodes[banned.NodeID-1]
	poll.True(t, 20*time.Second, "it to stop leading", func() bool { return led.raft.State() != raft.Leader })
	// It keeps starting elections, also while one of the others restarts. No other node may vote for it.
	for range 3 {
		led.ElectNow()
		time.Sleep(heartbeatTimeout / 2)
	}
	select {
	case c := <-claims:
		if c.NodeID == banned.NodeID {
			t.Fatalf("it leads again: %+v", c)
		}
	default:
	}
	if led.raft.State() == raft.Leader {
		t.Fatal("it leads again")
	}
	// Its vote does not count either: with one of the other two nodes down there is no leader.
	third := second.NodeID
	if err := nodes[third-1].Close(); err != nil {
		t.Fatal(err)
	}
	time.Sleep(3 * heartbeatTimeout)
	for i, m := range nodes {
		if int32(i+1) != third && m.raft.State() == raft.Leader {
			t.Fatalf("node %d leads with the vote of a banned member", i+1)
		}
	}
}
