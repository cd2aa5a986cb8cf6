package group

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
)

// This file finds and deletes abandoned groups.

const (
	// maxIdleRecords is about how many records one call of DeleteIdle appends.
	maxIdleRecords = 10_000
	// maxIdleShares bounds the share groups of one call. Each waits for the share coordinators.
	maxIdleShares = 64
	// maxIdleExamples bounds IdleResult.Examples.
	maxIdleExamples = 5
)

var (
	errAgeUnknown = fmt.Errorf("%w: it cannot tell the age of groups while expiry waits for the clocks",
		statelog.ErrNotAvailable)
	errUsedAgain = errors.New("group is no longer idle")
)

// IdleRequest selects groups of one partition of TopicName. Its functions run under the partition's lock.
type IdleRequest struct {
	Partition int32
	Matches   func(group string) bool
	MayDelete func(group string) bool
	// Idle is how long a group must have been without members and commits.
	Idle   time.Duration
	DryRun bool
}

// IdleResult counts the groups that match an IdleRequest.
type IdleResult struct {
	Idle   int // deleted, or to be deleted after a dry run
	InUse  int // with members, or with offsets in an open transaction
	Recent int
	Denied int
	// Examples are some of the idle groups.
	Examples []IdleGroup
	// Deleted has the ids of the deleted groups. After an error, their deletion may not be durable.
	Deleted []string
	// More is set if the call has reached its limit. The groups that stay are then not all counted.
	More bool
}

// IdleGroup is a group and how long it has been idle.
type IdleGroup struct {
	Group string
	Idle  time.Duration
}

// Led returns the partitions of TopicName that this node leads, in order.
func (c *Coordinator) Led() []int32 { return c.host.Led() }

// DeleteIdle deletes idle groups, up to a limit, and returns when that is durable. It judges each
// group under the lock that its deletion holds.
func (c *Coordinator) DeleteIdle(ctx context.Context, r *IdleRequest) (IdleResult, error) {
	if err := c.checkRestored(); err != nil {
		return IdleResult{}, err
	}
	var result IdleResult
	var shares []string
	_, err := statelog.Read(ctx, c.host, r.Partition, c.cfg.CommitTimeout, func(m *machine, rep *statelog.Reply[struct{}]) {
		var err error
		if shares, err = m.deleteIdle(r, &result); err != nil {
			rep.Answer(struct{}{}, err)
			return
		}
		m.afterWrite(m.journal.Appended(), func(err error) { rep.Answer(struct{}{}, unavailable(err)) })
	})
	if err == nil {
		err = c.deleteIdleShares(ctx, shares, r.Idle, &result)
	}
	return result, err
}

// deleteIdle deletes the idle groups except for the share groups, which it returns.
func (m *machine) deleteIdle(r *IdleRequest, result *IdleResult) (shares []string, err error) {
	if r.Idle > 0 && m.journal.ExpiryMs() == 0 {
		return nil, errAgeUnknown
	}
	records := 0
	sameTerm := m.walk(func(g *group) bool {
		if !r.Matches(g.id) || g.deleted() {
			return true
		}
		switch {
		case g.inUse():
			result.InUse++
		case g.idleFor() < r.Idle:
			result.Recent++
		case !r.MayDelete(g.id):
			result.Denied++
		case r.DryRun:
			result.Idle++
			if len(result.Examples) < maxIdleExamples {
				result.Examples = append(result.Examples, IdleGroup{g.id, g.idleFor()})
			}
		case g.members.kind() == KindShare:
			shares = append(shares, g.id)
		default:
			records += 1 + g.offsets.Len()
			if err = m.deleteEmpty(g); err != nil {
				return false
			}
			result.addDeleted(g.id)
		}
		result.More = records >= maxIdleRecords || len(shares) >= maxIdleShares
		return !result.More
	})
	if !sameTerm {
		return nil, statelog.ErrNotCoordinator
	}
	return shares, err
}

func (r *IdleResult) addDeleted(group string) {
	r.Idle++
	r.Deleted = append(r.Deleted, group)
}

// deleteIdleShares deletes the share groups that are still idle, with their state.
func (c *Coordinator) deleteIdleShares(ctx context.Context, ids []string, idle time.Duration, result *IdleResult) (failed error) {
	errs := make([]error, len(ids))
	var wg sync.WaitGroup
	for i, id := range ids {
		wg.Go(func() {
			_, errs[i] = change(ctx, c, id, c.cfg.CommitTimeout, func(m *machine, rep *statelog.Reply[struct{}]) {
				if g := m.find(id); g != nil && (g.inUse() || g.idleFor() < idle) {
					rep.Answer(struct{}{}, errUsedAgain)
					return
				}
				m.deleteGroup(id, rep)
			})
		})
	}
	wg.Wait()
	for i, err := range errs {
		switch {
		case err == nil:
			result.addDeleted(ids[i])
		case errors.Is(err, errUsedAgain):
			result.InUse++
		case !errors.Is(err, ErrGroupNotFound): // otherwise someone else has deleted it
			failed = cmp.Or(failed, fmt.Errorf("delete share group %.200q: %w", ids[i], err))
		}
	}
	slices.Sort(result.Deleted)
	return failed
}

// inUse reports whether a group has members, is about to get one, or has offsets in an open transaction.
func (g *group) inUse() bool {
	return !g.members.status().empty || g.m.open.Memory(g.id) > 0
}

// idleFor returns the time since the latest commit of an empty group, or since its last member left.
// If the log has neither, it is the time since the partition was loaded.
func (g *group) idleFor() time.Duration {
	retention, _ := g.members.retention()
	usedMs := retention.SinceMs
	if s, ok := g.members.(*shareMembers); ok {
		usedMs = s.writtenMs
	}
	for _, partitions := range g.offsets.Topics() {
		for _, o := range partitions {
			usedMs = max(usedMs, o.CommitMs)
		}
	}
	if usedMs <= 0 || (g.members.kind() == KindShare && usedMs < g.m.loadedMs) {
		usedMs = g.m.loadedMs
	}
	return time.Duration(max(0, g.m.journal.ExpiryMs()-usedMs)) * time.Millisecond
}
