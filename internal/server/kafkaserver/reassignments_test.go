package kafkaserver

import (
	"slices"
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A reassignment in progress is listed if it is requested.
func TestListPartitionReassignments(t *testing.T) { virtual(t, testListPartitionReassignments) }

func testListPartitionReassignments(t *testing.T) {
	tr := newTrio(t)
	tr.topicOn("t", 1, 2)
	tr.topicOn("u", 1)
	ask := func(topics []kmsg.ListPartitionReassignmentsRequestTopic) []kmsg.ListPartitionReassignmentsResponseTopic {
		t.Helper()
		req := kmsg.NewPtrListPartitionReassignmentsRequest()
		req.Topics = topics
		resp := tr.nodes[2].dial(t).ask(0, req).(*kmsg.ListPartitionReassignmentsResponse)
		wantCode(t, "list", resp.ErrorCode, nil)
		return resp.Topics
	}
	if got := ask(nil); len(got) != 0 {
		t.Errorf("nothing moves, listed are %+v", got)
	}
	tr.propose(&metadata.AssignPartition{Name: "t", TopicID: tr.nodes[0].image().Topic("t").ID, Replicas: []int32{3, 1, 2}, Adding: []int32{3},
		Removing: []int32{2}, PartitionEpoch: 1})
	named := func(name string, n ...int32) kmsg.ListPartitionReassignmentsRequestTopic {
		return kmsg.ListPartitionReassignmentsRequestTopic{Topic: name, Partitions: n}
	}
	all := []kmsg.ListPartitionReassignmentsRequestTopic{named("u", 0), named("never", 0), named("t", 0, 9, -1, 0), named("t", 0)}
	for _, topics := range [][]kmsg.ListPartitionReassignmentsRequestTopic{nil, all} {
		got := ask(topics)
		if len(got) != 1 || got[0].Topic != "t" || len(got[0].Partitions) != 1 {
			t.Fatalf("asked for %v: %+v", topics, got)
		}
		p := got[0].Partitions[0]
		if p.Partition != 0 || !slices.Equal(p.Replicas, []int32{3, 1, 2}) || !slices.Equal(p.AddingReplicas, []int32{3}) ||
			!slices.Equal(p.RemovingReplicas, []int32{2}) {
			t.Errorf("%+v", p)
		}
	}
	for _, topics := range [][]kmsg.ListPartitionReassignmentsRequestTopic{{}, {named("t")}, {named("u", 0)}} {
		if got := ask(topics); len(got) != 0 {
			t.Errorf("asked for %v: %+v", topics, got)
		}
	}
}

// A reassignment is started and cancelled on any node, and listed in between.
func TestAlterPartitionReassignments(t *testing.T) { virtual(t, testAlterPartitionReassignments) }

func testAlterPartitionReassignments(t *testing.T) {
	tr := newTrio(t)
	tr.topicOn("t", 1)
	client := tr.nodes[2].dial(t)
	alter := func(v int16, replicas ...int32) *kmsg.AlterPartitionAssignmentsResponse {
		t.Helper()
		req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
		req.AllowReplicationFactorChange = v == 0
		req.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{
			{Topic: "t", Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Partition: 0, Replicas: replicas}, {Partition: 1, Replicas: replicas}}},
			{Topic: "u", Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Partition: 0, Replicas: replicas}}}}
		resp := client.ask(v, req).(*kmsg.AlterPartitionAssignmentsResponse)
		if len(resp.Topics) != 2 || len(resp.Topics[0].Partitions) != 2 || resp.ErrorCode != 0 {
			t.Fatalf("%+v", resp)
		}
		wantCode(t, "no such partition", resp.Topics[0].Partitions[1].ErrorCode, kerr.UnknownTopicOrPartition)
		wantCode(t, "no such topic", resp.Topics[1].Partitions[0].ErrorCode, kerr.UnknownTopicOrPartition)
		return resp
	}
	listed := func() int {
		return len(client.ask(0, kmsg.NewPtrListPartitionReassignmentsRequest()).(*kmsg.ListPartitionReassignmentsResponse).Topics)
	}
	idle := alter(0).Topics[0].Partitions[0]
	if wantCode(t, "cancel nothing", idle.ErrorCode, kerr.NoReassignmentInProgress); idle.ErrorMessage != nil {
		t.Errorf("Kafka sends no message, not %q", *idle.ErrorMessage)
	}
	wantCode(t, "two replicas where one must stay one", alter(1, 3, 1).Topics[0].Partitions[0].ErrorCode, kerr.InvalidReplicationFactor)
	wantCode(t, "unknown broker", alter(0, 1, 9).Topics[0].Partitions[0].ErrorCode, kerr.InvalidReplicaAssignment)
	wantCode(t, "start", alter(0, 3, 1).Topics[0].Partitions[0].ErrorCode, nil)
	if n := listed(); n != 1 {
		t.Errorf("%d reassignments are listed", n)
	}
	wantCode(t, "cancel", alter(0).Topics[0].Partitions[0].ErrorCode, nil)
	if n := listed(); n != 0 {
		t.Errorf("%d reassignments are listed after the cancellation", n)
	}
}
