package ctl

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// countRequests counts the requests with a key that the cluster gets from now on.
func countRequests(cl *kfake.Cluster, key kmsg.Key) *atomic.Int64 {
	var n atomic.Int64
	cl.ControlKey(key.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		n.Add(1)
		return nil, nil, false
	})
	return &n
}

// failFetches answers each fetch of one partition with an error.
func failFetches(cl *kfake.Cluster, with *kerr.Error) {
	cl.ControlKey(kmsg.Fetch.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
		cl.KeepControl()
		resp := r.ResponseKind().(*kmsg.FetchResponse)
		resp.Topics = []kmsg.FetchResponseTopic{{Partitions: []kmsg.FetchResponseTopicPartition{{ErrorCode: with.Code}}}}
		return resp, nil, true
	})
}

func TestUnknownAgeIsNotPassed(t *testing.T) {
	for cause, code := range map[*kerr.Error]int{kerr.KafkaStorageError: cli.ExitPartial, kerr.TopicAuthorizationFailed: cli.ExitOK} {
		cl, sh := newShell(t, kfake.SeedTopics(1, "orders"))
		c := clientOf(t, sh)
		writeRecords(t, c, "orders", 1, 3)
		commit(t, c, "billing", "orders", 1)
		failFetches(cl, cause)
		for _, args := range []string{"group list -o json", "group describe billing -o json"} {
			r := sh.run(t, strings.Fields(args)...)
			if r.code != code || !strings.Contains(r.out, `"behindError": "orders-0: `+cause.Message) || !strings.Contains(r.err, "is unknown") {
				t.Errorf("%s after %s: %+v", args, cause.Message, r)
			}
		}
		if r := sh.run(t, "doctor"); r.code != cli.ExitPartial || !strings.Contains(r.out, "not checked: topic orders: the age") {
			t.Errorf("doctor after %s: %+v", cause.Message, r)
		}
	}
}

func TestDoctorDoesNotPassAnUnknownRetention(t *testing.T) {
	cl, sh := newShell(t, kfake.SeedTopics(1, "orders"))
	c := clientOf(t, sh)
	writeRecords(t, c, "orders", 1, 3)
	commit(t, c, "billing", "orders", 1)
	cl.ControlKey(kmsg.DescribeConfigs.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
		cl.KeepControl()
		resp := r.ResponseKind().(*kmsg.DescribeConfigsResponse)
		resp.Resources = []kmsg.DescribeConfigsResponseResource{{ResourceName: "orders", ErrorCode: kerr.TopicAuthorizationFailed.Code}}
		return resp, nil, true
	})
	if r := sh.run(t, "doctor"); r.code != cli.ExitPartial || !strings.Contains(r.out, "its retention could not be read") {
		t.Errorf("%+v", r)
	}
}

func TestDoctorKnowsThatCompactedTopicsKeepRecords(t *testing.T) {
	sh, _ := newGroups(t)
	if r := sh.run(t, "config", "set", "orders", "retention.ms=4m", "cleanup.policy=compact", "--yes"); r.code != 0 {
		t.Fatal(r)
	}
	if r := sh.run(t, "doctor"); r.code != 0 {
		t.Errorf("%+v", r)
	}
}

func TestScaleRequestsOfGroupDescribe(t *testing.T) {
	cl, sh := newShell(t, kfake.NumBrokers(1), kfake.SeedTopics(2, "orders"))
	c := clientOf(t, sh)
	writeRecords(t, c, "orders", 2, 3)
	args := []string{"group", "describe"}
	for i := range 20 {
		args = append(args, fmt.Sprint("app-", i))
		commit(t, c, args[len(args)-1], "orders", 1, 1)
	}
	fetches, offsetFetches := countRequests(cl, kmsg.Fetch), countRequests(cl, kmsg.OffsetFetch)
	if r := sh.run(t, args...); r.code != 0 || fetches.Load() != 2 || offsetFetches.Load() > 2 {
		t.Errorf("%d Fetch and %d OffsetFetch requests: %+v", fetches.Load(), offsetFetches.Load(), r)
	}
}

// The node passes one offset for each request, and has its first record at offset 2.
func TestAgeSearchContinuesWhereTheNodeStopped(t *testing.T) {
	cl, sh := newChronikShell(t, func(r kmsg.Request) kmsg.Response {
		req, ok := r.(*chronikapi.RecordTimesRequest)
		if !ok {
			return r.ResponseKind()
		}
		found := chronikapi.RecordTime{Offset: req.Topics[0].Partitions[0].Offsets[0].Offset + 1}
		if found.Offset > 2 {
			found = chronikapi.RecordTime{Done: true, Offset: 2, TimestampMs: testNow.Add(-time.Hour).UnixMilli()}
		}
		partitions := []chronikapi.PartitionTimes{{Times: []chronikapi.RecordTime{found}}}
		return &chronikapi.RecordTimesResponse{Topics: []chronikapi.TopicTimes{{Topic: "orders", Partitions: partitions}}}
	}, kfake.SeedTopics(1, "orders"))
	c := clientOf(t, sh)
	writeRecords(t, c, "orders", 1, 3)
	commit(t, c, "billing", "orders", 0)
	fetches := countRequests(cl, kmsg.Fetch)
	if r := sh.run(t, "group", "list", "-o", "json"); r.code != 0 || !strings.Contains(r.out, `"behindMs": 3600000`) || fetches.Load() != 0 {
		t.Errorf("%d fetches: %+v", fetches.Load(), r)
	}
}

func TestStatusSaysThatTransactionsAreNotChecked(t *testing.T) {
	cl, sh := newShell(t)
	cl.ControlKey(kmsg.ListTransactions.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
		cl.KeepControl()
		resp := r.ResponseKind().(*kmsg.ListTransactionsResponse)
		resp.ErrorCode = kerr.CoordinatorLoadInProgress.Code
		return resp, nil, true
	})
	for command, code := range map[string]int{"status": cli.ExitOK, "doctor": cli.ExitPartial} {
		if r := sh.run(t, command); r.code != code || !strings.Contains(r.out, "open transactions could not be read") {
			t.Errorf("%s: %+v", command, r)
		}
	}
}

func TestTopicOffsetsMarksAnUnknownNewestTimestamp(t *testing.T) {
	cl, sh := newShell(t, kfake.SeedTopics(1, "orders"))
	cl.ControlKey(kmsg.ListOffsets.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
		const maxTimestamp = -3
		if r.(*kmsg.ListOffsetsRequest).Topics[0].Partitions[0].Timestamp != maxTimestamp {
			return nil, nil, false
		}
		cl.KeepControl()
		resp := r.ResponseKind().(*kmsg.ListOffsetsResponse)
		failed := []kmsg.ListOffsetsResponseTopicPartition{{ErrorCode: kerr.KafkaStorageError.Code}}
		resp.Topics = []kmsg.ListOffsetsResponseTopic{{Topic: "orders", Partitions: failed}}
		return resp, nil, true
	})
	if r := sh.run(t, "topic", "offsets", "orders"); r.code != cli.ExitPartial || !strings.Contains(r.err, "newest timestamp") {
		t.Errorf("%+v", r)
	}
}
