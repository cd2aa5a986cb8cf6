package health

import (
	"slices"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

// threeNodes are the facts of a sound cluster of three.
func threeNodes() *Facts {
	f := &Facts{Now: time.UnixMilli(1e12), ClusterID: "c", Controller: 1, Nodes: map[int32]*Node{}, Topics: 1, MinISR: map[string]int{"orders": 2}, VoterEnds: map[int32]int64{1: 50, 2: 50, 3: 50},
		Quorum: &Quorum{Leader: 1, Epoch: 3, HighWatermark: 50, Voters: []int32{1, 2, 3}}}
	for id := range int32(3) {
		n := f.Node(id + 1)
		n.State, n.Address = Up, "n:1"
	}
	for p := range int32(3) {
		f.Partitions = append(f.Partitions, Partition{Topic: "orders", Partition: p, Leader: p + 1, Replicas: []int32{1, 2, 3}, ISR: []int32{1, 2, 3}})
	}
	return f
}

// full makes the disks of nodes full.
func full(f *Facts, ids ...int32) {
	for _, id := range ids {
		f.Nodes[id].SetInfo(&chronikapi.NodeInfoResponse{FaultFrom: chronikapi.None, DiskFull: true, FreeBytes: 200 << 20, MinFreeBytes: 256 << 20})
	}
}

// certificate gives a node a certificate that ends in some days.
func certificate(f *Facts, id int32, days int) {
	f.Nodes[id].SetInfo(&chronikapi.NodeInfoResponse{FaultFrom: chronikapi.None, CertificateEndsMs: f.Now.AddDate(0, 0, days).UnixMilli()})
}

func TestJudge(t *testing.T) {
	cases := []struct {
		name      string
		change    func(f *Facts)
		state     State
		tolerates int
		finds     Code // the worst finding, or one of its severity
	}{
		{"sound", func(*Facts) {}, Healthy, 1, ""},
		{"a node is away", func(f *Facts) { f.Nodes[3].State, f.Nodes[3].Error = Unreachable, "connection refused" }, Unavailable, 0, NodeUnreachable},
		{"a node is away and its leadership moved", func(f *Facts) {
			f.Nodes[3].State = Unreachable
			f.Partitions[2].Leader, f.Partitions[2].ISR = 1, []int32{1, 2}
			f.Partitions[0].ISR, f.Partitions[1].ISR = []int32{1, 2}, []int32{1, 2}
		}, Degraded, 0, PartitionUnderReplicated},
		{"fenced", func(f *Facts) {
			f.Nodes[2].State = Fenced
			f.Partitions[1].Leader = 1
		}, Degraded, 0, NodeFenced},
		{"no leader", func(f *Facts) { f.Partitions[0].Leader = -1 }, Unavailable, 1, PartitionOffline},
		{"under min ISR", func(f *Facts) { f.Partitions[0].ISR = []int32{1} }, Unavailable, 0, PartitionUnderMinISR},
		{"no controller", func(f *Facts) { f.Controller, f.Quorum, f.VoterEnds = -1, nil, nil }, Unavailable, 1, NoController},
		{"far behind", func(f *Facts) { f.VoterEnds[2] = 50; f.Quorum.HighWatermark = 5000 }, Degraded, 1, NodeLagging},
		{"most voters gone", func(f *Facts) {
			f.Partitions = nil
			f.Nodes[2].State, f.Nodes[3].State = Unreachable, Unreachable
		}, Unavailable, 0, NoQuorum},
		{"a voter that is no broker counts as up", func(f *Facts) {
			f.Quorum.Voters = []int32{1, 2, 3000}
			f.VoterEnds = map[int32]int64{1: 50, 2: 50, 3000: 50}
		}, Healthy, 1, ""},
		{"nodes tell another history", func(f *Facts) {
			for id, h := range map[int32]string{1: "aa", 2: "aa", 3: "bb"} {
				f.Nodes[id].HashOffset, f.Nodes[id].EntryHash = 40, h
			}
		}, Unavailable, 1, MetadataDiverged},
		{"images differ at one offset", func(f *Facts) {
			f.Nodes[1].ImageOffset, f.Nodes[1].ImageHash = 49, "aa"
			f.Nodes[2].ImageOffset, f.Nodes[2].ImageHash = 49, "bb"
		}, Unavailable, 1, MetadataDiverged},
		{"images at different offsets have different hashes", func(f *Facts) {
			f.Nodes[1].ImageOffset, f.Nodes[1].ImageHash = 49, "aa"
			f.Nodes[2].ImageOffset, f.Nodes[2].ImageHash = 48, "bb"
		}, Healthy, 1, ""},
		{"a certificate ends soon", func(f *Facts) { certificate(f, 2, 12) }, Healthy, 1, CertificateEnds},
		{"a certificate has ended", func(f *Facts) { certificate(f, 2, -1) }, Degraded, 1, CertificateEnds},
		{"a certificate ends in a month", func(f *Facts) { certificate(f, 2, 31) }, Healthy, 1, ""},
		{"a disk has lost entries", func(f *Facts) {
			f.Nodes[2].SetInfo(&chronikapi.NodeInfoResponse{FaultFrom: 12})
		}, Degraded, 1, NodeMetadataDamaged},
		{"an empty directory in the place of a member", func(f *Facts) {
			f.Nodes[3].State = Fenced
			f.Partitions[2].Leader = 1
			f.Nodes[1].SetInfo(&chronikapi.NodeInfoResponse{FaultFrom: chronikapi.None, Peers: []chronikapi.Peer{{NodeID: 3, State: chronikapi.PeerEmpty}}})
		}, Degraded, 0, NodeWiped},
		{"a node is refused as its disk is an older one", func(f *Facts) {
			f.Partitions = nil
			f.Nodes[3].State = Fenced
			for _, id := range []int32{1, 2} {
				f.Nodes[id].SetInfo(&chronikapi.NodeInfoResponse{FaultFrom: chronikapi.None, Peers: []chronikapi.Peer{{NodeID: 3, State: chronikapi.PeerBanned}}})
			}
		}, Degraded, 0, NodeRefused},
		{"a node that serves, and whose vote does not count as a copy of its disk has run", func(f *Facts) {
			f.Partitions = nil
			f.Nodes[1].SetInfo(&chronikapi.NodeInfoResponse{FaultFrom: chronikapi.None, Peers: []chronikapi.Peer{{NodeID: 3, State: chronikapi.PeerBanned}}})
		}, Degraded, 0, NodeRefused},
		{"a leader has found damage", func(f *Facts) {
			f.Nodes[1].SetInfo(&chronikapi.NodeInfoResponse{FaultFrom: chronikapi.None, Damaged: []chronikapi.DamagedReplica{{Topic: "orders", Partition: 0, Error: "flipped"}}})
		}, Unavailable, 1, PartitionUnreadable},
		{"a follower has found damage", func(f *Facts) {
			f.Nodes[2].SetInfo(&chronikapi.NodeInfoResponse{FaultFrom: chronikapi.None, Damaged: []chronikapi.DamagedReplica{{Topic: "orders", Partition: 0, Error: "flipped"}}})
		}, Degraded, 1, PartitionRepairing},
		{"a follower does not catch up", func(f *Facts) {
			f.Nodes[1].SetInfo(&chronikapi.NodeInfoResponse{FaultFrom: chronikapi.None, Behind: []chronikapi.BehindReplica{{Topic: "orders", NodeID: 3, LeftBytes: 1 << 30, ForMs: 40_000}}})
		}, Degraded, 1, ReplicaBehind},
		{"a transaction is open for a long time", func(f *Facts) {
			f.Transactions = []OpenTransaction{{ID: "payments-1", OpenMs: 400_000, Partitions: []string{"orders-0"}}}
		}, Healthy, 1, TransactionOpen},
		{"a disk is full", func(f *Facts) { full(f, 1) }, Degraded, 1, NodeDiskFull},
		{"the disk of a node that leads nothing is full", func(f *Facts) {
			full(f, 3)
			f.Partitions[2].Leader = 1
		}, Degraded, 1, NodeDiskFull},
		{"all disks are full", func(f *Facts) { full(f, 1, 2, 3) }, Unavailable, 1, NodeDiskFull},
		{"the disks of all that are up are full", func(f *Facts) {
			full(f, 1, 2)
			f.Nodes[3].State = Fenced
			f.Partitions[2].Leader = 1
		}, Unavailable, 0, NodeDiskFull},
		{"settings may not be read", func(f *Facts) { f.MinISR = nil }, Healthy, -1, ""},
		{"fewer replicas than min ISR accept writes", func(f *Facts) {
			f.Quorum, f.VoterEnds = nil, nil
			f.Partitions = []Partition{{Topic: "orders", Leader: 1, Replicas: []int32{1}, ISR: []int32{1}}}
		}, Healthy, 0, SingleReplica},
		{"a replica that is being added is not needed", func(f *Facts) {
			f.Quorum, f.VoterEnds = nil, nil
			f.Partitions = []Partition{{Topic: "orders", Leader: 1, Replicas: []int32{1, 2}, Adding: []int32{2}, ISR: []int32{1}}}
		}, Healthy, 0, ""},
		{"a topic asks for more in-sync replicas than it has", func(f *Facts) { f.MinISR["orders"] = 5 }, Healthy, 0,
			MinISRNeedsAll},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			f := threeNodes()
			c.change(f)
			s := Judge(f)
			if s.State != c.state || s.Tolerates != c.tolerates {
				t.Errorf("%s tolerating %d, want %s %d; %+v", s.State, s.Tolerates, c.state, c.tolerates, s.Findings)
			}
			if c.finds == "" && len(s.Findings) > 0 || c.finds != "" && !slices.ContainsFunc(s.Findings, func(x Finding) bool { return x.Code == c.finds }) {
				t.Errorf("findings %+v, want %q", s.Findings, c.finds)
			}
			if len(s.Nodes) < 3 {
				t.Errorf("%d rows: a node that is away must stay a row", len(s.Nodes))
			}
		})
	}
}

