package copier

import (
	"fmt"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// step is what a copier asks next, once it knows the source's leader epoch.
type step uint8

const (
	comparing    step = iota // fetch the last copied batch again (X7)
	probing                  // the source did not return it: fetch at the local end, only to see whether that is out of range
	copying                  // fetch at the local end
	skipping                 // fetch at skipTo (X5)
	listingStart             // a fetch was out of range
	listingEnd               // for StartAtMs, in case that no record is as young
	listingTime              // for StartAtMs
)

const (
	// blockedMs is how often a blocked copier asks whether the source's start has moved.
	blockedMs = 1000
	// lagMs is how long a copier waits after the source's high watermark was below the batch to compare.
	lagMs = 100
)

// Copier copies one partition in one local leader epoch.
type Copier struct {
	cfg    Config
	log    Log
	status Status
	halt   *Halt

	described    bool // the ids were checked, and sourceEpoch is set
	sourceEpoch  int32
	missingSince int64
	connection   uint64
	connected    bool // a response has arrived since the last restart, on connection

	step       step
	generation uint64
	notBefore  int64 // no request before this time
	last       span  // the last copied batch, while comparing
	refused    int64 // the offset that was out of range
	refusedIn  step
	skipTo     int64
	startFound bool // skipTo is the answer for StartAtMs
	minBytes   int  // see Request.MinBytes
	damaged    int  // consecutive responses that began with a damaged batch

	nextStart  int64 // the log start moves here
	startAfter int64 // when the high watermark has reached this offset
	leadingGap int64 // the end of the gap with which an earlier leader has left the log beginning

	behind behind
	stored *metadata.MirrorLoss // nil if the cluster cannot store losses
}

// New returns the copier for a log that this node has begun to lead.
func New(cfg Config, log Log) *Copier {
	return &Copier{cfg: cfg, log: log, missingSince: None, leadingGap: None,
		status: Status{SourceStart: None, SourceEnd: None, SourceMs: None, CaughtUpMs: None, SinceMs: cfg.SinceMs, FirstCopy: cfg.FirstCopy,
			Lost: cfg.Lost, LostEnd: cfg.LostEnd}}
}

// SetCompaction applies a change of the topic's settings.
func (c *Copier) SetCompaction(compacted bool, deleteRetentionMs int64) {
	c.cfg.Compacted, c.cfg.DeleteRetentionMs = compacted, deleteRetentionMs
}

// Halted returns why the copier has halted, or nil. That is final: resume needs a new copier.
func (c *Copier) Halted() *Halt { return c.halt }

// Status returns the status as of the last Tick.
func (c *Copier) Status() Status { return c.status }

// Next returns the request to send now. It changes nothing.
func (c *Copier) Next(nowMs int64) Request {
	// A clock that was set back must not prolong the pause.
	if c.halt != nil || nowMs < c.notBefore && c.notBefore-nowMs <= blockedMs {
		return Request{}
	}
	return c.request()
}

func (c *Copier) request() Request {
	if !c.described {
		return Request{Kind: Describe}
	}
	r := Request{Kind: Fetch, LeaderEpoch: c.sourceEpoch, MinBytes: c.minBytes, generation: c.generation}
	switch c.step {
	case comparing:
		r.Offset = c.last.end - 1
	case probing, copying:
		r.Offset = c.log.End()
	case skipping:
		r.Offset = c.skipTo
	case listingStart:
		r.Kind, r.Timestamp = List, Earliest
	case listingEnd:
		r.Kind, r.Timestamp = List, Latest
	case listingTime:
		r.Kind, r.Timestamp = List, c.cfg.StartAtMs
	}
	return r
}

func (c *Copier) wants(r Request) bool { return c.halt == nil && r == c.request() }

func (c *Copier) enter(s step) {
	c.step, c.minBytes = s, 0
	c.generation++
}

func (c *Copier) stop(code metadata.HaltCode, offset int64, format string, args ...any) {
	c.halt = &Halt{Code: code, Offset: offset, Text: fmt.Sprintf(format, args...)}
}

// Described takes the source's metadata, whether or not the copier has asked for it. It returns the errors of the log.
func (c *Copier) Described(s Source, nowMs int64) error {
	switch {
	case c.halt != nil:
	case c.cfg.ClusterID != "" && s.ClusterID != c.cfg.ClusterID:
		c.stop(metadata.HaltOtherCluster, c.log.End(), "the source's addresses lead to another cluster")
	case s.Missing:
		c.described = false
		if c.missingSince == None {
			c.missingSince = nowMs
		} else if nowMs-c.missingSince >= MissingMs {
			c.stop(metadata.HaltMissing, c.log.End(), "the partition has been missing on the source for a minute")
		}
	case c.cfg.TopicID != (uuid.UUID{}) && s.TopicID != (uuid.UUID{}) && s.TopicID != c.cfg.TopicID:
		c.stop(metadata.HaltRecreated, c.log.End(), "the topic was deleted and created again on the source")
	case !c.described || s.LeaderEpoch != c.sourceEpoch:
		c.missingSince, c.sourceEpoch = None, s.LeaderEpoch
		return c.restart()
	}
	return nil
}

// Failed reports that a request got no answer, or an error other than OFFSET_OUT_OF_RANGE, or that copying was interrupted. Whoever answers
// next has to show that it has the same log (X7). The caller decides when to try again.
func (c *Copier) Failed() {
	c.described, c.missingSince = false, None
}

// restart forgets what the source has said so far.
func (c *Copier) restart() error {
	c.described, c.connected = false, false
	last, err := lastCopied(c.log)
	if err == nil && c.leadingGap == None {
		c.leadingGap, err = c.log.FirstOffset()
	}
	if err != nil {
		return err
	}
	c.described, c.last = true, last
	switch {
	case last.end > 0:
		c.enter(comparing)
	case c.startsAtTime() && c.log.End() == 0:
		c.enter(listingEnd)
	default:
		c.status.Unverified = c.log.End() > 0
		c.enter(copying)
	}
	return nil
}

// Fetched takes the response to a Fetch. It returns ErrDamaged and the errors of the log; what was not appended is fetched again.
func (c *Copier) Fetched(r Request, res Response, nowMs int64) error {
	if r.Kind != Fetch || !c.wants(r) {
		return nil
	}
	if c.connected && res.Connection != c.connection {
		c.Failed()
		return nil
	}
	c.connected, c.connection = true, res.Connection
	if res.OutOfRange {
		c.refused, c.refusedIn = r.Offset, c.step
		c.enter(listingStart)
		return nil
	}
	if err := checkOrder(res.Batches, r.Offset); err != nil {
		return c.noteDamage(r.Offset, err)
	}
	if c.cfg.FirstCopy && c.status.SourceMs == None && c.status.LostEnd == 0 { // what the source has now is older than the copy (X23)
		c.status.LostEnd = res.HighWatermark
	}
	c.status.SourceStart, c.status.SourceEnd, c.status.SourceMs = res.LogStart, res.HighWatermark, res.SentMs
	err := c.take(&res, nowMs)
	if c.step == copying && c.halt == nil {
		c.behind.observe(res.HighWatermark, res.SentMs)
		c.dropLeadingGap(res.LogStart)
	}
	if err != nil {
		return err
	}
	return c.Tick(nowMs)
}

// take handles a response that is in range.
func (c *Copier) take(res *Response, nowMs int64) error {
	if c.step == probing {
		c.enter(comparing)
		c.notBefore = nowMs + lagMs
		return nil
	}
	if c.step == comparing {
		if err := c.compare(res); err != nil || c.step != copying {
			return err
		}
	}
	if c.step == skipping {
		if err := c.skip(res, nowMs); err != nil || c.step != copying || c.status.Blocked {
			return err
		}
	}
	c.status.Blocked = false
	return c.copy(res, nowMs)
}

// Listed takes the answer to a List: an offset, or None if no record is as young as the request's time.
func (c *Copier) Listed(r Request, offset, nowMs int64) {
	if r.Kind != List || !c.wants(r) {
		return
	}
	switch {
	case offset < 0 && c.step != listingTime:
		c.Failed()
	case c.step == listingEnd:
		c.skipTo = offset
		c.enter(listingTime)
	case c.step == listingTime:
		if offset >= 0 {
			c.skipTo = offset
		}
		c.startFound = true
		c.enter(skipping)
	default:
		c.startIs(offset)
	}
}

// startIs explains an OFFSET_OUT_OF_RANGE by the source's start. Both answers are from one leader epoch, in which the start only rises.
func (c *Copier) startIs(start int64) {
	end := c.log.End()
	c.status.SourceStart = start
	if start <= c.refused {
		c.stop(metadata.HaltShorter, end, "the source's log ends below offset %d", max(c.refused, end))
		return
	}
	if c.refusedIn == comparing || c.refusedIn == probing {
		c.status.Unverified = true
	}
	if start <= end {
		c.enter(copying)
		return
	}
	c.skipTo, c.startFound = start, false
	c.enter(skipping)
}

// Tick does what has become possible because more of the log is committed. It returns the errors of Log.AdvanceStart.
func (c *Copier) Tick(nowMs int64) error {
	hw := c.log.HighWatermark()
	c.committed(hw)
	if c.nextStart > c.log.Start() && hw >= c.startAfter {
		return c.log.AdvanceStart(c.nextStart)
	}
	return nil
}
