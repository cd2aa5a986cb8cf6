package ctl

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

func TestUncleanElectionNamesShareGroups(t *testing.T) {
	cl, sh := newChronikShell(t, func(r kmsg.Request) kmsg.Response {
		if _, ok := r.(*chronikapi.ElectUncleanRequest); !ok {
			return r.ResponseKind()
		}
		return &chronikapi.ElectUncleanResponse{Plans: []chronikapi.ElectionPlan{{Leader: 1, Unclean: true,
			Replicas: []chronikapi.ElectionReplica{{NodeID: 1, State: "up", End: 10}}}}}
	}, kfake.SeedTopics(1, "orders"))
	answerReplicas(t, cl, sh, func() []int32 { return []int32{1, 2} })
	starts := map[string]kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition{"night shift": {StartOffset: 60}, "level": {StartOffset: 10},
		"elsewhere": {Partition: 1, StartOffset: 60}, "unread": {ErrorCode: kerr.UnknownServerError.Code}, "denied": {}}
	answer(cl, kmsg.ListGroups, func(*kmsg.ListGroupsRequest) kmsg.Response {
		resp := &kmsg.ListGroupsResponse{}
		for name := range starts {
			resp.Groups = append(resp.Groups, kmsg.ListGroupsResponseGroup{Group: name, GroupType: "share"})
		}
		return resp
	})
	answer(cl, kmsg.DescribeShareGroupOffsets, func(req *kmsg.DescribeShareGroupOffsetsRequest) kmsg.Response {
		resp := &kmsg.DescribeShareGroupOffsetsResponse{}
		for _, asked := range req.Groups {
			g := kmsg.DescribeShareGroupOffsetsResponseGroup{GroupID: asked.GroupID, Topics: []kmsg.DescribeShareGroupOffsetsResponseGroupTopic{{Topic: "orders",
				Partitions: []kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition{starts[asked.GroupID]}}}}
			if g.GroupID == "denied" {
				g.ErrorCode = kerr.GroupAuthorizationFailed.Code
			}
			resp.Groups = append(resp.Groups, g)
		}
		return resp
	})
	r := sh.run(t, "partition", "elect", "orders", "--unclean", "--dry-run")
	for text, want := range map[string]bool{"night shift is at offset 60": true, "group seek 'night shift' orders:0 --to 10": true, "unread may be beyond": true,
		"cannot check all share groups": true, "level": false, "elsewhere": false} {
		if r.code != 0 || strings.Contains(r.err, text) != want {
			t.Errorf("%q, want %v: %+v", text, want, r)
		}
	}
}
