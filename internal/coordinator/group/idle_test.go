package group

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
)

func idleRequest(prefix string, idle time.Duration) *IdleRequest {
	return &IdleRequest{
		Matches:   func(group string) bool { return strings.HasPrefix(group, prefix) },
		MayDelete: func(group string) bool { return group != "cache-denied" },
		Idle:      idle,
	}
}

func (r *rig) deleteIdle(req *IdleRequest) (result IdleResult) {
	r.t.Helper()
	_, err := r.m.deleteIdle(req, &result)
	wantErr(r.t, "delete idle groups", err, nil)
	r.settle()
	return result
}

func TestOnlyIdleGroupsAreDeleted(t *testing.T) {
	r := newRig(t, Config{})
	for _, id := range []string{"old", "denied", "committed", "left", "member", "joining", "transaction"} {
		r.commit("cache-"+id, "", -1, "t", 0, 1)
	}
	r.commit("billing", "", -1, "t", 0, 1)
	r.pass(25 * time.Hour)
	r.reload()
	req := idleRequest("cache-", 24*time.Hour)
	req.DryRun = true
	if plan := r.deleteIdle(req); plan.Idle != 6 || len(plan.Examples) != maxIdleExamples || len(r.m.groups) != 8 {
		t.Fatalf("plan: %+v", plan)
	}

	r.commit("cache-committed", "", -1, "t", 1, 1)
	ids, _ := r.stable("cache-left", 1)
	r.leave("cache-left", LeaveMember{MemberID: ids[0]})
	r.stable("cache-member", 1)
	r.join(aJoin("cache-joining", ""))
	wantErr(t, "transaction", r.commitMetadata("cache-transaction", 0, "", true), nil)
	req.DryRun = false
	got := r.deleteIdle(req)
	if !slices.Equal(got.Deleted, []string{"cache-old"}) || got.InUse != 3 || got.Recent != 2 || got.Denied != 1 || got.More {
		t.Errorf("%+v", got)
	}
	r.reload()
	if r.m.groups["cache-old"] != nil || len(r.m.groups) != 7 {
		t.Errorf("after loading: %v", r.m.IDs())
	}
}

func TestIdleGroupsAreDeletedInPortions(t *testing.T) {
	r := newRig(t, Config{})
	const groups = maxIdleRecords/2 + 10
	for i := range groups {
		r.commit(fmt.Sprint("cache-", i), "", -1, "t", 0, 1)
	}
	first, second := r.deleteIdle(idleRequest("", 0)), r.deleteIdle(idleRequest("", 0))
	if !first.More || second.More || second.Idle != 10 || r.m.usage.memory.Used() != 0 {
		t.Errorf("deleted %d and %d groups; %d bytes are left", first.Idle, second.Idle, r.m.usage.memory.Used())
	}
}

func TestIdleShareGroupIsDeletedWithItsState(t *testing.T) {
	withShareRig(t, func(r *shareRig) {
		wantDeleted := func(when string, want int) {
			r.Helper()
			got, err := r.c.DeleteIdle(r.Context(), idleRequest("", time.Hour))
			if err != nil || got.Idle != want || got.Recent != 1-want {
				r.Fatalf("%s: %+v, %v", when, got, err)
			}
		}
		time.Sleep(2 * time.Hour)
		r.want("reset", r.reset(5), nil)
		wantDeleted("after a change", 0)
		r.failOver()
		wantDeleted("after loading", 0)
		time.Sleep(2 * time.Hour)
		wantDeleted("later", 1)
		if r.c.HasGroups() || r.summary().Err == nil {
			r.Error("the group or its state is left")
		}
	})
}

// A walk releases the lock between pieces, and notices that the term has ended meanwhile.
func TestWalksLetRequestsIn(t *testing.T) {
	withShareRig(t, func(r *shareRig) {
		const groups = 5 * walkPiece
		wantErr(r.T, "load", r.c.Await(r.Context(), 0), nil)
		term, _ := r.c.host.Current(0)
		term.With(func(m *machine) {
			for i := range groups {
				m.create(fmt.Sprint(i))
			}
		})
		var visited atomic.Int64
		sameTerm := true
		term.With(func(m *machine) {
			sameTerm = m.walkVisible(func(*group) {
				if visited.Add(1) == 1 {
					r.c.Resigned(0)
				}
			})
		})
		if sameTerm || visited.Load() != walkPiece {
			r.Errorf("visited %d of %d groups in one piece", visited.Load(), groups)
		}
		wantErr(r.T, "after resigning", r.c.Await(r.Context(), 0), statelog.ErrNotCoordinator)
	})
}