func TestDiskSpace(t *testing.T) {
	for name, c := range map[string]struct {
		free int64
		want string
	}{
		"low":                 {200 << 20, "node 2 accepts no records: its disk is full (200 MiB free, min_free_bytes 256 MiB); it leads 1 partition, which cannot be written"},
		"a write was refused": {300 << 20, "node 2 accepts no records: its disk is full (a write found no space; 300 MiB free, min_free_bytes 256 MiB); it leads 1 partition, which cannot be written"},
		"unknown":             {chronikapi.None, "node 2 accepts no records: its disk is full (min_free_bytes 256 MiB); it leads 1 partition, which cannot be written"},
	} {
		f := threeNodes()
		f.Nodes[2].SetInfo(&chronikapi.NodeInfoResponse{FaultFrom: chronikapi.None, DiskFull: true, FreeBytes: c.free, MinFreeBytes: 256 << 20})
		if s := Judge(f); len(s.Findings) != 1 || s.Findings[0].Text != c.want {
			t.Errorf("%s: %+v, want %q", name, s.Findings, c.want)
		}
	}
}

// Deleted topics are worth a line only while they use space that is scarce. They do not make a cluster less healthy.
func TestTrashOnFullDisk(t *testing.T) {
	for used, want := range map[int64]int{74: 0, 75: 1} {
		f := threeNodes()
		f.Nodes[2].TotalBytes, f.Nodes[2].FreeBytes = 100<<30, (100-used)<<30
		f.Trash.Topics, f.Trash.Bytes = 5, 96<<30
		s := Judge(f)
		if len(s.Findings) != want || s.State != Healthy {
			t.Errorf("%d %% in use: %s, %+v", used, s.State, s.Findings)
		}
		if want > 0 && s.Findings[0].Text != "5 deleted topics in the trash, 96.0 GiB, while the disk of node 2 is nearly full" {
			t.Errorf("%q", s.Findings[0].Text)
		}
	}
}
