package consumer

import (
	"testing"

	"github.com/chronik-io/chronik/internal/coordinator/group/assign"
)

func over(connection uint64, r *HeartbeatRequest) *HeartbeatRequest {
	r.Connection = connection
	return r
}

func TestEachHeartbeatOnANewConnection(t *testing.T) {
	r := newRig(t)
	a := r.join("a", "a")
	r.join("b", "a")
	if got := r.must(over(1, beating("a", a.Epoch, nil))); size(got.Assignment) != 4 {
		t.Fatalf("a member that may not know its partitions is asked to revoke: %+v", got)
	}
	r = newRig(t)
	a = r.join("a", "a")
	r.must(over(1, beating("a", a.Epoch, a.Assignment)))
	r.join("b", "a")
	if got := r.must(over(2, beating("a", a.Epoch, nil))); size(got.Assignment) != 2 {
		t.Fatalf("the member does not move on: %+v", got)
	}
}

func TestHeartbeatsOnAnOlderConnection(t *testing.T) {
	r := newRig(t)
	a := r.join("a", "a")
	r.must(over(2, beating("a", a.Epoch, a.Assignment)))
	r.join("b", "a")
	r.must(over(1, beating("a", a.Epoch, nil)))
	kept := r.must(over(2, beating("a", a.Epoch, nil))).Assignment // the previous answer may have reached nobody
	if size(kept) != 2 {
		t.Fatalf("kept %v", kept)
	}
	r.must(over(1, beating("a", a.Epoch, a.Assignment)))
	r.refused("revocation", over(1, beating("a", a.Epoch, assign.Assignment{})), ErrStaleConnection)
	r.refused("subscription", over(1, &HeartbeatRequest{MemberID: "a", Epoch: a.Epoch, RebalanceTimeoutMs: -1, Topics: []string{"b"}}), ErrStaleConnection)
	r.refused("leaving", over(1, beating("a", LeaveEpoch, nil)), ErrStaleConnection)
	if m := r.g.Describe().Members[0]; size(m.Held) != 4 || size(m.Assignment) != 2 {
		t.Fatalf("%+v", m)
	}
}
