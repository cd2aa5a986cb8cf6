package kafkaserver

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/coordinator/group"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

func (s *Server) deleteIdleGroups(t *testing.T, req *chronikapi.DeleteIdleGroupsRequest) *chronikapi.DeleteIdleGroupsResponse {
	r := &request{ctx: t.Context(), key: req.Key()}
	return s.group.handleDeleteIdleGroups(r, req).(*chronikapi.DeleteIdleGroupsResponse)
}

func TestDeleteIdleGroups(t *testing.T) {
	s := groupServer(t)
	oneMember(t, s, "cache-live")
	for _, id := range []string{"cache-1", "cache-a/b", "cache-keep", "billing"} {
		ask[*kmsg.OffsetCommitResponse](t, s, 8, commitOf(s, 8, id, "", -1, "t", 0))
	}
	want := func(req chronikapi.DeleteIdleGroupsRequest, counts [3]int32) {
		t.Helper()
		var got [3]int32
		req.Patterns = []string{"cache-*", "!*-keep"}
		for ; req.From <= 3; req.From++ {
			resp := s.deleteIdleGroups(t, &req)
			if resp.ErrorCode != 0 || resp.Partitions != 3 || (resp.Partition < 0) != (req.From == 3) {
				t.Fatalf("from partition %d: %+v", req.From, resp)
			}
			got = [3]int32{got[0] + resp.Idle, got[1] + resp.InUse, got[2] + resp.Recent}
		}
		if got != counts {
			t.Errorf("idle, in use and recent: %v, want %v", got, counts)
		}
	}
	want(chronikapi.DeleteIdleGroupsRequest{IdleMs: 3_600_000}, [3]int32{0, 1, 2})
	want(chronikapi.DeleteIdleGroupsRequest{DryRun: true}, [3]int32{2, 1, 0})
	want(chronikapi.DeleteIdleGroupsRequest{}, [3]int32{2, 1, 0})
	for _, bad := range []chronikapi.DeleteIdleGroupsRequest{
		{}, {Patterns: []string{"["}}, {Patterns: []string{"!x"}},
		{Patterns: []string{"*"}, IdleMs: -1}, {Patterns: []string{"*"}, IdleMs: 1 << 62},
	} {
		wantCode(t, "bad selection", s.deleteIdleGroups(t, &bad).ErrorCode, kerr.InvalidRequest)
	}
	if left := ask[*kmsg.ListGroupsResponse](t, s, 5, kmsg.NewPtrListGroupsRequest()).Groups; len(left) != 3 {
		t.Errorf("left: %+v", left)
	}
}

func TestDeleteIdleGroupsNeedsPermissions(t *testing.T) {
	settings := secured("User:root")
	settings["offsets.topic.num.partitions"] = "1"
	settings["offsets.topic.replication.factor"] = "1"
	s := adminServer(t, settings)
	s.startGroups(t)
	createTopic(t, s, "t", 1)
	for _, id := range []string{"own", "visible", "hidden"} {
		commit := group.CommitRequest{Group: id, Generation: -1, Retention: -1, Offsets: []group.CommitOffset{{Topic: "t"}}}
		if _, err := s.group.groups.Commit(t.Context(), commit); err != nil {
			t.Fatal(err)
		}
	}
	s.allow(t, metadata.Anonymous, metadata.OpDelete, metadata.ACLGroup, "own")
	s.allow(t, metadata.Anonymous, metadata.OpDescribe, metadata.ACLGroup, "visible")
	resp := s.deleteIdleGroups(t, &chronikapi.DeleteIdleGroupsRequest{Patterns: []string{"*"}})
	left, err := s.group.groups.List()
	if resp.ErrorCode != 0 || resp.Idle != 1 || resp.Denied != 1 || len(left) != 2 || err != nil {
		t.Errorf("%+v; left %v, %v", resp, left, err)
	}
}
