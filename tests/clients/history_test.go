//go:build !old

package clients

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// What members report. The first three are about partitions, the others about the numbers in records.
const (
	assigned  = "assigned"
	revoked   = "revoked"   // the member has stopped reading it
	lost      = "lost"      // the member was fenced, or thinks so
	delivered = "delivered" // a poll has returned it
	processed = "processed" // a share consumer is about to accept it
	confirmed = "confirmed" // the acceptance was answered without an error
)

// buffered is how long a record may wait inside a library. A record from a killed leader can wait there while another member accepts it.
// Its own acceptance then fails.
const buffered = 5 * time.Second

type event struct {
	at     time.Time // all members use the clock of one machine
	member int
	what   string
	number int
}

// history collects the events of one group.
type history struct {
	mu     sync.Mutex // guards events
	events []event
}

func (h *history) add(e event) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.events = append(h.events, e)
}

// findings is what a history shows.
type findings struct {
	owners    map[int]int // members, by partition
	changes   int         // of owners
	done      map[int]bool
	repeated  int // deliveries
	confirmed int
	wrong     []string
}

func (h *history) judge(kind string) findings {
	h.mu.Lock()
	events := slices.Clone(h.events)
	h.mu.Unlock()
	slices.SortStableFunc(events, func(a, b event) int { return a.at.Compare(b.at) })
	f := findings{owners: map[int]int{}, done: map[int]bool{}}
	fail := func(e event, format string, args ...any) {
		f.wrong = append(f.wrong, fmt.Sprintf("%s, member %d: ", e.at.Format("15:04:05.000"), e.member)+fmt.Sprintf(format, args...))
	}
	seen, accepted := map[int]bool{}, map[int]time.Time{}
	late := map[[2]int]bool{} // by member and number: delivered after the confirmation
	for _, e := range events {
		switch e.what {
		case assigned:
			if other, ok := f.owners[e.number]; ok && other != e.member {
				fail(e, "partition %d has two owners: also member %d", e.number, other)
			}
			f.owners[e.number] = e.member
			f.changes++
		case revoked, lost:
			if e.what == lost {
				fail(e, "partition %d was taken from a live member", e.number)
			}
			if f.owners[e.number] == e.member {
				delete(f.owners, e.number)
			}
			f.changes++
		case delivered:
			at, ok := accepted[e.number]
			if late[[2]int{e.member, e.number}] = ok; ok && e.at.Sub(at) > buffered {
				fail(e, "record %d is delivered %v after its acceptance was confirmed", e.number, e.at.Sub(at))
			}
			if seen[e.number] {
				f.repeated++
			}
			if seen[e.number] = true; kind == consumerKind {
				f.done[e.number] = true
			}
		case processed:
			f.done[e.number] = true
		case confirmed:
			if late[[2]int{e.member, e.number}] {
				fail(e, "record %d was delivered after its acceptance was confirmed, and accepted again", e.number)
			}
			if _, ok := accepted[e.number]; !ok {
				accepted[e.number] = e.at
			}
		default:
			fail(e, "unknown event %q", e.what)
		}
	}
	f.confirmed = len(accepted)
	return f
}

// missing returns those of the numbers below n that no member has dealt with.
func (f findings) missing(n int) (numbers []int) {
	for i := range n {
		if !f.done[i] {
			numbers = append(numbers, i)
		}
	}
	return numbers
}

func TestHistoryFindsEachViolation(t *testing.T) {
	// Each event is "SECOND MEMBER WHAT", about partition or record 0.
	for _, tc := range []struct{ kind, events, want string }{
		{consumerKind, "1 1 assigned, 2 1 delivered, 4 2 assigned, 3 1 revoked", ""},
		{consumerKind, "1 1 assigned, 2 2 assigned, 3 1 revoked", "two owners"},
		{consumerKind, "1 1 assigned, 2 1 lost", "taken from a live member"},
		{consumerKind, "1 1 assigned", "missing"},
		{shareKind, "1 1 delivered, 1 1 processed, 2 1 confirmed, 3 2 delivered", ""},
		{shareKind, "1 1 delivered, 1 1 processed, 2 1 confirmed, 9 2 delivered", "7s after its acceptance"},
		{shareKind, "1 1 delivered, 1 1 processed, 2 1 confirmed, 3 2 delivered, 3 2 confirmed", "accepted again"},
		{shareKind, "1 1 delivered", "missing"},
		{shareKind, "1 1 Exception", "unknown event"},
	} {
		var h history
		for text := range strings.SplitSeq(tc.events, ",") {
			var e event
			var second int64
			if _, err := fmt.Sscan(text, &second, &e.member, &e.what); err != nil {
				t.Fatal(err)
			}
			e.at = time.Unix(second, 0)
			h.add(e)
		}
		f := h.judge(tc.kind)
		if f.missing(1) != nil {
			f.wrong = append(f.wrong, "missing")
		}
		if ok := len(f.wrong) == 0; ok != (tc.want == "") || !ok && !strings.Contains(f.wrong[0], tc.want) {
			t.Errorf("%s: found %q, want %q", tc.events, f.wrong, tc.want)
		}
	}
}
