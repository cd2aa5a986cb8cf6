package controller

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

func member(id int) metadata.Voter {
	return metadata.Voter{NodeID: int32(id), DiskID: uuid.UUID{15: byte(id)}}
}

// steps applies nextVoters until it has nothing to do, and returns the sets of voters on the way. nodes lists ids with a state: "4" is
// ready, "4-" leaves, "4!" is dead, "4?" is neither ready nor dead, "4~" is ready but not steady. "4a" is in rack a.
func steps(t *testing.T, voters, nodes string) string {
	t.Helper()
	var set []metadata.Voter
	for _, c := range voters {
		set = append(set, member(int(c-'0')))
	}
	var all []candidate
	for _, f := range strings.Fields(nodes) {
		c := candidate{member: member(int(f[0] - '0')), leaving: strings.Contains(f, "-"), dead: strings.Contains(f, "!")}
		c.ready = !c.dead && !strings.Contains(f, "?")
		c.steady, c.rack = c.ready && !strings.Contains(f, "~"), strings.Trim(f[1:], "-!?~")
		all = append(all, c)
	}
	out := ""
	for range 20 {
		next, resign := nextVoters(member(1), set, all)
		if resign {
			return strings.TrimSpace(out + " resign")
		}
		if next == nil {
			return strings.TrimSpace(out)
		}
		out += " "
		for _, id := range nodeIDs(next) {
			out += fmt.Sprint(id)
		}
		slices.SortFunc(next, func(a, b metadata.Voter) int { return int(a.NodeID - b.NodeID) })
		set = next
	}
	t.Fatalf("voters %s, nodes %s: no end: %s", voters, nodes, out)
	return ""
}

func TestNextVoters(t *testing.T) {
	for _, tt := range []struct{ why, voters, nodes, want string }{
		{"at rest", "123", "1 2 3", ""},
		{"the fourth node observes", "123", "1 2 3 4", ""},
		{"the fifth promotes two", "123", "1 2 3 4 5", "1234 12345"},
		{"two have to be ready", "123", "1 2 3 4 5?", ""},
		{"a dead voter stays", "123", "1 2 3!", ""},
		{"an observer replaces a dead voter", "123", "1 2 3! 4", "12 124"},
		{"also when a fifth node is dead", "123", "1 2 3! 4 5!", "12 124"},
		{"a leaving voter is replaced first", "123", "1 2 3- 4", "1234 124"},
		{"a dead one that leaves goes first", "123", "1 2 3!- 4", "12 124"},
		{"no observer is ready", "123", "1 2 3- 4?", ""},
		{"5 to 4 nodes", "12345", "1 2 3 4 5-", "1234 123"},
		{"a silent voter goes before one that answers", "12345", "1 2? 3 4?- 5", "1235 135"},
		{"a leaving voter is needed for the majority", "12345", "1 2 3- 4? 5?", "1235 125"},
		{"also as one of three", "123", "1 2? 3-", "13 1"},
		{"two leave, and one of them is silent", "12345", "1 2 3- 4? 5?-", "1234 124"},
		{"4 to 3 nodes", "123", "1 2 3 4-", ""},
		{"3 to 2 nodes", "123", "1 2 3-", "12 1"},
		{"2 nodes to 3", "1", "1 2 3", "12 123"},
		{"a wiped disk returns", "13", "1 2 3", "123"},
		{"the fifth dies on the way", "1234", "1 2 3 4 5!", "123"},
		{"the fifth is late on the way", "1234", "1 2 3 4 5?", ""},
		{"the controller leaves", "123", "1- 2 3 4", "1234 resign"},
		{"the controller of three leaves", "123", "1- 2 3", "resign"},
	} {
		if got := steps(t, tt.voters, tt.nodes); got != tt.want {
			t.Errorf("%s: voters %s, nodes %s: %q, want %q", tt.why, tt.voters, tt.nodes, got, tt.want)
		}
	}
}

// Whatever nodes come, leave and die: the steps end, each changes one member, and never is a dead node added.
func TestNextVotersEnds(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	set := []metadata.Voter{member(1)}
	for range 20000 {
		var all []candidate
		for id := 1; id <= 7; id++ {
			if id == 1 || rng.IntN(4) > 0 || slices.Contains(set, member(id)) {
				c := candidate{member: member(id), leaving: id > 1 && rng.IntN(5) == 0, dead: id > 1 && rng.IntN(4) == 0}
				c.ready = !c.dead && rng.IntN(4) > 0
				all = append(all, c)
			}
		}
		for n := 0; ; n++ {
			next, resign := nextVoters(member(1), set, all)
			if resign || n > 12 {
				t.Fatalf("voters %v, nodes %+v: resign %v after %d steps", nodeIDs(set), all, resign, n)
			}
			if next == nil {
				break
			}
			differ := 0
			for _, v := range next {
				if !slices.Contains(set, v) {
					differ++
					if i := slices.IndexFunc(all, func(c candidate) bool { return c.member == v }); !all[i].ready {
						t.Fatalf("%v becomes a voter and is not ready", v)
					}
				}
			}
			if differ += len(set) + differ - len(next); differ != 1 || !slices.Contains(next, member(1)) {
				t.Fatalf("from %v to %v", nodeIDs(set), nodeIDs(next))
			}
			slices.SortFunc(next, func(a, b metadata.Voter) int { return int(a.NodeID - b.NodeID) })
			set = next
		}
	}
}
