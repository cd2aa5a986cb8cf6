package session

import (
	"sync/atomic"
	"time"
)

// This file determines when a broker may return a log end to clients (R18). Clients change their positions on
// OFFSET_OUT_OF_RANGE, diverging epochs, responses to ListOffsets and committed group offsets. A leader that
// is partitioned from the other nodes, but not from its clients, cannot know what its successor has written
// since. A broker therefore returns such answers only while its leadership is confirmed: a controller that a
// majority of the voters follows has answered it so recently that no other broker can lead yet.
//
// Three timeouts guarantee this. A confirmation counts from when the broker sent its request, not from when
// the response arrived, and from when the controller contacted the majority if that was earlier. It lasts for
// ConfirmedFor. A controller fences no live broker that has been silent for less than LeastSilence, and a new
// controller starts that count when it takes over. For its predecessor, which stops receiving from the others
// before that, it counts only the silence that a majority has observed. A broker is not confirmed while a
// proposal to fence it is pending. One that is stalled but not silent gets no confirmation for LeastSilence
// before it is fenced.
//
// Limitation: a process that has ended is fenced at once, and one whose ports refuse connections counts as
// ended. If a firewall resets the connections of a live broker instead of dropping packets, the broker may be
// replaced before its confirmation expires.

// LeastSilence is the minimum time without contact after which a controller fences a broker whose process has not ended.
const LeastSilence = silenceCalm

// ConfirmedFor is how long a confirmation lasts. It is shorter than LeastSilence by more than the clock drift, and
// longer than two heartbeats.
const ConfirmedFor = LeastSilence - 500*time.Millisecond

// Confirmation is a broker's proof that no other broker leads the partitions that its metadata says it leads.
// The zero value proves nothing. It is safe for concurrent use.
type Confirmation struct {
	asked atomic.Pointer[time.Time]
}

// Renew records that the controller has confirmed what this broker's image shows. asked is the time from which the confirmation counts.
func (c *Confirmation) Renew(asked time.Time) {
	for {
		last := c.asked.Load()
		if last != nil && !asked.After(*last) || c.asked.CompareAndSwap(last, &asked) {
			return
		}
	}
}

// Holds reports whether the confirmation is still valid, so that no other broker can lead yet. The data that
// it covers must have been read before now.
func (c *Confirmation) Holds(now time.Time) bool {
	asked := c.asked.Load()
	return asked != nil && elapsed(*asked, now) < ConfirmedFor
}

// elapsed returns the time between two readings of the clock, by the monotonic or the wall clock, whichever
// is longer: the monotonic clock stops while the machine is suspended, and the wall clock may be set back.
func elapsed(from, to time.Time) time.Duration {
	return max(to.Sub(from), to.Round(0).Sub(from.Round(0)))
}
