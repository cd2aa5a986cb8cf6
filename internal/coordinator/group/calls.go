package group

import (
	"context"
	"encoding/hex"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/uuid"
)

// This file holds the entry points for requests. They validate what needs no state, find the group's machine, and wait for the answer.

// change runs a request that writes to the log on the group's machine, and waits for the answer; see statelog.Change.
func change[T any](ctx context.Context, c *Coordinator, group string, timeout time.Duration, fn func(*machine, *statelog.Reply[T])) (T, error) {
	return statelog.Change(ctx, c.host, c.PartitionOf(group), timeout, fn)
}

// read is change for a request that is answered from memory; see statelog.Read.
func read[T any](ctx context.Context, c *Coordinator, group string, timeout time.Duration, fn func(*machine, *statelog.Reply[T])) (T, error) {
	return statelog.Read(ctx, c.host, c.PartitionOf(group), timeout, fn)
}

// loading reports whether this node coordinates the group but has not loaded it yet.
func (c *Coordinator) loading(group string) bool {
	_, err := c.host.Current(c.PartitionOf(group))
	return errors.Is(err, statelog.ErrLoading)
}

// Join adds the caller to the next generation and returns when that generation begins. On error the result holds only the member id to
// return to the client.
func (c *Coordinator) Join(ctx context.Context, r JoinRequest) (JoinResult, error) {
	if err := c.checkJoin(&r); err != nil {
		return JoinResult{MemberID: r.MemberID}, err
	}
	if err := c.checkRestored(); err != nil {
		return JoinResult{MemberID: r.MemberID}, err
	}
	var waiting *statelog.Reply[JoinResult]
	res, err := change(ctx, c, r.Group, 0, func(m *machine, rep *statelog.Reply[JoinResult]) {
		waiting = rep
		m.join(&r, rep)
	})
	if ctx.Err() != nil && waiting != nil && r.MemberID == "" && r.InstanceID == "" {
		if t, gone := c.host.Current(c.PartitionOf(r.Group)); gone == nil {
			t.With(func(m *machine) { m.abandon(r.Group, waiting) })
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
	if c.loading(r.Group) {
		return SyncResult{}, ErrRebalanceInProgress
	}
	return read(ctx, c, r.Group, 0, func(m *machine, rep *statelog.Reply[SyncResult]) { m.sync(&r, rep) })
}

// Heartbeat extends a member's session. While the partition is loading it returns nil: sessions restart once it is loaded.
func (c *Coordinator) Heartbeat(ctx context.Context, r HeartbeatRequest) error {
	if err := checkGroupID(r.Group, false); err != nil {
		return err
	}
	if c.loading(r.Group) {
		return nil
	}
	var answer error
	in, err := c.host.Enter(ctx, c.PartitionOf(r.Group), func(m *machine) { answer = m.heartbeat(&r) })
	if err != nil {
		return err
	}
	return in.ConfirmRefusal(ctx, answer)
}

// Leave removes members. The first result holds one error (or nil) for each of them.
func (c *Coordinator) Leave(ctx context.Context, group string, members []LeaveMember) ([]error, error) {
	if err := checkGroupID(group, false); err != nil {
		return nil, err
	}
	return change(ctx, c, group, c.cfg.CommitTimeout, func(m *machine, rep *statelog.Reply[[]error]) { m.leave(group, members, rep) })
}

// Commit stores offsets and returns when they are below the high watermark, with one error (or nil) for each of r.Offsets. It returns
// ErrGroupNotFound if a generation was given for a group that does not exist (ILLEGAL_GENERATION before OffsetCommit v9).
func (c *Coordinator) Commit(ctx context.Context, r CommitRequest) ([]error, error) {
	if err := checkGroupID(r.Group, true); err != nil {
		return nil, err
	}
	if err := c.checkRestored(); err != nil {
		return nil, err
	}
	return change(ctx, c, r.Group, c.cfg.CommitTimeout, func(m *machine, rep *statelog.Reply[[]error]) {
		m.commit(&r, rep)
		if r.Placed != nil {
			r.Placed()
		}
	})
}

// FetchOffsets returns the committed offsets of the given partitions in the given order. If topics is nil it returns all offsets of the
// group, sorted by name. A group that does not exist has no offsets; this is not an error.
func (c *Coordinator) FetchOffsets(ctx context.Context, group string, topics []TopicPartitions) ([]TopicOffsets, error) {
	return c.FetchOffsetsAs(ctx, group, anyone, topics)
}

// FetchOffsetsAs is FetchOffsets for a sender that may claim to be a member of a consumer group, which checks its epoch.
func (c *Coordinator) FetchOffsetsAs(ctx context.Context, group string, by Fetcher, topics []TopicPartitions) ([]TopicOffsets, error) {
	if err := checkGroupID(group, true); err != nil {
		return nil, err
	}
	if err := c.checkRestored(); err != nil {
		return nil, err
	}
	return read(ctx, c, group, c.cfg.CommitTimeout, func(m *machine, rep *statelog.Reply[[]TopicOffsets]) { m.fetch(group, by, topics, rep) })
}

// DeleteOffsets deletes committed offsets. The first result holds one error (or nil) for each partition of each topic.
func (c *Coordinator) DeleteOffsets(ctx context.Context, group string, topics []TopicPartitions) ([][]error, error) {
	if err := checkGroupID(group, false); err != nil {
		return nil, err
	}
	return change(ctx, c, group, c.cfg.CommitTimeout, func(m *machine, rep *statelog.Reply[[][]error]) { m.deleteOffsets(group, topics, rep) })
}

// DeleteGroup deletes a group that has no members, and its offsets.
func (c *Coordinator) DeleteGroup(ctx context.Context, group string) error {
	if err := checkGroupID(group, true); err != nil {
		return err
	}
	_, err := change(ctx, c, group, c.cfg.CommitTimeout, func(m *machine, rep *statelog.Reply[struct{}]) { m.deleteGroup(group, rep) })
	return err
}

// Describe returns the description of a classic group, or ErrGroupNotFound.
func (c *Coordinator) Describe(ctx context.Context, group string) (Description, error) {
	d, err := read(ctx, c, group, 0, func(m *machine, rep *statelog.Reply[Description]) { rep.Answer(m.describe(group)) })
	d.Group = group
	return d, err
}

// List returns all groups of the partitions that are loaded on this node. It returns statelog.ErrLoading if the list is incomplete.
func (c *Coordinator) List() ([]Listing, error) {
	var list []Listing
	err := c.eachMachine(func(m *machine) { list = m.list(list) })
	slices.SortFunc(list, func(a, b Listing) int { return strings.Compare(a.Group, b.Group) })
	return list, err
}

// newMemberID returns the random part of a member id, formatted as a Java UUID.
func newMemberID() string {
	id := uuid.New()
	h := hex.EncodeToString(id[:])
	return h[:8] + "-" + h[8:12] + "-" + h[12:16] + "-" + h[16:20] + "-" + h[20:]
}
