package ctl

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

// TestPlansWarnOfRacks has nodes 0 and 3 in one rack, and the only partition on nodes 0, 1 and 2. A new node has no rack.
func TestPlansWarnOfRacks(t *testing.T) {
	cl, sh := newChronikShell(t, func(kreq kmsg.Request) kmsg.Response {
		resp := kreq.ResponseKind()
		if r, ok := resp.(*chronikapi.AddNodeResponse); ok {
			r.RackKnown = true
		}
		return resp
	}, kfake.SeedTopics(1, "orders"))
	addNodes(t, cl, 1, 2, 3)
	known, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), clientOf(t, sh).Kafka())
	if err != nil {
		t.Fatal(err)
	}
	for i, b := range known.Brokers {
		known.Brokers[i].Rack = new([]string{"a", "b", "c", "a"}[b.NodeID])
	}
	known.Topics[0].Partitions = []kmsg.MetadataResponseTopicPartition{{Replicas: []int32{0, 1, 2}, ISR: []int32{0, 1, 2}}}
	answer(cl, kmsg.Metadata, func(*kmsg.MetadataRequest) kmsg.Response { return new(*known) })
	answer(cl, kmsg.DescribeCluster, func(req *kmsg.DescribeClusterRequest) kmsg.Response { return req.ResponseKind() })
	for command, want := range map[string]string{
		"partition move orders:0 --replicas 0,3":              "▲ 1 partition will have too few replicas outside rack a",
		"partition move orders:0 --replicas 1":                "outside rack b",
		"partition move orders:0 --replicas 3,1,2":            "",
		"topic alter orders -r 2":                             "",
		"topic alter orders -r 2 -c min.insync.replicas=2":    "▲ topic orders: 1 partition will have too few replicas outside rack",
		"cluster add-node 4 --kafka h:1 --wal h:2 --raft h:3": "▲ node 4 has no rack",
	} {
		r := sh.run(t, strings.Fields(command+" --dry-run")...)
		if r.code != 0 || !strings.Contains(r.err, want) || strings.Contains(r.err, "rack") != (want != "") {
			t.Errorf("%s: %+v", command, r)
		}
	}
}
