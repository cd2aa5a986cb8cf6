package controller

import (
	"context"
	"math/bits"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/uuid"
)

// settle applies nextVoters to steady nodes with ids from 1, whose racks are the letters of layout ("." for none). It returns the voters
// at the end, and the number of steps.
func settle(t *testing.T, layout string, self metadata.Voter, voters []metadata.Voter) ([]metadata.Voter, int) {
	nodes := make([]candidate, len(layout))
	for i := range nodes {
		nodes[i] = candidate{member: member(i + 1), rack: strings.Trim(layout[i:i+1], "."), ready: true, steady: true}
	}
	least := min(len(voters), targetVoters(len(nodes)))
	for n := range 12 {
		next, resign := nextVoters(self, voters, nodes)
		if next == nil && !resign {
			return voters, n
		}
		if len(next) < least || !slices.Contains(next, self) {
			t.Fatalf("%s, controller %d: from %v to %v, resign %v", layout, self.NodeID, nodeIDs(voters), nodeIDs(next), resign)
		}
		voters = next
	}
	t.Fatalf("%s, controller %d: no end at %v", layout, self.NodeID, nodeIDs(voters))
	return nil, 0
}

// eachVoterSet calls f with every set of up to six of n nodes, and each of its members as the controller.
func eachVoterSet(n int, f func(self metadata.Voter, voters []metadata.Voter)) {
	for set := uint(1); set < 1<<n; set++ {
		if bits.OnesCount(set) > 6 {
			continue
		}
		var voters []metadata.Voter
		for i := range n {
			if set>>i&1 == 1 {
				voters = append(voters, member(i+1))
			}
		}
		for _, self := range voters {
			f(self, voters)
		}
	}
}

// largestRack returns the most voters that one rack has.
func largestRack(layout string, voters []metadata.Voter) int {
	var in [3]int
	for _, v := range voters {
		in[layout[v.NodeID-1]-'a']++
	}
	return slices.Max(in[:])
}

// Every layout of 3 to 9 nodes in up to three racks reaches the best spread, from every set of voters and with every controller. Voters
// that have it already do not change.
func TestVotersReachBestSpread(t *testing.T) {
	most := 9
	if testing.Short() {
		most = 7
	}
	for n := 3; n <= most; n++ {
		for a := 1; a <= n; a++ {
			for b := 0; a+b <= n; b++ {
				layout := strings.Repeat("a", a) + strings.Repeat("b", b) + strings.Repeat("c", n-a-b)
				target, best := targetVoters(n), n
				eachVoterSet(n, func(_ metadata.Voter, voters []metadata.Voter) {
					if len(voters) == target {
						best = min(best, largestRack(layout, voters))
					}
				})
				eachVoterSet(n, func(self metadata.Voter, from []metadata.Voter) {
					to, steps := settle(t, layout, self, from)
					needless := steps > 0 && len(from) == target && largestRack(layout, from) == best
					if len(to) != target || largestRack(layout, to) != best || needless {
						t.Fatalf("%s, controller %d: from %v to %v in %d steps; a rack needs %d", layout, self.NodeID, nodeIDs(from), nodeIDs(to), steps, best)
					}
				})
			}
		}
	}
}

// Without racks no voters are swapped. Swaps also end if only some nodes have a rack, or if there are more than three.
func TestVotersWithOtherRacks(t *testing.T) {
	for _, layout := range []string{"....", ".......", "aaaaaaa", "a...", "aab.", "ab..c..", "aa.bb.c", "aabbcde"} {
		eachVoterSet(len(layout), func(self metadata.Voter, from []metadata.Voter) {
			_, steps := settle(t, layout, self, from)
			if steps > 0 && len(from) == targetVoters(len(layout)) && strings.Trim(layout, layout[:1]) == "" {
				t.Fatalf("%s: voters %v change", layout, nodeIDs(from))
			}
		})
	}
}

func TestNextVotersInRacks(t *testing.T) {
	for _, tt := range []struct{ why, voters, nodes, want string }{
		{"add, then remove", "123", "1a 2a 3b 4c", "1234 134"},
		{"the observer is not steady", "123", "1a 2a 3b 4c~", ""},
		{"a voter does not answer", "123", "1a 2a 3b? 4c", ""},
		{"any rack replaces a dead voter", "123", "1a 2b 3c! 4a", "12 124"},
		{"its own rack comes first", "12345", "1a 2a 3b 4b 5c! 6a 7c~", "1234 12347"},
		{"also for a leaving voter", "12345", "1a 2a 3b 4b- 5c 6a 7b~", "123457 12357"},
		{"5 to 4 nodes", "12345", "1a 2b 3c- 4a 5c", "1245 125"},
		{"the fifth node is dead", "123", "1a 2a 3b 4c 5c!", "1234 134"},
		{"the fifth node is late", "123", "1a 2a 3b 4c 5c?", ""},
	} {
		if got := steps(t, tt.voters, tt.nodes); got != tt.want {
			t.Errorf("%s: voters %s, nodes %s: %q, want %q", tt.why, tt.voters, tt.nodes, got, tt.want)
		}
	}
}

