package kafkaserver

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ListOffsets ignores the replica ID of clients: kafka-python 3.0 sends 0.
func TestListOffsetsForAnyReplica(t *testing.T) {
	s := newStack(t, Limits{})
	s.topic(t, "t", 1)
	c := s.dial(t)
	c.ask(9, produceApart("t", 0))
	for _, replica := range []int32{-1, -2, 0, 1, 77} {
		req := kmsg.NewPtrListOffsetsRequest()
		req.ReplicaID = replica
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Timestamp = latestOffset
		req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
		got := c.ask(1, req).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]
		wantCode(t, fmt.Sprint("replica ", replica), got.ErrorCode, nil)
		if got.Offset != 1 {
			t.Errorf("replica %d: offset %d", replica, got.Offset)
		}
	}
}

// A follower answers only requests that accept any replica.
func TestListOffsetsFromFollower(t *testing.T) { virtual(t, testListOffsetsFromFollower) }

func testListOffsetsFromFollower(t *testing.T) {
	tr := newTrio(t)
	tr.topicOn("t", 1, 2)
	tr.nodes[1].put("t", 0, 1)
	c := tr.nodes[1].dial(t)
	for _, replica := range []int32{-1, 0, 2, anyReplica} {
		req := kmsg.NewPtrListOffsetsRequest()
		req.ReplicaID = replica
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Timestamp = earliestOffset
		req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
		want := kerr.NotLeaderForPartition
		if replica == anyReplica {
			want = nil
		}
		wantCode(t, fmt.Sprint("replica ", replica), c.ask(7, req).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].ErrorCode, want)
		if want == nil {
			req.Topics[0].Partitions[0].Timestamp = latestOffset
			if got := c.ask(7, req).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]; got.ErrorCode != 0 || got.Offset != 5 {
				t.Errorf("the follower's log ends at %d (error %d), not at its last record", got.Offset, got.ErrorCode)
			}
		}
	}
}
