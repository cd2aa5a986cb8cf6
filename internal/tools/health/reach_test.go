package health

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

// witness returns what node 1 reports if nodes 2 and 3 are in a state.
func witness(state string, heardMsAgo int64) []*chronikapi.NodeInfoResponse {
	return []*chronikapi.NodeInfoResponse{{NodeID: 1, FaultFrom: chronikapi.None,
		Peers: []chronikapi.Peer{{NodeID: 2, State: state, HeardMsAgo: heardMsAgo}, {NodeID: 3, State: state, HeardMsAgo: heardMsAgo}}}}
}

// The tool reaches neither node 2 nor node 3. Only the word of another node leads to unsafe-recover.
func TestNodesThatOnlyTheToolCannotReach(t *testing.T) {
	for name, c := range map[string]struct {
		witnesses []*chronikapi.NodeInfoResponse
		state     State
		code      Code
		recover   bool
	}{
		"they run":        {witness(chronikapi.PeerConnected, 900), Degraded, AddressUnreachable, false},
		"they are frozen": {witness(chronikapi.PeerConnected, 2000), Unavailable, NodeUnreachable, true},
		"they are dead":   {witness(chronikapi.PeerRefused, 10), Unavailable, NodeUnreachable, true},
		"nobody knows":    {nil, Unavailable, NodeUnreachable, false},
	} {
		f := threeNodes()
		f.Nodes[2].State, f.Nodes[3].State, f.Witnesses = Unreachable, Unreachable, c.witnesses
		s := Judge(f)
		if s.State != c.state || s.Finding(c.code, 2) == nil || strings.Contains(fmt.Sprint(s.Findings), "unsafe-recover") != c.recover || s.CanStop(1).CanStop {
			t.Errorf("%s: %s, %+v", name, s.State, s.Findings)
		}
		if c.state == Degraded && (len(s.Findings) != 2 || s.Counts.Offline+s.Counts.UnderReplicated > 0) {
			t.Errorf("%s: %+v, %+v", name, s.Counts, s.Findings)
		}
	}
}

// The node with the wrong address can be restarted to correct it, but must not be the one that clients are left with.
func TestStopWithAWrongAddress(t *testing.T) {
	f := threeNodes()
	f.Nodes[2].State, f.Witnesses = Unreachable, witness(chronikapi.PeerConnected, 0)
	s := Judge(f)
	if other := s.CanStop(1); !s.CanStop(2).CanStop || !strings.Contains(other.Text(), "node 2 cannot be reached from here") {
		t.Errorf("%+v, %+v", s.CanStop(2), other)
	}
}

// Through the admin socket, Metadata has one broker, and no leader for the partitions of the others.
func TestNodesWithoutAnAddress(t *testing.T) {
	judge := func(peers string, change func(f *Facts)) *Status {
		f := threeNodes()
		delete(f.Nodes, 2)
		delete(f.Nodes, 3)
		topic := chronikapi.OutlineTopic{Name: "orders", MinISR: 2}
		for i := range f.Partitions {
			topic.Partitions = append(topic.Partitions, chronikapi.OutlinePartition{Leader: f.Partitions[i].Leader})
		}
		f.Partitions[1].Leader, f.Partitions[2].Leader = -1, -1
		f.Witnesses = witness(peers, 0)
		f.Nodes[1].Info = f.Witnesses[0]
		f.Nodes[1].Info.Outline = chronikapi.Outline{Present: true, Topics: []chronikapi.OutlineTopic{topic}, Brokers: []chronikapi.OutlineBroker{{NodeID: 2}, {NodeID: 3}}}
		change(f)
		f.AddOutlines()
		return Judge(f)
	}
	if s := judge(chronikapi.PeerConnected, func(*Facts) {}); s.State != Healthy || !slices.Equal(codes(s), []Code{NodesUnlisted}) {
		t.Errorf("they run: %s, %+v", s.State, s.Findings)
	}
	empty := func(f *Facts) { f.Partitions = nil }
	if s := judge(chronikapi.PeerRefused, empty); s.State != Unavailable || s.CanStop(1).CanStop {
		t.Errorf("they are dead: %s, %+v", s.State, s.Findings)
	}
}

// A partition whose in-sync replica is up needs no unclean election, whatever a stale answer says about its leader.
func TestUncleanElectionIsTheLastResort(t *testing.T) {
	for _, isr := range [][]int32{nil, {2}} {
		f := threeNodes()
		f.Partitions[1].Leader, f.Partitions[1].ISR = -1, isr
		if next := Judge(f).Findings[0].Next; strings.Contains(next, "--unclean") != (isr == nil) {
			t.Errorf("ISR %v: %s", isr, next)
		}
	}
}
