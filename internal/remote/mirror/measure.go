package mirror

import (
	"math"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

const none = chronikapi.None

// A partition's lag is unknown if the source has not answered its leader for silentFailing and there is an error, or for silentMost.
const (
	silentFailing = 5 * time.Second
	silentMost    = time.Minute
)

// states is the order in which the states of its partitions decide that of a topic.
var states = []string{chronikapi.MirrorClosing, chronikapi.MirrorHalted, chronikapi.MirrorPaused, chronikapi.MirrorUnknown,
	chronikapi.MirrorCopying, chronikapi.MirrorFollowing, chronikapi.MirrorPromoted, chronikapi.MirrorFailedOver}

// stateOf returns the state of a partition.
func stateOf(now time.Time, t *metadata.Topic, p *metadata.Partition, k *known) string {
	silent := now.Sub(k.sourceAt)
	switch {
	case !p.ReadOnly() && t.Mirror.Kind == metadata.CutOverFailover:
		return chronikapi.MirrorFailedOver
	case !p.ReadOnly():
		return chronikapi.MirrorPromoted
	case t.Mirror.State == metadata.MirrorClosing:
		return chronikapi.MirrorClosing
	case p.Halt() != nil:
		return chronikapi.MirrorHalted
	case t.Mirror.State == metadata.MirrorPaused:
		return chronikapi.MirrorPaused
	case !k.current, k.sourceAt.IsZero(), silent > silentMost, silent > silentFailing && k.Error != "":
		return chronikapi.MirrorUnknown
	case k.FirstCopy, k.caughtUpAt.IsZero():
		return chronikapi.MirrorCopying
	}
	return chronikapi.MirrorFollowing
}

// ageMs returns the time since t, or none for the zero time.
func ageMs(now, t time.Time) int64 {
	if t.IsZero() {
		return none
	}
	return max(0, now.Sub(t).Milliseconds())
}

// measure is the progress of some partitions. A number is none if it is unknown for one of them.
type measure struct {
	partitions                    int
	lag, behindMs, ageMs, skipped int64
	rate                          rate
	rateUnknown                   bool
}

// measureOf returns the progress of a read-only partition in a state.
func measureOf(now time.Time, state string, k *known) measure {
	m := measure{partitions: 1, lag: none, behindMs: ageMs(now, k.caughtUpAt), ageMs: ageMs(now, k.sourceAt), skipped: k.skippedBefore + k.Skipped}
	if !k.reported() {
		m.skipped = none
	}
	switch state {
	case chronikapi.MirrorCopying, chronikapi.MirrorFollowing:
		m.lag, _ = k.lag()
		r, ok := k.rate()
		m.rate, m.rateUnknown = r, !ok
	case chronikapi.MirrorUnknown:
		m.rateUnknown = true
	}
	return m
}

func (m *measure) add(o measure) {
	m.partitions += o.partitions
	m.lag, m.skipped = sumKnown(m.lag, o.lag), sumKnown(m.skipped, o.skipped)
	m.behindMs, m.ageMs = maxKnown(m.behindMs, o.behindMs), maxKnown(m.ageMs, o.ageMs)
	m.rate = rate{m.rate.bytes + o.rate.bytes, m.rate.records + o.rate.records, m.rate.gain + o.rate.gain}
	m.rateUnknown = m.rateUnknown || o.rateUnknown
}

// sumKnown saturates, because a source can claim any end.
func sumKnown(a, b int64) int64 {
	if a == none || b == none {
		return none
	}
	return a + min(b, math.MaxInt64-a)
}

func maxKnown(a, b int64) int64 {
	if a == none || b == none {
		return none
	}
	return max(a, b)
}

// progress returns the measure for a response. The time left is computed from the sums, because partitions that have caught up leave
// their share of the bandwidth to the others.
func (m *measure) progress() chronikapi.MirrorProgress {
	p := chronikapi.MirrorProgress{Lag: none, BehindMs: none, AgeMs: none, BytesPerSecond: none, RecordsPerSecond: none, LeftMs: none, SkippedOffsets: none}
	if m.partitions == 0 {
		return p
	}
	p.Lag, p.BehindMs, p.AgeMs, p.SkippedOffsets = m.lag, m.behindMs, m.ageMs, m.skipped
	if !m.rateUnknown {
		p.BytesPerSecond, p.RecordsPerSecond = int64(math.Round(m.rate.bytes)), int64(math.Round(m.rate.records))
	}
	switch {
	case m.lag == 0:
		p.LeftMs = 0
	case m.lag != none && !m.rateUnknown && m.rate.gain > 0:
		p.LeftMs = int64(math.Ceil(min(1000*float64(m.lag)/m.rate.gain, 1<<42))) // fits a time.Duration
	}
	return p
}
