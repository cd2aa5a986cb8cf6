package kafkaserver

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/group"
	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func deleteRequest(name string) *kmsg.DeleteTopicsRequest {
	req := kmsg.NewPtrDeleteTopicsRequest()
	req.TopicNames, req.TimeoutMillis = []string{name}, 10_000
	return req
}

// Pipelined requests have the same effects as sequential ones, both metadata changes, which overlap, and requests that depend on them.
func TestPipelinedChangesKeepTheirOrder(t *testing.T) {
	s := newStack(t, Limits{})
	s.fs.(*vfs.Faulty).Inject(vfs.Rule{Ops: vfs.OpSync, Delay: time.Millisecond}) // slow enough for requests to overlap
	c := s.dial(t)
	grow := kmsg.NewPtrCreatePartitionsRequest()
	grow.Topics, grow.TimeoutMillis = []kmsg.CreatePartitionsRequestTopic{{Topic: "a", Count: 3}}, 10_000
	metadata := kmsg.NewPtrMetadataRequest()
	name := "a"
	metadata.Topics = []kmsg.MetadataRequestTopic{{Topic: &name}}
	long := strings.Repeat("x", 240)
	large := createRequest("a", 1, 1) // alone in flight
	for i := range 100 {
		large.Topics = append(large.Topics, createRequest(fmt.Sprint(long, i), 1, 1).Topics...)
	}
	dropLarge := kmsg.NewPtrDeleteTopicsRequest()
	dropLarge.TimeoutMillis = 10_000
	for i := range large.Topics {
		dropLarge.TopicNames = append(dropLarge.TopicNames, large.Topics[i].Topic)
	}
	steps := []struct {
		version int16
		req     kmsg.Request
		code    int16
		count   int // number of partitions
	}{
		{4, createRequest("a", 1, 1), 0, 0},
		{4, createRequest("a", 1, 1), kerr.TopicAlreadyExists.Code, 0},
		{1, grow, 0, 0},
		{9, metadata, 0, 3},
		{3, deleteRequest("a"), 0, 0},
		{1, grow, kerr.UnknownTopicOrPartition.Code, 0},
		{9, produceRequest("a", 1, map[int32][]byte{0: records(1, 10)}), kerr.UnknownTopicOrPartition.Code, 0},
		{4, large, 0, 0},
		{3, dropLarge, 0, 0},
		{4, createRequest("a", 2, 1), 0, 0},
		{9, metadata, 0, 2},
		{9, produceRequest("a", 1, map[int32][]byte{1: records(1, 10)}), 0, 0},
	}
	for round := range 5 {
		var all []byte
		first := c.corr + 1
		for _, step := range steps {
			all = append(all, c.frame(step.version, step.req)...)
		}
		c.send(all)
		for i, step := range steps {
			resp, _ := c.answer(step.version, step.req, first+int32(i))
			code, count := int16(-2), 0
			switch r := resp.(type) {
			case *kmsg.CreateTopicsResponse:
				code = r.Topics[0].ErrorCode
			case *kmsg.CreatePartitionsResponse:
				code = r.Topics[0].ErrorCode
			case *kmsg.DeleteTopicsResponse:
				code = r.Topics[0].ErrorCode
			case *kmsg.ProduceResponse:
				code = r.Topics[0].Partitions[0].ErrorCode
			case *kmsg.MetadataResponse:
				code, count = r.Topics[0].ErrorCode, len(r.Topics[0].Partitions)
			}
			if code != step.code || count != step.count {
				t.Fatalf("round %d, step %d, %s: code %d, %d partitions; want %d, %d", round, i, kmsg.NameForKey(step.req.Key()), code, count, step.code, step.count)
			}
		}
		c.ask(3, deleteRequest("a"))
	}
}

// Pipelined changes are all appended to the metadata log before the first one is durable, and so share syncs.
func TestPipelinedChangesShareSyncs(t *testing.T) {
	const changes = 40
	s := newStack(t, Limits{})
	c := s.dial(t)
	open := s.meta.shut()
	end := s.deps.Meta.End()
	for i := range changes {
		c.send(c.frame(4, createRequest(fmt.Sprint("t", i), 1, 1)))
	}
	func() {
		defer open()
		poll.True(t, hangGuard, "all changes in the log", func() bool { return s.deps.Meta.End() >= end+changes })
	}()
	for i := range int32(changes) {
		resp, _ := c.answer(4, createRequest("", 1, 1), i+1)
		if r := resp.(*kmsg.CreateTopicsResponse).Topics[0]; r.ErrorCode != 0 || r.Topic != fmt.Sprint("t", i) {
			t.Fatalf("response %d: %+v", i, r)
		}
	}
}

// A disconnected client is detected even while its requests wait for the metadata log.
func TestChangesOfAGoneClientEnd(t *testing.T) { virtual(t, testChangesOfAGoneClientEnd) }

func testChangesOfAGoneClientEnd(t *testing.T) {
	s := newStack(t, Limits{})
	open := s.meta.shut()
	defer open()
	c := s.dial(t)
	end := s.deps.Meta.End()
	c.send(append(c.frame(4, createRequest("t", 1, 1)), c.frame(9, kmsg.NewPtrMetadataRequest())...))
	poll.True(t, hangGuard, "the change in the log", func() bool { return s.deps.Meta.End() != end })
	_ = c.c.Close()
	poll.True(t, 20*time.Second, "the end of the connection", func() bool { return s.Stats().Connections == 0 })
}

// Offset commits overlap in the same way, and later requests see the last one.
func TestPipelinedCommitsShareSyncs(t *testing.T) { virtual(t, testPipelinedCommitsShareSyncs) }

func testPipelinedCommitsShareSyncs(t *testing.T) {
	const commits = 20
	s := newStack(t, Limits{})
	s.topic(t, "t", 1)
	s.startGroups(t)
	c := s.dial(t)
	c.ask(8, commitOf(s.Server, 8, "g", "", -1, "t", 0)) // the coordinator has loaded the group
	log := s.replica(group.TopicName, s.group.groups.PartitionOf("g"))
	open := s.disk.shut()
	end, first := log.End(), c.corr+1
	for i := range int64(commits) {
		req := commitOf(s.Server, 8, "g", "", -1, "t", 0)
		req.Topics[0].Partitions[0].Offset = 100 + i
		c.send(c.frame(8, req))
	}
	fetch := kmsg.NewPtrOffsetFetchRequest()
	fetch.Group, fetch.Topics = "g", []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: []int32{0}}}
	c.send(c.frame(5, fetch))
	func() {
		defer open()
		poll.True(t, 4*time.Second, "all commits in the log", func() bool { return log.End() >= end+commits }) // a commit fails after 5 s
	}()
	for i := range int32(commits) {
		resp, _ := c.answer(8, kmsg.NewPtrOffsetCommitRequest(), first+i)
		wantCode(t, "commit", resp.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode, nil)
	}
	resp, _ := c.answer(5, fetch, first+commits)
	if got := resp.(*kmsg.OffsetFetchResponse).Topics[0].Partitions[0].Offset; got != 100+commits-1 {
		t.Errorf("offset %d is committed", got)
	}
}
