package group

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
)

// A coordinator that may have a successor returns neither offsets nor refusals. Heartbeats succeed, and requests that store something are
// answered.
func TestCoordinatorThatIsCutOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newMemLog(time.Millisecond)
		c, stop := serve(t, Config{}, l, 1)
		defer stop()
		ctx := t.Context()
		j := *aJoin("g", "")
		first, _ := c.Join(ctx, j)
		j.MemberID = first.MemberID
		m, err := c.Join(ctx, j)
		wantErr(t, "join", err, nil)
		sync := SyncRequest{Group: "g", MemberID: m.MemberID, Generation: m.Generation, Assignments: []Assignment{{MemberID: m.MemberID, Data: []byte("all")}}}
		_, err = c.Sync(ctx, sync)
		wantErr(t, "sync", err, nil)
		beat := HeartbeatRequest{Group: "g", MemberID: m.MemberID, Generation: m.Generation}
		newer, stranger := beat, beat
		newer.Generation++
		stranger.MemberID = "stranger"
		for _, cutOff := range []bool{false, true} {
			l.mu.Lock()
			l.cutOff = cutOff
			l.mu.Unlock()
			want := func(what string, got, confirmed error) {
				t.Helper()
				if cutOff {
					confirmed = statelog.ErrNotCoordinator
				}
				wantErr(t, what, got, confirmed)
			}
			_, err := c.FetchOffsets(ctx, "g", nil)
			want("offsets", err, nil)
			_, err = c.FetchOffsets(ctx, "another", nil)
			want("offsets of a group that it does not know", err, nil)
			_, err = c.Sync(ctx, sync)
			want("assignment", err, nil)
			_, err = c.Describe(ctx, "g")
			want("description", err, nil)
			want("heartbeat of a later generation", c.Heartbeat(ctx, newer), ErrIllegalGeneration)
			want("heartbeat of a member that it does not know", c.Heartbeat(ctx, stranger), ErrUnknownMember)
			want("deletion of a group that it does not know", c.DeleteGroup(ctx, "another"), ErrGroupNotFound)
			_, err = c.Commit(ctx, CommitRequest{Group: "g", MemberID: "stranger", Generation: 1, Offsets: []CommitOffset{{Topic: "t"}}})
			want("commit of a member that it does not know", err, ErrUnknownMember)
			wantErr(t, "heartbeat", c.Heartbeat(ctx, beat), nil)
			res, err := c.Commit(ctx, CommitRequest{Group: "g", MemberID: m.MemberID, Generation: m.Generation, Retention: -1, Offsets: []CommitOffset{{Topic: "t"}}})
			wantErr(t, "commit", err, nil)
			wantErr(t, "commit", res[0], nil)
		}
	})
}
