package kafkaserver

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/coordinator/group"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

func init() {
	register(&api{key: kmsg.Key(chronikapi.DeleteIdleGroups), private: true}, (*groupAPIs).handleDeleteIdleGroups)
}

// handleDeleteIdleGroups deletes a portion of the idle groups that the client may delete. It counts
// only groups that the client may list.
func (h *groupAPIs) handleDeleteIdleGroups(r *request, req *chronikapi.DeleteIdleGroupsRequest) kmsg.Response {
	resp := req.ResponseKind().(*chronikapi.DeleteIdleGroupsResponse)
	resp.Partition = -1
	if err := checkIdleSelection(req); err != nil {
		resp.ErrorCode, resp.ErrorMessage = kerr.InvalidRequest.Code, err.Error()
		return resp
	}
	if t := h.image().Topic(group.TopicName); t != nil {
		resp.Partitions = int32(len(t.Partitions))
	}
	led := h.groups.Led()
	next, _ := slices.BinarySearch(led, req.From)
	if next == len(led) {
		return resp
	}
	resp.Partition = led[next]

	x := r.access(h.guard)
	listsAll := x.sees(metadata.OpDescribe, metadata.ACLCluster, metadata.ClusterResource)
	result, err := h.groups.DeleteIdle(r.ctx, &group.IdleRequest{
		Partition: resp.Partition,
		Matches: func(id string) bool {
			return metadata.GroupPatterns(req.Patterns).Match(id) &&
				(listsAll || x.sees(metadata.OpDescribe, metadata.ACLGroup, id))
		},
		MayDelete: func(id string) bool { return x.sees(metadata.OpDelete, metadata.ACLGroup, id) },
		Idle:      time.Duration(req.IdleMs) * time.Millisecond,
		DryRun:    req.DryRun,
	})
	resp.ErrorCode = groupCode(err)
	change := auditedChange{action: "delete-idle-groups", kind: "group", name: strings.Join(req.Patterns, " ")}
	for _, id := range result.Deleted {
		_ = x.refuse(metadata.OpDelete, metadata.ACLGroup, id) // records a denial that is only audited
		change.add(0, auditedName(id), -1, -1)
	}
	change.itemsKey, change.code = "groups", resp.ErrorCode
	h.guard.logChange(r, &change)
	if err != nil {
		resp.ErrorMessage = err.Error()
		return resp
	}
	resp.More = result.More
	resp.Idle = int32(result.Idle)
	resp.InUse = int32(result.InUse)
	resp.Recent = int32(result.Recent)
	resp.Denied = int32(result.Denied)
	for _, g := range result.Examples {
		resp.Examples = append(resp.Examples, chronikapi.IdleGroup{Group: g.Group, IdleMs: g.Idle.Milliseconds()})
	}
	return resp
}

func checkIdleSelection(req *chronikapi.DeleteIdleGroupsRequest) error {
	if req.IdleMs < 0 || req.IdleMs > int64(math.MaxInt64/time.Millisecond) {
		return fmt.Errorf("an idle time of %d ms is out of range", req.IdleMs)
	}
	if len(req.Patterns) > chronikapi.MaxGroupPatterns {
		return fmt.Errorf("there are more than %d patterns", chronikapi.MaxGroupPatterns)
	}
	return metadata.GroupPatterns(req.Patterns).Check()
}
