package bench

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

const stateStable = "Stable"

var errNotStable = errors.New("the group is not stable")

// seekGroup creates the run's group with the offsets at which it starts. A setting of the group would do that too, but would need more
// rights, and would outlive the group.
func (r *run) seekGroup(ctx context.Context, starts []int64) error {
	offsets := kadm.Offsets{}
	for p, start := range starts {
		offsets.AddOffset(r.topic, int32(p), start, -1)
	}
	group := &metaclient.Group{Name: r.groupName()}
	group.Type = r.o.Protocol
	retry := func(err error) bool { return unreachable(err) || metaclient.Missing(err) } // the coordinator may not know a new topic yet
	err := retryWhile(ctx, retry, func() error {
		results, err := r.meta.SetOffsets(ctx, group, offsets)
		return errors.Join(err, results.Error())
	})
	if err != nil {
		return metaclient.Explain("set the offsets of group "+r.groupName(), err)
	}
	return nil
}

// awaitStable waits until all members have their final assignment, or the run is aborted.
func (r *run) awaitStable(ctx context.Context) error {
	err := retryWhile(ctx, func(err error) bool {
		return r.aborted.Load() == nil && (errors.Is(err, errNotStable) || errors.Is(err, kerr.GroupIDNotFound) || unreachable(err))
	}, func() error {
		stable, err := r.isStable(ctx)
		if err == nil && !stable {
			return errNotStable
		}
		return err
	})
	if e := r.aborted.Load(); e != nil {
		return e
	}
	if err != nil {
		return metaclient.Explain("wait for the members of group "+r.groupName(), err)
	}
	return nil
}

// isStable asks the coordinator whether all members have joined and have their final assignment.
func (r *run) isStable(ctx context.Context) (bool, error) {
	names, n := []string{r.groupName()}, r.o.Consumers
	switch r.o.Protocol {
	case metaclient.ConsumerGroup:
		resp, err := (&kmsg.ConsumerGroupDescribeRequest{Groups: names}).RequestWith(ctx, r.meta.Kafka())
		if err != nil || len(resp.Groups) == 0 {
			return false, err
		}
		g := resp.Groups[0]
		return g.State == stateStable && len(g.Members) == n, kerr.ErrorForCode(g.ErrorCode)
	case metaclient.ShareGroup: // which is called stable whenever it has members
		resp, err := (&kmsg.ShareGroupDescribeRequest{GroupIDs: names}).RequestWith(ctx, r.meta.Kafka())
		if err != nil || len(resp.Groups) == 0 {
			return false, err
		}
		g := resp.Groups[0]
		return len(g.Members) == n && !slices.ContainsFunc(g.Members, func(m kmsg.ShareGroupDescribeResponseGroupMember) bool {
			return m.MemberEpoch != g.GroupEpoch || len(m.Assignment.TopicPartitions) == 0
		}), kerr.ErrorForCode(g.ErrorCode)
	}
	resp, err := (&kmsg.DescribeGroupsRequest{Groups: names}).RequestWith(ctx, r.meta.Kafka())
	if err != nil || len(resp.Groups) == 0 {
		return false, err
	}
	g := resp.Groups[0]
	return g.State == stateStable && len(g.Members) == n, kerr.ErrorForCode(g.ErrorCode)
}
