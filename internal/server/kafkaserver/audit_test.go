package kafkaserver

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/server/logging"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestChangesOfOffsetsAndRecordsAreLogged(t *testing.T) {
	s := groupServer(t)
	s.upgrade(t)
	var log strings.Builder
	s.guard.log = logging.New(&log, "text", "warn")
	expect := func(want string) {
		t.Helper()
		if got := log.String(); !strings.HasSuffix(got, want) || strings.Count(got, "\n") != strings.Count(want, "\n") {
			t.Errorf("logged %q, want %q", got, want)
		}
		log.Reset()
	}
	const who = ` principal=User:ANONYMOUS peer="" client="" `
	commit := &kmsg.OffsetCommitRequest{Group: "g\n", Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{Topic: "t",
		Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 5}, {Partition: 1, Offset: 6}, {Partition: 9}}}}}
	for range 2 {
		ask[*kmsg.OffsetCommitResponse](t, s, 8, commit)
	}
	expect("action=set-offsets" + who + "group=g? offsets=t-0:5,t-1:6 result=ok\n")
	offsets := &kmsg.OffsetDeleteRequest{Group: "g\n", Topics: []kmsg.OffsetDeleteRequestTopic{{Topic: "t", Partitions: make([]kmsg.OffsetDeleteRequestTopicPartition, 1)}}}
	ask[*kmsg.OffsetDeleteResponse](t, s, 0, offsets)
	expect("action=delete-offsets" + who + "group=g? offsets=t-0 result=ok\n")
	ask[*kmsg.DeleteGroupsResponse](t, s, 2, &kmsg.DeleteGroupsRequest{Groups: []string{"g\n", "missing"}})
	expect("action=delete-group" + who + "group=g? result=ok\n")
	ask[*kmsg.DeleteRecordsResponse](t, s, 2, &kmsg.DeleteRecordsRequest{Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: "t",
		Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: -1}, {Partition: 1, Offset: 99}}}}})
	expect("action=delete-records" + who + "topic=t offsets=0:0 result=ok\n")

	late := auditedChange{action: "a", kind: "topic", name: "t"}
	for range auditItems + 2 {
		late.add(kerr.RequestTimedOut.Code, "", 1, 2)
	}
	s.guard.logChange(&request{}, &late)
	expect("1:2,+2 result=REQUEST_TIMED_OUT\n")

	offsets.Topics[0].Topic = "unknown"
	wantCode(t, "unknown topic of a missing group", ask[*kmsg.OffsetDeleteResponse](t, s, 0, offsets).ErrorCode, kerr.GroupIDNotFound)
	offsets.Group = ""
	wantCode(t, "unknown topic without a group", ask[*kmsg.OffsetDeleteResponse](t, s, 0, offsets).ErrorCode, kerr.InvalidGroupID)
	expect("")
	if g := ask[*kmsg.ConsumerGroupDescribeResponse](t, s, 1, &kmsg.ConsumerGroupDescribeRequest{Groups: []string{"g\n"}}).Groups[0]; *g.ErrorMessage != "Group g? not found." {
		t.Errorf("message %q", *g.ErrorMessage)
	}
}

func TestLogLevelAtRunTime(t *testing.T) {
	s := newStackWith(t, Limits{}, secured("User:root"))
	logger := logging.New(t.Output(), "text", "info")
	s.admin.log = logger
	c := s.dial(t)
	alter := func(node, name, level string, validate bool) int16 {
		return c.ask(1, &kmsg.IncrementalAlterConfigsRequest{ValidateOnly: validate, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeBrokerLogger, ResourceName: node,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &level}}}}}).(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode
	}
	describe := func(kind kmsg.ConfigResourceType, names ...string) kmsg.DescribeConfigsResponseResource {
		return c.ask(4, &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: "1",
			ConfigNames: names}}}).(*kmsg.DescribeConfigsResponse).Resources[0]
	}
	wantCode(t, "describe", describe(kmsg.ConfigResourceTypeBrokerLogger).ErrorCode, kerr.ClusterAuthorizationFailed)
	wantCode(t, "alter", alter("1", "root", "DEBUG", false), kerr.ClusterAuthorizationFailed)
	s.allow(t, metadata.Anonymous, metadata.OpAlterConfigs, metadata.ACLCluster, metadata.ClusterResource)
	wantCode(t, "another node", alter("2", "root", "DEBUG", false), kerr.InvalidRequest)
	wantCode(t, "another logger", alter("1", "kafka", "DEBUG", false), kerr.InvalidConfig)
	wantCode(t, "another level", alter("1", "root", "LOUD", false), kerr.InvalidConfig)
	wantCode(t, "validate", alter("1", "root", "DEBUG", true), nil)
	derived := logger.With("log", "wal")
	if derived.Enabled(t.Context(), slog.LevelDebug) {
		t.Error("the level has changed too early")
	}
	wantCode(t, "alter", alter("1", "root", "DEBUG", false), nil)
	if got := describe(kmsg.ConfigResourceTypeBrokerLogger).Configs; len(got) != 1 || *got[0].Value != "DEBUG" || !derived.Enabled(t.Context(), slog.LevelDebug) {
		t.Errorf("%+v", got)
	}
	if got := describe(kmsg.ConfigResourceTypeBroker, config.LeaderThrottledRate, config.NumPartitions).Configs; len(got) != 1 {
		t.Errorf("a throttle that is not set is listed: %+v", got)
	}
}
