package group

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/chronik-io/chronik/internal/coordinator/group/share"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/uuid"
)

// withShare calls use with the share group that has an id. If create is set and the id is free, it begins one, which exists once it has
// written a record. An error of either answers the request.
func withShare[T any](m *machine, id string, create bool, rep *statelog.Reply[T], use func(*shareMembers) error) {
	g := m.lookup(id)
	s, ok := g.members.(*shareMembers)
	var err error
	switch {
	case ok:
	case !g.members.unused() || !g.offsets.Empty() && !g.offsets.Hidden():
		err = fmt.Errorf("%w: %s is a %s group, not a share group", ErrGroupNotFound, id, g.members.kind())
	case !create:
		err = ErrGroupNotFound
	default:
		if err = g.AdmitMember(shareGroupOverhead + typicalMemberBytes); err != nil {
			break
		}
		s = newShare(g.id)
		s.g = g
		m.keep(g)
		m.replaceMembers(g, s)
	}
	if err == nil {
		err = use(s)
		if s.settle(); s.unused() && !s.closed {
			m.replaceMembers(g, newClassic(g))
			m.forgetUnused(g)
		}
	}
	if err != nil {
		var none T
		answerDurable(g, rep, none, err)
	}
}

// answerChange returns the callback that answers a reset or deletion with v.
func answerChange[T any](s *shareMembers, rep *statelog.Reply[T], v T) func(error) {
	return s.later(func(err error) { answerDurable(s.g, rep, v, shareStateError(err)) })
}

// shareStateError converts an error of the share coordinator, which is not the client's coordinator, into one that a client can be given.
func shareStateError(err error) error {
	if err == nil || errors.Is(err, statelog.ErrStateFull) {
		return err
	}
	return fmt.Errorf("%w: %s", statelog.ErrNotAvailable, strings.TrimPrefix(err.Error(), statelog.ErrNotAvailable.Error()+": "))
}

// ShareHeartbeat lets a member join, stay in or leave a share group.
func (c *Coordinator) ShareHeartbeat(ctx context.Context, group string, r *share.HeartbeatRequest) (share.HeartbeatResult, error) {
	if strings.TrimSpace(group) == "" || len(group) > maxStringBytes {
		return share.HeartbeatResult{}, fmt.Errorf("%w: the group id is empty or too long", share.ErrInvalidRequest)
	}
	if err := r.Check(); err != nil {
		return share.HeartbeatResult{}, err
	}
	if err := c.checkRestored(); err != nil {
		return share.HeartbeatResult{}, err
	}
	result, in, err := statelog.Call(ctx, c.host, c.PartitionOf(group), c.cfg.CommitTimeout, func(m *machine, rep *statelog.Reply[share.HeartbeatResult]) {
		withShare(m, group, r.Epoch == share.JoinEpoch, rep, func(s *shareMembers) error {
			result, err := s.state.Heartbeat(r)
			if err == nil {
				answerDurable(s.g, rep, result, nil)
			}
			return err
		})
	})
	if err == nil && result.HasAssignment { // R18
		return result, in.Confirm(ctx)
	}
	return result, in.ConfirmRefusal(ctx, err)
}

// DescribeShareGroup returns the description of a share group, or ErrGroupNotFound.
func (c *Coordinator) DescribeShareGroup(ctx context.Context, group string) (share.Description, error) {
	if err := checkGroupID(group, false); err != nil {
		return share.Description{}, err
	}
	return read(ctx, c, group, c.cfg.CommitTimeout, func(m *machine, rep *statelog.Reply[share.Description]) {
		withShare(m, group, false, rep, func(s *shareMembers) error {
			answerDurable(s.g, rep, s.state.Describe(), nil)
			return nil
		})
	})
}

// ResetShareOffsets sets start offsets of a share group without members, and creates the group if necessary. The topics must be distinct.
func (c *Coordinator) ResetShareOffsets(ctx context.Context, group string, resets []share.Reset) error {
	if err := checkGroupID(group, false); err != nil {
		return err
	}
	if err := c.checkRestored(); err != nil {
		return err
	}
	_, err := read(ctx, c, group, c.cfg.CommitTimeout, func(m *machine, rep *statelog.Reply[struct{}]) {
		withShare(m, group, true, rep, func(s *shareMembers) error { return s.state.ResetOffsets(resets, answerChange(s, rep, struct{}{})) })
	})
	return err
}

// DeleteShareOffsets deletes the state that a share group without members has in topics, and returns those that had any.
func (c *Coordinator) DeleteShareOffsets(ctx context.Context, group string, topics []uuid.UUID) (map[uuid.UUID]bool, error) {
	if err := checkGroupID(group, false); err != nil {
		return nil, err
	}
	return read(ctx, c, group, c.cfg.CommitTimeout, func(m *machine, rep *statelog.Reply[map[uuid.UUID]bool]) {
		withShare(m, group, false, rep, func(s *shareMembers) error {
			tracked, had := map[uuid.UUID]bool{}, map[uuid.UUID]bool{}
			for _, id := range s.state.Tracked() {
				tracked[id] = true
			}
			for _, id := range topics {
				had[id] = tracked[id]
			}
			return s.state.DeleteOffsets(topics, answerChange(s, rep, had))
		})
	})
}

// deleteState implements stateOwner (E14).
func (s *shareMembers) deleteState(rep *statelog.Reply[struct{}]) bool {
	g, m := s.g, s.g.m
	if len(s.state.Tracked()) == 0 {
		return false
	}
	withShare(m, g.id, false, rep, func(s *shareMembers) error {
		return s.state.DeleteOffsets(s.state.Tracked(), s.later(func(err error) {
			if err != nil {
				rep.Answer(struct{}{}, shareStateError(err))
			} else {
				m.deleteGroup(g.id, rep)
			}
		}))
	})
	return true
}
