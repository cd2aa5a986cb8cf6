package group

import (
	"context"
	"encoding/hex"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/uuid"
)

// This file holds the entry points for requests. They validate what needs no state, find the group's shard, and wait for the answer.

// outcome is an answer sent to the goroutine that waits for it.
type outcome[T any] struct {
	value T
	err   error
}

// call runs fn on the group's machine and waits for its reply until ctx ends or, if timeout is positive, until timeout has passed. in is
// the term in which fn ran, or nil if it did not run.
func call[T any](ctx context.Context, c *Coordinator, group string, timeout time.Duration,
	fn func(*machine, *reply[T])) (v T, in *term, err error) {
	return callPartition(ctx, c, c.PartitionOf(group), timeout, fn)
}

// callPartition is call for the machine of a partition.
func callPartition[T any](ctx context.Context, c *Coordinator, partition int32, timeout time.Duration,
	fn func(*machine, *reply[T])) (v T, in *term, err error) {
	var none T
	s := c.shard(partition)
	if s == nil {
		return none, nil, statelog.ErrNotCoordinator
	}
	answers := make(chan outcome[T], 1)
	rep := &reply[T]{fn: func(v T, err error) { answers <- outcome[T]{v, err} }}
	if in, err = s.enter(ctx, func(m *machine) { fn(m, rep) }); err != nil {
		return none, nil, err
	}
	select { // most requests are answered immediately
	case a := <-answers:
		return a.value, in, a.err
	default:
	}
	var expired <-chan time.Time
	if timeout > 0 {
		timer := time.NewTimer(timeout)
		defer timer.Stop()
		expired = timer.C
	}
	select {
	case a := <-answers:
		return a.value, in, a.err
	case <-ctx.Done():
		return none, in, ctx.Err()
	case <-expired:
		return none, in, statelog.ErrNotAvailable
	}
}

// Join adds the caller to the next generation and returns when that generation begins. On error the result holds only the member id to
// return to the client.
func (c *Coordinator) Join(ctx context.Context, r JoinRequest) (JoinResult, error) {
	if err := c.checkJoin(&r); err != nil {
		return JoinResult{MemberID: r.MemberID}, err
	}
	var waiting *reply[JoinResult]
	res, err := change(ctx, c, r.Group, 0, func(m *machine, rep *reply[JoinResult]) {
		waiting = rep
		m.join(&r, rep)
	})
	if ctx.Err() != nil && waiting != nil {
		if s := c.shard(c.PartitionOf(r.Group)); s != nil {
			s.withMachine(func(m *machine) { m.abandon(r.Group, waiting, r.MemberID != "" || r.InstanceID != "") })
		}
	}
	if err != nil && res.MemberID == "" && err != ErrGroupFull {
		res.MemberID = r.MemberID
	}
	return res, err
}

// checkJoin rejects fields that cannot be stored and removes duplicate protocols.
func (c *Coordinator) checkJoin(r *JoinRequest) error {
	if err := checkGroupID(r.Group, false); err != nil {
		return err
	}
	if r.SessionTimeout < c.cfg.MinSessionTimeout || r.SessionTimeout > c.cfg.MaxSessionTimeout {
		return ErrInvalidSessionTimeout
	}
	r.RebalanceTimeout = max(r.RebalanceTimeout, 0)
	if len(r.ProtocolType) > maxStringBytes || len(r.InstanceID) > maxNameBytes || len(r.Client.ID) > maxStringBytes-64 || len(r.Client.Host) > maxNameBytes {
		return ErrInvalidRequest
	}
	bytes := 0
	seen := make(map[string]struct{}, len(r.Protocols))
	r.Protocols = slices.DeleteFunc(slices.Clone(r.Protocols), func(p Protocol) bool {
		_, twice := seen[p.Name]
		seen[p.Name] = struct{}{}
		bytes += len(p.Name) + len(p.Metadata)
		return twice
	})
	for name := range seen {
		if len(name) > maxStringBytes {
			return ErrInvalidRequest
		}
	}
	if c.cfg.tooLarge(bytes) {
		return ErrRecordTooLarge
	}
	return nil
}

// maxNameBytes bounds instance ids and host names; Kafka allows 249 characters in an instance id.
const maxNameBytes = 255

// checkGroupID rejects invalid group ids. An empty id is valid only where emptyAllowed is set: offsets can be stored under it.
func checkGroupID(group string, emptyAllowed bool) error {
	if (group == "" && !emptyAllowed) || len(group) > maxStringBytes {
		return ErrInvalidGroupID
	}
	return nil
}

// Sync waits for the leader's assignments and returns the member's own. While the partition is loading it returns an error that makes the
// member rejoin, because the rebalance that it belongs to is lost.
func (c *Coordinator) Sync(ctx context.Context, r SyncRequest) (SyncResult, error) {
	if err := checkGroupID(r.Group, false); err != nil {
		return SyncResult{}, err
	}
	bytes := 0
	for _, a := range r.Assignments {
		bytes += len(a.MemberID) + len(a.Data)
	}
	if c.cfg.tooLarge(bytes) {
		return SyncResult{}, ErrRecordTooLarge
	}
	if s := c.shard(c.PartitionOf(r.Group)); s != nil && s.loading() {
		return SyncResult{}, ErrRebalanceInProgress
	}
	return read(ctx, c, r.Group, 0, func(m *machine, rep *reply[SyncResult]) { m.sync(&r, rep) })
}

