package session

import (
	"fmt"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// Verdict is what the controller has concluded about the progress of a broker. Without a Cause, all is well.
type Verdict struct {
	// Cause, ForMs, DelayMs, Excluded and ReturnsInMs are those of chronikapi.Trouble.
	Cause       string `json:"cause,omitempty"`
	Controller  int32  `json:"controller,omitempty"`
	ForMs       int64  `json:"forMs,omitempty"`
	DelayMs     int64  `json:"delayMs,omitempty"`
	Excluded    bool   `json:"excluded,omitempty"`
	ReturnsInMs int64  `json:"returnsInMs,omitempty"`
	// ProbationMs is the length of the broker's last probation, which a relapse doubles. SlowForMs is for how much longer its last slow commit
	// keeps it from counting as fast. The broker reports both back, for the next controller.
	ProbationMs int64 `json:"probationMs,omitempty"`
	SlowForMs   int64 `json:"slowForMs,omitempty"`
}

// verdict returns the state of a broker's progress. It has no cause if the broker is silent, because the last one may be out of date.
func (s *sessions) verdict(now time.Duration, x *session) Verdict {
	v := Verdict{ProbationMs: x.length.Milliseconds(), SlowForMs: max(0, x.slowAt+StalledAfter-now).Milliseconds()}
	if now-x.got > silenceMost {
		return v
	}
	if v.Cause = x.cause; v.Cause == "" && x.fenced {
		v.Cause = x.excluded
	}
	if v.Cause == "" {
		return v
	}
	v.Controller, v.ForMs, v.Excluded = s.self, (now - x.began).Milliseconds(), x.fenced
	if x.cause == chronikapi.TroubleDiskHangs {
		v.DelayMs = x.commit.Milliseconds()
	}
	if x.fenced && s.well(x) {
		v.ReturnsInMs = s.returnsIn(x).Milliseconds()
	}
	return v
}

// Trouble returns the verdict about a node as NodeInfo reports it.
func (v Verdict) Trouble(node int32) chronikapi.Trouble {
	t := chronikapi.Trouble{Cause: v.Cause, NodeID: node, ForMs: v.ForMs, DelayMs: v.DelayMs, Excluded: v.Excluded, ReturnsInMs: v.ReturnsInMs}
	if v.Cause == chronikapi.TroubleNoMetadata {
		t.Peer = v.Controller
	}
	return t
}

// Reason says why the broker is out of service, for logs and probes.
func (v Verdict) Reason() string {
	switch {
	case v.ReturnsInMs > 0:
		return fmt.Sprintf("it was stalled (%s), and returns in %v if it stays well", v.Cause, ms(v.ReturnsInMs).Round(time.Second))
	case v.Cause == chronikapi.TroubleDiskHangs:
		return "its disk hangs"
	case v.Cause == chronikapi.TroubleNoMetadata:
		return fmt.Sprintf("it receives no metadata from the controller, node %d", v.Controller)
	}
	return "it was silent, and its metadata is not current"
}

// Standing is what a broker knows about itself from the responses to its heartbeats. A stalled broker cannot apply its own fence, and learns of
// it only this way. It is safe for concurrent use.
type Standing struct {
	mu       sync.Mutex // guards the rest
	asked    time.Time  // when the heartbeat with the newest response was sent
	verdict  Verdict
	fencedIn int64
}

// Update records the response to a heartbeat that was sent at asked. It returns the previous verdict, and false if the response is outdated.
func (s *Standing) Update(asked time.Time, fencedIn int64, v Verdict) (previous Verdict, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fencedIn = max(s.fencedIn, fencedIn)
	if previous = s.verdict; asked.Before(s.asked) {
		return previous, false
	}
	s.asked, s.verdict = asked, v
	return previous, true
}

// Verdict returns the last verdict.
func (s *Standing) Verdict() Verdict {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.verdict
}

// LacksFence reports whether the broker was fenced after this image, which shows it in service. Others then lead what it leads in the image.
func (s *Standing) LacksFence(im *metadata.Image, id int32) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	b := im.Broker(id)
	return im.Offset() < s.fencedIn && b != nil && !b.Fenced
}
