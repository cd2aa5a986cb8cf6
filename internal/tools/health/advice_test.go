package health

import (
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

// TestAdvice checks that the next step of a finding resolves it, and does not only show where to look.
func TestAdvice(t *testing.T) {
	single := func(f *Facts) { // each of three partitions has one replica, on the node with the partition's number plus one
		for p := range int32(3) {
			f.Partitions[p].Replicas, f.Partitions[p].ISR = []int32{p + 1}, []int32{p + 1}
		}
	}
	for name, c := range map[string]struct {
		change func(f *Facts)
		want   map[Code]string
	}{
		"one node is down": {func(f *Facts) {
			single(f)
			f.Nodes[2].State, f.Partitions[1].Leader = Fenced, -1
		}, map[Code]string{PartitionOffline: "start node 2 again", NodeFenced: "start node 2 again"}},
		"two nodes are down": {func(f *Facts) {
			single(f)
			f.Nodes[2].State, f.Nodes[3].State = Unreachable, Unreachable
		}, map[Code]string{PartitionOffline: "bring back nodes 2, 3", NoQuorum: "bring back 1 of nodes 2, 3"}},
		"two disks are lost": {func(f *Facts) {
			f.Nodes[2].State, f.Nodes[3].State = Unreachable, Unreachable
			f.Nodes[1].SetInfo(&chronikapi.NodeInfoResponse{FaultFrom: chronikapi.None, Peers: []chronikapi.Peer{{NodeID: 2, State: chronikapi.PeerEmpty}}})
		}, map[Code]string{NodeWiped: "is the disk of node 2 mounted? It cannot be replaced without a majority"}},
		"unsafe-recover has barred a disk": {func(f *Facts) {
			single(f)
			f.Quorum.Voters, f.Quorum.LostDisks = []int32{1}, []int32{2}
			f.Nodes[2].State, f.Partitions[1].Leader = Fenced, -1
		}, map[Code]string{NodeDiskLost: "start node 2 on an empty directory", PartitionOffline: "chronikctl partition status --offline"}},
		"the target of a move is down": {func(f *Facts) {
			f.Node(4).State = Fenced
			f.Partitions[0].Replicas, f.Partitions[0].Adding = []int32{1, 2, 3, 4}, []int32{4}
		}, map[Code]string{MoveStalled: "the moves continue once node 4 is back"}},
		"min ISR needs all replicas and one is down": {func(f *Facts) {
			f.MinISR["orders"], f.Nodes[3].State = 3, Fenced
			for p := range f.Partitions {
				f.Partitions[p].Leader, f.Partitions[p].ISR = 1, []int32{1, 2}
			}
		}, map[Code]string{PartitionUnderMinISR: "start node 3 again: chronik-server start --config FILE\nmin.insync.replicas of orders is 3 with 3 replicas; lower it"}},
		"a certificate ends soon": {func(f *Facts) {
			f.Nodes[2].SetInfo(&chronikapi.NodeInfoResponse{FaultFrom: chronikapi.None, CertificateEndsMs: f.Now.AddDate(0, 0, 12).UnixMilli(), CertificateHosts: []string{"b2.example.com", "10.0.0.2"}})
		}, map[Code]string{CertificateEnds: "chronikctl cert create-node --id 2 --host b2.example.com,10.0.0.2\nthen copy node2.crt"}},
		"no leader though all nodes are up": {func(f *Facts) { f.Partitions[1].Leader = -1 },
			map[Code]string{PartitionOffline: "chronikctl partition status --offline"}},
	} {
		f := NewFacts()
		f.Controller, f.Topics, f.MinISR = 1, 1, map[string]int{"orders": 2}
		f.Quorum = &Quorum{Leader: 1, Epoch: 3, HighWatermark: 50, Voters: []int32{1, 2, 3}}
		f.VoterEnds = map[int32]int64{1: 50, 2: 50, 3: 50}
		for id := range int32(3) {
			f.Node(id + 1).State = Up
			f.Partitions = append(f.Partitions, Partition{Topic: "orders", Partition: id, Leader: id + 1, Replicas: []int32{1, 2, 3}, ISR: []int32{1, 2, 3}})
		}
		c.change(f)
		s := Judge(f)
		next := map[Code]string{}
		for _, x := range s.Findings {
			next[x.Code] = x.Next
		}
		for code, want := range c.want {
			if !strings.HasPrefix(next[code], want) {
				t.Errorf("%s: advice on %s is %q, want %q", name, code, next[code], want)
			}
		}
	}
}
