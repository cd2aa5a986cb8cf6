package metaclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

// This file deletes idle groups with Kafka's requests, on nodes that lack DeleteIdleGroups. Such a
// node refuses a group with members, but the age of commits is checked here, just before the deletion.

// idleBatch is the number of groups in a request. Earlier releases sync each deletion on its own.
const idleBatch = 100

// checkNode lists the groups of a node, and deletes those that are known to be idle.
func (s *idleSweep) checkNode(ctx context.Context, node *kgo.Broker) error {
	answer, err := s.request(ctx, node, kmsg.NewPtrListGroupsRequest())
	if err != nil {
		return err
	}
	listed := answer.(*kmsg.ListGroupsResponse)
	var empty []string
	inUse := 0
	for _, g := range listed.Groups {
		switch {
		case !s.Patterns.Match(g.Group):
		case g.GroupState == "Empty" || g.GroupState == "": // old versions have no state
			empty = append(empty, g.Group)
		default:
			inUse++
		}
	}
	s.add(IdleGroups{InUse: inUse})
	for names := range slices.Chunk(empty, idleBatch) {
		if err := s.checkBatch(ctx, node, names); err != nil {
			return err
		}
	}
	return kerr.ErrorForCode(listed.ErrorCode) // the list may be incomplete
}

func (s *idleSweep) checkBatch(ctx context.Context, node *kgo.Broker, names []string) error {
	ages, err := s.commitAges(ctx, node, names)
	if err != nil {
		return err
	}
	var counts IdleGroups
	var idle []string
	for _, name := range names {
		ageMs, known := ages[name]
		switch {
		case s.Idle == 0:
			ageMs = -1
		case !known:
			counts.UnknownAge++
			continue
		case ageMs < s.Idle.Milliseconds():
			counts.Recent++
			continue
		}
		idle = append(idle, name)
		if s.DryRun {
			counts.Idle++
			counts.Examples = append(counts.Examples, IdleGroup{name, ageMs})
		}
	}
	s.add(counts)
	if s.DryRun || len(idle) == 0 {
		return nil
	}
	return s.deleteBatch(ctx, node, idle)
}

// commitAges returns the milliseconds since the latest commit of the groups for which that is known.
func (s *idleSweep) commitAges(ctx context.Context, node *kgo.Broker, names []string) (map[string]int64, error) {
	if s.Idle == 0 {
		return nil, nil
	}
	req := kmsg.NewPtrOffsetFetchRequest()
	req.RequireStable = true // offsets of open transactions are errors
	for _, name := range names {
		g := kmsg.NewOffsetFetchRequestGroup()
		g.Group = name
		chronikapi.SetCommitAge(&g.UnknownTags, 0)
		chronikapi.AskForHiddenOffsets(&g)
		req.Groups = append(req.Groups, g)
	}
	answer, err := s.request(ctx, node, req)
	if err != nil {
		return nil, err
	}
	ages := map[string]int64{}
	for _, g := range answer.(*kmsg.OffsetFetchResponse).Groups {
		complete := s.seesAllTopics || chronikapi.HasNoHiddenOffsets(&g)
		if ms, known := latestCommitAge(&g); known && complete {
			ages[g.Group] = ms
		}
	}
	return ages, nil
}

// latestCommitAge returns false unless the group has offsets, and the ages of all of them are known.
func latestCommitAge(g *kmsg.OffsetFetchResponseGroup) (ageMs int64, known bool) {
	if g.ErrorCode != 0 {
		return 0, false
	}
	for _, t := range g.Topics {
		for _, p := range t.Partitions {
			ms, ok := chronikapi.CommitAge(&p.UnknownTags)
			if !ok || p.ErrorCode != 0 {
				return 0, false
			}
			if !known || ms < ageMs {
				ageMs, known = ms, true
			}
		}
	}
	return ageMs, known
}

func (s *idleSweep) deleteBatch(ctx context.Context, node *kgo.Broker, names []string) (failed error) {
	answer, err := s.request(ctx, node, &kmsg.DeleteGroupsRequest{Groups: names})
	if err != nil {
		return err
	}
	var counts IdleGroups
	for _, g := range answer.(*kmsg.DeleteGroupsResponse).Groups {
		switch err := kerr.ErrorForCode(g.ErrorCode); {
		case err == nil:
			counts.Idle++
		case errors.Is(err, kerr.NonEmptyGroup):
			counts.InUse++
		case errors.Is(err, kerr.GroupAuthorizationFailed):
			counts.Denied++
		case !errors.Is(err, kerr.GroupIDNotFound): // otherwise someone else has deleted it
			failed = cmp.Or(failed, fmt.Errorf("delete group %.200q: %w", g.Group, err))
		}
	}
	s.add(counts)
	return failed
}
