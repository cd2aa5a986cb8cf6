package ctl

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

// answer makes a cluster answer all requests with a key. If fn returns nil, the cluster handles the request itself.
func answer[R kmsg.Request](cl *kfake.Cluster, key kmsg.Key, fn func(R) kmsg.Response) {
	cl.ControlKey(int16(key), func(req kmsg.Request) (kmsg.Response, error, bool) {
		cl.KeepControl()
		resp := fn(req.(R))
		if resp != nil {
			resp.SetVersion(req.GetVersion())
		}
		return resp, nil, resp != nil
	})
}

// movingShell returns a cluster in which partition 0 of orders moves from nodes 0 and 1 to nodes 1 and 2 until it is reassigned. The
// reassignment changes nothing, and is answered with a code.
func movingShell(t *testing.T, code int16) (sh shell, requested *atomic.Pointer[kmsg.AlterPartitionAssignmentsRequest], cl *kfake.Cluster) {
	cl, sh = newShell(t, kfake.SeedTopics(1, "orders"))
	addNodes(t, cl, 1, 2, 7)
	requested = new(atomic.Pointer[kmsg.AlterPartitionAssignmentsRequest])
	answer(cl, kmsg.ListPartitionReassignments, func(*kmsg.ListPartitionReassignmentsRequest) kmsg.Response {
		if requested.Load() != nil {
			return nil
		}
		return &kmsg.ListPartitionReassignmentsResponse{Topics: []kmsg.ListPartitionReassignmentsResponseTopic{{Topic: "orders",
			Partitions: []kmsg.ListPartitionReassignmentsResponseTopicPartition{{Replicas: []int32{1, 2, 0}, AddingReplicas: []int32{2}, RemovingReplicas: []int32{0}}}}}}
	})
	answer(cl, kmsg.AlterPartitionAssignments, func(req *kmsg.AlterPartitionAssignmentsRequest) kmsg.Response {
		requested.Store(req)
		return &kmsg.AlterPartitionAssignmentsResponse{Topics: []kmsg.AlterPartitionAssignmentsResponseTopic{{Topic: "orders",
			Partitions: []kmsg.AlterPartitionAssignmentsResponseTopicPartition{{ErrorCode: code}}}}}
	})
	return sh, requested, cl
}

// answerReplicas makes a cluster report that partition 0 of orders has no leader, and the replicas that fn returns.
func answerReplicas(t *testing.T, cl *kfake.Cluster, sh shell, fn func() []int32) {
	t.Helper()
	known, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), clientOf(t, sh).Kafka())
	if err != nil {
		t.Fatal(err)
	}
	answer(cl, kmsg.Metadata, func(req *kmsg.MetadataRequest) kmsg.Response {
		if req.Topics != nil && len(req.Topics) == 0 {
			return nil
		}
		resp, topic := *known, known.Topics[0]
		topic.Partitions = []kmsg.MetadataResponseTopicPartition{{Leader: -1, Replicas: fn()}}
		resp.Topics = []kmsg.MetadataResponseTopic{topic}
		return &resp
	})
}

func TestCancelAMoveThatEndsMeanwhile(t *testing.T) {
	sh, _, _ := movingShell(t, kerr.NoReassignmentInProgress.Code)
	if r := sh.run(t, "partition", "move", "--cancel", "--yes"); r.code != 0 || !strings.Contains(r.out, "already ended") {
		t.Errorf("%+v", r)
	}
}

func TestMovingAMovingPartitionKeepsItsReplicationFactor(t *testing.T) {
	sh, requested, cl := movingShell(t, 0)
	answerReplicas(t, cl, sh, func() []int32 { return []int32{1, 2, 0} })
	r := sh.run(t, "partition", "move", "--from", "1", "--to", "7", "--yes")
	if got := requested.Load(); r.code != 0 || got == nil || got.AllowReplicationFactorChange || !slices.Equal(got.Topics[0].Partitions[0].Replicas, []int32{7, 2}) {
		t.Errorf("requested %+v: %+v", got, r)
	}
}

func TestWaitForAMove(t *testing.T) {
	for _, tt := range []struct {
		to    string
		stale int32 // responses with the old replicas after the move has ended
		code  int
		text  string
	}{{"7,2", 1, 0, "● moved"}, {"1,2", 0, 0, "● moved"}, {"7,2", 1000, cli.ExitFailed, "not moved"}} {
		sh, requested, cl := movingShell(t, 0)
		var answers atomic.Int32
		answerReplicas(t, cl, sh, func() []int32 {
			if req := requested.Load(); req != nil && answers.Add(1) > tt.stale {
				return req.Topics[0].Partitions[0].Replicas
			}
			return []int32{1, 2, 0}
		})
		if r := sh.run(t, "partition", "move", "orders:0", "--replicas", tt.to, "--yes", "--wait"); r.code != tt.code || !strings.Contains(r.out, tt.text) {
			t.Errorf("to %s, %d stale responses: %+v", tt.to, tt.stale, r)
		}
	}
}

// answerElections makes a cluster answer elections for partition 0 of orders with a code. It returns their number.
func answerElections(cl *kfake.Cluster, code int16) *atomic.Int32 {
	var n atomic.Int32
	answer(cl, kmsg.ElectLeaders, func(*kmsg.ElectLeadersRequest) kmsg.Response {
		n.Add(1)
		return &kmsg.ElectLeadersResponse{Topics: []kmsg.ElectLeadersResponseTopic{{Topic: "orders", Partitions: []kmsg.ElectLeadersResponseTopicPartition{{ErrorCode: code}}}}}
	})
	return &n
}

func TestUncleanElectionNeedsTheClusterName(t *testing.T) {
	cl, sh := newShell(t, kfake.SeedTopics(1, "orders"))
	answerReplicas(t, cl, sh, func() []int32 { return []int32{0} })
	elections := answerElections(cl, 0)
	for _, tt := range []struct {
		flags     string
		code      int
		elections int32
	}{{"--yes", cli.ExitUsage, 0}, {"--accept-data-loss other", cli.ExitUsage, 0}, {"--dry-run", 0, 0}, {"--accept-data-loss c-test", 0, 1}} {
		if r := sh.run(t, strings.Fields("partition elect orders --unclean "+tt.flags)...); r.code != tt.code || elections.Load() != tt.elections {
			t.Errorf("%s: %d elections: %+v", tt.flags, elections.Load(), r)
		}
	}
}
