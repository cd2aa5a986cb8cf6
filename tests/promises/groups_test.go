package promises

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

// classicRelease is the last release that has only classic groups.
const classicRelease = "9e56dad2"

// ask sends a request of a flexible version, even if the node does not advertise it.
func (r *rig) ask(address string, req kmsg.Request) kmsg.Response {
	r.t.Helper()
	nc, err := net.Dial("tcp", address)
	r.check(err)
	defer nc.Close()
	r.check(nc.SetDeadline(time.Now().Add(time.Minute)))
	_, err = nc.Write(kmsg.NewRequestFormatter().AppendRequest(nil, req, 1))
	r.check(err)
	var size uint32
	r.check(binary.Read(nc, binary.BigEndian, &size))
	frame := make([]byte, size)
	_, err = io.ReadFull(nc, frame)
	r.check(err)
	header := 5 // the correlation id, and no tags
	if req.Key() == kmsg.ApiVersions.Int16() {
		header = 4
	}
	resp := req.ResponseKind()
	r.check(resp.ReadFrom(frame[header:]))
	return resp
}

// newGroupRequests returns a valid request for each API of consumer groups and share groups.
func newGroupRequests() []kmsg.Request {
	group, member, topics := "early", "member", []string{"orders"}
	return []kmsg.Request{
		&kmsg.ConsumerGroupHeartbeatRequest{Version: 1, Group: group, MemberID: member, RebalanceTimeoutMillis: 1000, SubscribedTopicNames: topics,
			Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{}},
		&kmsg.ConsumerGroupDescribeRequest{Version: 1, Groups: []string{group}},
		&kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: group, MemberID: member, SubscribedTopicNames: topics},
		&kmsg.ShareGroupDescribeRequest{Version: 1, GroupIDs: []string{group}},
		&kmsg.ShareFetchRequest{Version: 2, GroupID: &group, MemberID: &member, MaxBytes: 1, MaxRecords: 1, BatchSize: 1},
		&kmsg.ShareAcknowledgeRequest{Version: 2, GroupID: &group, MemberID: &member, ShareSessionEpoch: 1},
		&kmsg.DescribeShareGroupOffsetsRequest{Version: 1, Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: group}}},
		&kmsg.AlterShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
			{Topic: topics[0], Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{}}}}},
		&kmsg.DeleteShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: topics[0]}}},
	}
}

// wantAdvertised checks whether a node advertises the APIs and the finalized features of the new groups.
func (r *rig) wantAdvertised(address string, want bool) {
	r.t.Helper()
	resp := r.ask(address, &kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: "test", ClientSoftwareVersion: "1"}).(*kmsg.ApiVersionsResponse)
	for _, req := range newGroupRequests() {
		if slices.ContainsFunc(resp.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == req.Key() }) != want {
			r.t.Errorf("%s should be advertised: %t", kmsg.NameForKey(req.Key()), want)
		}
	}
	for _, name := range []string{"group.version", "share.version"} {
		if slices.ContainsFunc(resp.FinalizedFeatures, func(f kmsg.ApiVersionsResponseFinalizedFeature) bool { return f.Name == name }) != want {
			r.t.Errorf("%s should be finalized: %t", name, want)
		}
	}
}

// Until the upgrade is finalized, a node refuses consumer groups, share groups and their settings, and stores nothing of them. Afterwards it
// serves them without a restart.
func TestNewGroupsNeedTheFinalizedUpgrade(t *testing.T) {
	t.Parallel()
	r, build := newRig(t, releaseBuild(t, classicRelease)), thisBuild(t)
	node := testcluster.Start(t, testcluster.Options{Binary: filepath.Join(r.bin, "chronik-server"),
		Config: "wal_max_bytes = 268435456\n[kafka]\noffsets.topic.num.partitions = 1\n"})
	r.setenv("CHRONIK_BOOTSTRAP", node.Kafka)
	r.await("chronikctl topic create orders -p 1")
	r.must("printf 'a\\nb\\n' | chronikctl produce orders")
	r.await("chronikctl group seek billing orders --to 1 --yes")
	r.check(node.Stop())
	node.SetBinary(filepath.Join(build, "chronik-server"))
	node.Restart()
	r.bin = build
	r.await("chronikctl group describe billing")

	const stored = "chronikctl metadata dump -o jsonl | grep -E '\"(topic|config)/' && chronikctl consume __consumer_offsets -o :end | cksum"
	before := r.must(stored)
	r.wantAdvertised(node.Kafka, false)
	for _, req := range newGroupRequests() {
		if got := fmt.Sprintf("%+v", r.ask(node.Kafka, req)); !strings.Contains(got, fmt.Sprintf("ErrorCode:%d ", kerr.UnsupportedVersion.Code)) {
			t.Errorf("%s: got %s, want UNSUPPORTED_VERSION", kmsg.NameForKey(req.Key()), got)
		}
	}
	find := &kmsg.FindCoordinatorRequest{Version: 6, CoordinatorType: 2, CoordinatorKeys: []string{"early:AAAAAAAAAAAAAAAAAAAACQ:0"}}
	if r.ask(node.Kafka, find).(*kmsg.FindCoordinatorResponse).Coordinators[0].ErrorCode == 0 {
		t.Error("a share coordinator was found")
	}
	set := &kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeGroupConfig,
		ResourceName: "early", Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset", Value: kmsg.StringPtr("earliest")}}}}}
	if code := r.ask(node.Kafka, set).(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode; code != kerr.InvalidRequest.Code {
		t.Errorf("a setting of a group: got code %d, want INVALID_REQUEST, as from the release", code)
	}
	const (
		configure = "chronikctl config set group/jobs share.auto.offset.reset=earliest"
		asGroup   = "chronikctl consume orders -g billing --group-protocol consumer -n 1"
		asQueue   = "chronikctl consume orders -g jobs --group-protocol share -n 2"
	)
	for _, line := range []string{configure, asGroup, asQueue, "chronikctl config set cluster group.share.assignment.interval.ms=0"} {
		if stdout, stderr, code := r.shell(line); code == 0 || !strings.Contains(stdout+stderr, "metadata.version") {
			t.Errorf("%s: exit code %d, want a failure that names the metadata.version:\n%s%s", line, code, stdout, stderr)
		}
	}
	if after := r.must(stored); after != before {
		t.Errorf("refused requests have stored something:\n%s\nbefore:\n%s", after, before)
	}

	r.await("chronikctl cluster upgrade --finalize --yes")
	r.wantAdvertised(node.Kafka, true)
	r.must(configure)
	for line, want := range map[string]string{asGroup: "b\n", asQueue: "a\nb\n"} {
		if got := r.must(line); got != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}