// Heartbeat extends a member's session. While the partition is loading it returns nil: sessions restart once it is loaded.
func (c *Coordinator) Heartbeat(ctx context.Context, r HeartbeatRequest) error {
	if err := checkGroupID(r.Group, false); err != nil {
		return err
	}
	s := c.shard(c.PartitionOf(r.Group))
	if s == nil {
		return statelog.ErrNotCoordinator
	}
	if s.loading() {
		return nil
	}
	var answer error
	in, err := s.enter(ctx, func(m *machine) { answer = m.heartbeat(&r) })
	if err != nil {
		return err
	}
	return c.confirmRefusal(ctx, r.Group, in, answer)
}

// Leave removes members. The first result holds one error (or nil) for each of them.
func (c *Coordinator) Leave(ctx context.Context, group string, members []LeaveMember) ([]error, error) {
	if err := checkGroupID(group, false); err != nil {
		return nil, err
	}
	return change(ctx, c, group, c.cfg.CommitTimeout, func(m *machine, rep *reply[[]error]) { m.leave(group, members, rep) })
}

// Commit stores offsets and returns when they are below the high watermark, with one error (or nil) for each of r.Offsets. It returns
// ErrGroupNotFound if a generation was given for a group that does not exist (ILLEGAL_GENERATION before OffsetCommit v9).
func (c *Coordinator) Commit(ctx context.Context, r CommitRequest) ([]error, error) {
	if err := checkGroupID(r.Group, true); err != nil {
		return nil, err
	}
	return change(ctx, c, r.Group, c.cfg.CommitTimeout, func(m *machine, rep *reply[[]error]) {
		m.commit(&r, rep)
		if r.Placed != nil {
			r.Placed()
		}
	})
}

// FetchOffsets returns the committed offsets of the given partitions in the given order. If topics is nil it returns all offsets of the
// group, sorted by name. A group that does not exist has no offsets; this is not an error.
func (c *Coordinator) FetchOffsets(ctx context.Context, group string, topics []TopicPartitions) ([]TopicOffsets, error) {
	if err := checkGroupID(group, true); err != nil {
		return nil, err
	}
	return read(ctx, c, group, c.cfg.CommitTimeout, func(m *machine, rep *reply[[]TopicOffsets]) { m.fetch(group, topics, rep) })
}

// DeleteOffsets deletes committed offsets. The first result holds one error (or nil) for each partition of each topic.
func (c *Coordinator) DeleteOffsets(ctx context.Context, group string, topics []TopicPartitions) ([][]error, error) {
	if err := checkGroupID(group, false); err != nil {
		return nil, err
	}
	return change(ctx, c, group, c.cfg.CommitTimeout, func(m *machine, rep *reply[[][]error]) { m.deleteOffsets(group, topics, rep) })
}

// DeleteGroup deletes a group that has no members, and its offsets.
func (c *Coordinator) DeleteGroup(ctx context.Context, group string) error {
	if err := checkGroupID(group, true); err != nil {
		return err
	}
	_, err := change(ctx, c, group, c.cfg.CommitTimeout, func(m *machine, rep *reply[struct{}]) { m.deleteGroup(group, rep) })
	return err
}

// Describe returns the description of a group, or ErrGroupNotFound.
func (c *Coordinator) Describe(ctx context.Context, group string) (Description, error) {
	s := c.shard(c.PartitionOf(group))
	if s == nil {
		return Description{Group: group}, statelog.ErrNotCoordinator
	}
	d, answer := Description{Group: group}, error(nil)
	in, err := s.enter(ctx, func(m *machine) { d, answer = m.describe(group) })
	if err == nil {
		err = c.store.Confirm(ctx, s.partition, in.epoch)
	}
	if err != nil {
		return Description{Group: group}, err
	}
	return d, answer
}

// List returns all groups of the partitions that are loaded on this node. It returns statelog.ErrLoading if the list is incomplete.
func (c *Coordinator) List() ([]Listing, error) {
	var list []Listing
	var err error
	for _, s := range c.all() {
		if s.loading() {
			err = statelog.ErrLoading
			continue
		}
		s.withMachine(func(m *machine) { list = m.list(list) })
	}
	slices.SortFunc(list, func(a, b Listing) int {
		if a.Group < b.Group {
			return -1
		}
		return 1
	})
	return list, err
}

// newMemberID returns the random part of a member id, formatted as a Java UUID.
func newMemberID() string {
	id := uuid.New()
	h := hex.EncodeToString(id[:])
	return h[:8] + "-" + h[8:12] + "-" + h[12:16] + "-" + h[16:20] + "-" + h[20:]
}
