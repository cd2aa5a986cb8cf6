package health

import (
	"slices"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

// answers returns what three nodes report that have run for an hour, after a change.
func answers(change func(a []*chronikapi.NodeInfoResponse)) []*chronikapi.NodeInfoResponse {
	all := make([]*chronikapi.NodeInfoResponse, 4)
	for id := int32(1); id <= 3; id++ {
		all[id] = &chronikapi.NodeInfoResponse{NodeID: id, FaultFrom: chronikapi.None, UptimeMs: 3_600_000, Applied: 50}
		for other := int32(1); other <= 3; other++ {
			if other != id {
				all[id].Peers = append(all[id].Peers, chronikapi.Peer{NodeID: other, State: chronikapi.PeerConnected, HeardMsAgo: 100})
			}
		}
	}
	change(all)
	return all[1:]
}

// sees sets the state of a peer in the answer of a node.
func sees(a *chronikapi.NodeInfoResponse, p chronikapi.Peer) {
	a.Peers[slices.IndexFunc(a.Peers, func(q chronikapi.Peer) bool { return q.NodeID == p.NodeID })] = p
}

func cut(a []*chronikapi.NodeInfoResponse, x, y int32) {
	sees(a[x], chronikapi.Peer{NodeID: y, State: chronikapi.PeerUnreachable, HeardMsAgo: chronikapi.None, Error: "i/o timeout"})
	sees(a[y], chronikapi.Peer{NodeID: x, State: chronikapi.PeerUnreachable, HeardMsAgo: chronikapi.None, Error: "i/o timeout"})
}

func block(a []*chronikapi.NodeInfoResponse, from, to int32) {
	sees(a[from], chronikapi.Peer{NodeID: to, State: chronikapi.PeerHalf, HeardMsAgo: 100, Error: "i/o timeout"})
	sees(a[to], chronikapi.Peer{NodeID: from, State: chronikapi.PeerHalf, HeardMsAgo: 100})
}

// halfWorking returns the facts of three nodes, one of which may be fenced (0: none).
func halfWorking(fenced int32, change func(a []*chronikapi.NodeInfoResponse)) *Facts {
	f := threeNodes()
	for _, a := range answers(change) {
		if a.NodeID == fenced {
			f.Nodes[fenced].State = Fenced
			continue
		}
		f.Nodes[a.NodeID].SetInfo(a)
		f.Witnesses, f.Later = append(f.Witnesses, a), append(f.Later, a)
	}
	for i := range f.Partitions {
		if p := &f.Partitions[i]; p.Leader == fenced {
			p.Leader = 1
		}
	}
	return f
}

func TestOneFaultIsOneFinding(t *testing.T) {
	type infos = []*chronikapi.NodeInfoResponse
	type troubles = []chronikapi.Trouble
	hangs := chronikapi.Trouble{Cause: chronikapi.TroubleDiskHangs, NodeID: 3, ForMs: 3000, DelayMs: 8000}
	stale := chronikapi.Trouble{Cause: chronikapi.TroubleNoMetadata, NodeID: 3, Peer: 1, ForMs: 7000}
	slow := func(leader int32) chronikapi.Trouble {
		return chronikapi.Trouble{Cause: chronikapi.TroubleSlowFollower, NodeID: 3, Peer: leader, ForMs: 12_000, DelayMs: 1000, Excluded: true}
	}
	silent := func(leader, follower int32) chronikapi.Trouble {
		return chronikapi.Trouble{Cause: chronikapi.TroubleCutOff, NodeID: leader, Peer: follower, ForMs: 6000}
	}
	slowLeader := chronikapi.Trouble{Cause: chronikapi.TroubleSlowLeader, NodeID: 3, DelayMs: 900}
	for name, c := range map[string]struct {
		fenced     int32
		change     func(a infos)
		code       Code
		state      State
		text, next string
	}{
		"a disk hangs, with all its effects": {0, func(a infos) {
			a[1].Troubles, a[2].Troubles, a[3].Troubles = troubles{stale, hangs, silent(1, 3)}, troubles{slow(2)}, troubles{hangs}
			a[1].Commit, a[1].Applied, a[2].Applied = 5000, 5000, 5000
			a[2].Behind = []chronikapi.BehindReplica{{Topic: "orders", NodeID: 3}}
		}, NodeStalled, Unavailable, "node 3 makes no progress: its disk hangs, a write has not finished for 8s; it leads 1 partition", "check the disk of node 3"},
		"fenced for its disk": {3, func(a infos) { a[1].Troubles = troubles{hangs} },
			NodeFenced, Degraded, "node 3 is fenced: its disk hangs", "check the disk of node 3"},
		"fenced, and well again": {3, func(a infos) {
			a[1].Troubles = troubles{{Cause: chronikapi.TroubleDiskHangs, NodeID: 3, Excluded: true, ReturnsInMs: 9100}}
		}, NodeFenced, Degraded, "node 3 is fenced: its disk hung; it returns in 9s", "wait"},
		"fenced behind a one-way firewall": {3, func(a infos) { a[1].Troubles = troubles{stale}; block(a, 1, 3) },
			NodeFenced, Degraded, "no metadata from the controller for 7s; node 1 cannot connect to node 3", "from node 1 to the wal and raft ports of node 3"},
		"fenced, and cut off from the controller only": {3, func(a infos) { cut(a, 1, 3) },
			NodeFenced, Degraded, "node 3 is fenced: it runs, but node 3 is cut off from node 1", "between node 3 and node 1"},
		"fenced before its silent connection is closed": {3, func(a infos) {
			sees(a[1], chronikapi.Peer{NodeID: 3, State: chronikapi.PeerConnected, HeardMsAgo: 3500})
		}, NodeFenced, Degraded, "node 3 is cut off from node 1", "between node 3 and node 1"},
		"fenced for its disk, with late pings": {3, func(a infos) {
			a[1].Troubles, a[1].Peers[1].HeardMsAgo, a[2].Peers[1].HeardMsAgo = troubles{hangs}, 2500, 2500
		}, NodeFenced, Degraded, "its disk hangs", "check the disk of node 3"},
		"fenced while it starts": {3, func(infos) {}, NodeFenced, Degraded, "it runs, but is not in service", "wait"},
		"fenced and down": {3, func(a infos) { cut(a, 1, 3); cut(a, 2, 3); a[1].Troubles = troubles{silent(1, 3), slow(1), hangs} },
			NodeFenced, Degraded, "the controller has not heard from it", "start node 3 again"},
		"slow for two leaders": {0, func(a infos) {
			a[1].Troubles, a[2].Troubles, a[3].Troubles = troubles{slow(1)}, troubles{slow(2)}, troubles{slowLeader}
		}, NodeSlow, Degraded, "node 3 is kept out of the ISRs: it takes 1s to acknowledge records of nodes 1, 2", "check the disk of node 3"},
		"a slow leader": {0, func(a infos) { a[3].Troubles = troubles{slowLeader} },
			NodeSlow, Degraded, "node 3 is slow: its disk takes 900ms", "chronikctl cluster drain 3"},
		"cut off from two nodes": {0, func(a infos) { cut(a, 3, 1); cut(a, 3, 2); a[3].Troubles = troubles{silent(3, 1), silent(3, 2)} },
			LinkBroken, Degraded, "node 3 is cut off from nodes 1, 2 (i/o timeout)", "between node 3 and nodes 1, 2"},
		"only records do not get through": {0, func(a infos) { a[2].Troubles = troubles{silent(2, 3)} },
			LinkBroken, Degraded, "node 2 is cut off from node 3", "between node 2 and node 3"},
		"an open connection is silent": {0, func(a infos) {
			sees(a[2], chronikapi.Peer{NodeID: 3, State: chronikapi.PeerConnected, HeardMsAgo: 7000})
		},
			LinkBroken, Degraded, "node 2 is cut off from node 3", "between node 2 and node 3"},
		"nobody can connect to a node": {0, func(a infos) { block(a, 1, 2); block(a, 3, 2) },
			LinkBroken, Degraded, "nodes 1, 3 cannot connect to node 2, although the other direction works", "from nodes 1, 3 to"},
	} {
		s := Judge(halfWorking(c.fenced, c.change))
		found := slices.DeleteFunc(s.Findings, func(f Finding) bool { return f.Code == PartitionUnderReplicated })
		if len(found) != 1 || s.State != c.state || found[0].Code != c.code || !strings.Contains(found[0].Text, c.text) || !strings.Contains(found[0].Next, c.next) {
			t.Errorf("%s: %s, %+v", name, s.State, found)
		}
	}
}

func TestPassingStatesAreNoFindings(t *testing.T) {
	type infos = []*chronikapi.NodeInfoResponse
	reconnected := halfWorking(0, func(a infos) { block(a, 1, 2) })
	reconnected.Later = answers(func(a infos) { block(a, 2, 3) })
	if !reconnected.SuspectsLinks() {
		t.Error("no reason to ask again")
	}
	for name, f := range map[string]*Facts{
		"each link was down once": reconnected,
		"pings are late": halfWorking(0, func(a infos) {
			sees(a[2], chronikapi.Peer{NodeID: 3, State: chronikapi.PeerConnected, HeardMsAgo: 4000})
		}),
		"a follower was down": halfWorking(0, func(a infos) {
			a[3].UptimeMs, a[1].Troubles = 500, []chronikapi.Trouble{{Cause: chronikapi.TroubleCutOff, NodeID: 1, Peer: 3, ForMs: 6000}}
		}),
	} {
		if s := Judge(f); s.State != Healthy {
			t.Errorf("%s: %+v", name, s.Findings)
		}
	}
}

func TestAStalledNodeIsNoSpare(t *testing.T) {
	s := Judge(halfWorking(0, func(a []*chronikapi.NodeInfoResponse) {
		a[1].Troubles = []chronikapi.Trouble{{Cause: chronikapi.TroubleNoMetadata, NodeID: 3, Peer: 1}}
	}))
	if other, itself := s.CanStop(2), s.CanStop(3); s.Tolerates != 0 || other.CanStop || !itself.CanStop {
		t.Errorf("tolerates %d, %+v, %+v", s.Tolerates, other, itself)
	}
}
