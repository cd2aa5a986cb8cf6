package kafkaserver

import (
	"fmt"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/budget"
	"github.com/chronik-io/chronik/internal/coordinator/share"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// wideQuery returns a request of a connection that names some partitions.
func wideQuery(conn uint64, id, epoch int32, partitions int) *fetchQuery {
	q := sessionQuery(12, id, epoch)
	q.conn = conn
	q.client = fmt.Sprint("app-", conn)
	for n := range int32(partitions) {
		q.wants = append(q.wants, fetchWant{partKey: partKey{name: "t", index: n}})
	}
	return q
}

func TestAbandonedSessionsEvictNoWorkingOnes(t *testing.T) {
	const limit = 1 << 20
	for _, slots := range []int{3, 1000} {
		for _, reconnects := range []bool{false, true} {
			b := budget.New(budget.FetchSessions, limit, nil)
			f := newFetchSessions(slots, b)
			now := time.Unix(1000, 0)
			f.now = func() time.Time { return now }
			working, _ := f.begin(wideQuery(1, 0, 0, 10))
			conn := uint64(2)
			for epoch := int32(1); epoch < 300; epoch++ {
				now = now.Add(time.Second)
				if s, err := f.begin(wideQuery(conn, 0, 0, 500)); s == nil {
					t.Fatalf("no session in place of an abandoned one: %v", err)
				}
				if reconnects {
					f.detach(conn)
					conn++
				}
				if _, err := f.begin(wideQuery(1, working.id, epoch, 0)); err != nil {
					t.Fatalf("the working consumer after %d abandoned sessions: %v", epoch, err)
				}
				if b.Used() > limit || f.count() > slots {
					t.Fatalf("%d sessions use %d bytes", f.count(), b.Used())
				}
			}
			f.detach(conn)
			now = now.Add(sessionGrace + time.Second)
			f.expire()
			if f.count() != 1 || b.Used() != working.charged || b.Usage().Evicted == 0 {
				t.Errorf("%d sessions are left: %+v", f.count(), b.Usage())
			}
		}
	}
}

func TestFullBudgetOfFetchSessions(t *testing.T) {
	b := budget.New(budget.FetchSessions, 100*sessionPartBytes, nil)
	f := newFetchSessions(10, b)
	first, _ := f.begin(wideQuery(1, 0, 0, 60))
	second, _ := f.begin(wideQuery(2, 0, 0, 20))
	if s, err := f.begin(wideQuery(3, 0, 0, 60)); s != nil || err != nil {
		t.Errorf("a new session beside working ones: %v, %v", s, err)
	}
	if u := b.Usage(); u.Refused != 1 || len(u.Owners) != 1 || u.Owners[0].Name != "app-" {
		t.Errorf("usage: %+v", u)
	}
	if _, err := f.begin(wideQuery(2, second.id, 1, 60)); err != kerr.FetchSessionIDNotFound {
		t.Errorf("a session that outgrows the budget: %v", err)
	}
	if _, err := f.begin(wideQuery(1, first.id, 1, 90)); err != nil || b.Used() < 90*sessionPartBytes {
		t.Errorf("a session that grows within the budget: %v, %d bytes", err, b.Used())
	}
	f.remove(first.id)
	if b.Used() != 0 || len(f.byConn) != 0 {
		t.Errorf("without sessions: %d bytes, %d connections", b.Used(), len(f.byConn))
	}
}

func TestSessionEndsAfterItsConnection(t *testing.T) {
	virtual(t, func(t *testing.T) {
		s := newStack(t, Limits{})
		s.topic(t, "t", 2)
		gone, moved, paused := s.openSession(t, "t"), s.openSession(t, "t"), s.openSession(t, "t")
		_ = gone.c.Close()
		_ = moved.c.Close()
		time.Sleep(sessionGrace / 2)
		moved.client = s.dial(t)
		moved.begin(0, nil)()
		time.Sleep(2 * sessionGrace)
		if s.sessionByID(gone.session.id) != nil {
			t.Error("the session of a closed connection is kept")
		}
		moved.begin(0, nil)()
		paused.begin(0, nil)()
	})
}

func liveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // empties the pools
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// wantEstimate opens sessions, and compares their charge with the live heap.
func wantEstimate(t *testing.T, b *budget.Budget, sessions int, open func(n int)) {
	t.Helper()
	open(0) // with what only the first one allocates
	synctest.Wait()
	heap, used := liveHeap(), b.Used()
	for n := range sessions {
		open(1 + n)
	}
	synctest.Wait()
	heap, used = liveHeap()-heap, b.Used()-used
	t.Logf("a session takes %d bytes and is charged %d", heap/int64(sessions), used/int64(sessions))
	if heap > used {
		t.Error("the estimate is too low")
	}
}

func TestEstimateOfFetchSessions(t *testing.T) {
	virtual(t, func(t *testing.T) {
		const size, sessions = 900, 20 // a map of this size has just grown
		s := newStack(t, Limits{})
		s.topic(t, "t", size)
		c, offsets := s.dial(t), map[int32]int64{}
		for n := range int32(size) {
			offsets[n] = 0
		}
		req := fetchRequest("t", 0, offsets)
		req.SessionEpoch = fetchEpochFull
		wantEstimate(t, s.sessions.budget, sessions, func(int) {
			s.sessionByID(c.ask(12, req).(*kmsg.FetchResponse).SessionID)
		})
		s.wantIdle(t, "with all watches", size*(sessions+1))
	})
}

func TestShareSessionsAreCharged(t *testing.T) {
	virtual(t, func(t *testing.T) {
		const size, sessions = 900, 20
		b := budget.New(budget.FetchSessions, 16<<20, nil)
		r := newShareRigWith(t, size, share.Options{SessionBudget: b})
		var partitions []int32
		for n := range int32(size) {
			partitions = append(partitions, n)
		}
		var members []*sharer
		for n := range sessions + 3 {
			members = append(members, r.member(fmt.Sprint(n), partitions...))
		}
		wantEstimate(t, b, sessions, func(n int) { members[n].want("") })

		// Fetch sessions that fill the budget leave room for share sessions, but not without end.
		others := b.Limit() - b.Used()
		b.Charge("others", others)
		members[sessions+1].want("")
		b.Charge("others", b.Limit()/4)
		members[sessions+2].want("SHARE_SESSION_LIMIT_REACHED")
		members[0].want("")
		for _, m := range members {
			_ = m.c.Close()
		}
		time.Sleep(time.Minute)
		if left := b.Used() - others - b.Limit()/4; left != 0 {
			t.Errorf("%d bytes are charged without sessions", left)
		}
	})
}