// rackQuorum is a quorum of the nodes 1 and up, which node 1 leads.
type rackQuorum struct {
	t      *testing.T
	c      *Controller
	log    *memoryLog
	now    time.Time
	silent int32
}

func newRackQuorum(t *testing.T, layout string, voters int) *rackQuorum {
	q := &rackQuorum{t: t, log: &memoryLog{im: metadata.Empty()}, now: time.Unix(1000, 0)}
	q.c = New(Options{Log: q.log, NodeID: 1, Quorum: q, Now: func() time.Time { return q.now }})
	endpoints := []metadata.Endpoint{{Listener: metadata.ListenerKafka, Host: "h", Port: 1}}
	var founders []metadata.Voter
	for i := range voters {
		founders = append(founders, member(i+1))
	}
	q.commit(&metadata.ClusterFounded{ClusterID: "c", MetadataVersion: metadata.LatestVersion, Founders: founders}, &metadata.VotersChanged{Voters: founders})
	for i := range layout {
		m := member(i + 1)
		if i >= voters {
			q.commit(&metadata.NodeAdded{NodeID: m.NodeID, DiskID: m.DiskID, Endpoints: endpoints})
		}
		r := Registration{BrokerID: m.NodeID, Incarnation: uuid.New(), DiskID: m.DiskID, Endpoints: endpoints, Rack: layout[i : i+1]}
		if _, err := q.c.RegisterBroker(t.Context(), r); err != nil {
			t.Fatal(err)
		}
	}
	return q
}

func (q *rackQuorum) commit(evs ...metadata.Event) {
	if _, err := q.log.Propose(q.t.Context(), func(*metadata.Image) ([]metadata.Event, error) { return evs, nil }); err != nil {
		q.t.Fatal(err)
	}
}

func (q *rackQuorum) Status() metalog.Status {
	st := metalog.Status{Self: member(1), Role: metalog.RoleLeader}
	for n := range q.log.Image().Nodes() {
		if n.ID != 1 && n.ID != q.silent {
			st.Followers = append(st.Followers, metalog.FollowerStatus{Member: n.Member(), LastAckMs: q.now.UnixMilli(), CaughtUpMs: q.now.UnixMilli()})
		}
	}
	return st
}

func (q *rackQuorum) ChangeVoters(_ context.Context, members []metalog.Member) (int64, error) {
	q.commit(&metadata.VotersChanged{Voters: members})
	return q.log.Image().Offset(), nil
}

func (q *rackQuorum) want(what string, voters ...int32) {
	q.t.Helper()
	if got := nodeIDs(q.log.Image().Voters()); !slices.Equal(got, voters) {
		q.t.Errorf("%s: voters %v, want %v", what, got, voters)
	}
}

// An observer takes a vote only after an unbroken time of readiness.
func TestSwapWaitsForSteadyObserver(t *testing.T) {
	q := newRackQuorum(t, "aabc", 3)
	var m members
	after := func(d time.Duration, silent int32) {
		q.now, q.silent = q.now.Add(d), silent
		expect(t, "a step", q.c.keepMembers(t.Context(), &m), nil)
	}
	after(0, 0)
	after(swapAfter-time.Second, 4)
	after(time.Second, 0)
	after(swapAfter-time.Second, 0)
	q.want("after a gap", 1, 2, 3)
	after(time.Second, 0)
	q.want("steady", 1, 3, 4)
}

func TestRemoveVoterKeepsSpread(t *testing.T) {
	q := newRackQuorum(t, "aabbcab", 5)
	expect(t, "the only node of a rack", q.c.RemoveVoter(t.Context(), member(5)), ErrInvalidRequest)
	q.want("refused", 1, 2, 3, 4, 5)
	expect(t, "a node with an observer in its rack", q.c.RemoveVoter(t.Context(), member(4)), nil)
	q.want("replaced within the rack", 1, 2, 3, 5, 7)
	q.silent = 5
	expect(t, "a node that is down", q.c.RemoveVoter(t.Context(), member(5)), nil)
	q.want("replaced by any rack", 1, 2, 3, 4, 7)
}
