package mirrorsim

import (
	"strconv"
	"strings"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/copier"
)

// copying drives a copier, as package fetcher does.
type copying struct {
	*copier.Copier
	d           *leadership
	config      copier.Config
	failures    int64
	sourceEpoch int32 // of the latest fetch

	// For the checker.
	damaged                int   // responses
	sourceEnd, sourceEndMs int64 // the highest that it has seen, and when it asked, if it has copied all of that response
	caughtUpMs             int64 // the time of an end that is committed here
	deleted                int64 // offsets of records that were passed over because the source had deleted them
}

func (d *leadership) startCopying(im *metadata.Image, t *metadata.Topic) {
	c := &copying{d: d, config: copier.ConfigOf(im, t, d.part.id.Index)}
	settings := im.Config(metadata.ResourceTopic, t.Name)
	c.config.MaxBatchBytes = maxBatchBytes
	c.config.Compacted = strings.Contains(settings[config.CleanupPolicy], "compact")
	c.config.DeleteRetentionMs = must(strconv.ParseInt(settings[deleteRetention], 10, 64))
	c.Copier, d.copy = copier.New(c.config, d), c
	d.w.spawn(func() bool { return d.leads() && d.copies }, c.run)
}

func (c *copying) run(p *process) {
	d := c.d
	for c.Halted() == nil {
		switch r := c.Next(p.now); r.Kind {
		case copier.Wait:
			p.sleep(100)
		case copier.Describe:
			c.describe(p)
		case copier.List:
			c.list(p, r)
		case copier.Fetch:
			c.fetch(p, r)
		}
	}
	h := c.Halted()
	d.w.note("halt: " + string(h.Code))
	d.w.tracef("%v: %s", d, h.Text)
	d.w.checkHalt(c, h)
	report := metadata.MirrorHaltReport{TopicID: d.part.id.Topic, Partition: d.part.id.Index, LeaderEpoch: d.epoch, Code: h.Code, Offset: h.Offset, Text: h.Text}
	for ; ; p.sleep(200) {
		tell(p, func() bool {
			return succeeded(d.w.director.controller.Mirrors.HaltMirrorPartitions(background, d.node.id, []metadata.MirrorHaltReport{report}))
		})
	}
}

func (c *copying) backOff(p *process) {
	c.failures++
	p.sleep(min(int64(20)<<min(c.failures-1, 6), 1000))
}

func (c *copying) describe(p *process) {
	s, ok := ask(p, func() (copier.Source, bool) { return c.d.w.source.describe(c.d.part.name) })
	if !ok {
		c.Failed()
	}
	if !ok || c.Described(s, p.now) != nil || s.Missing {
		c.backOff(p)
	}
}

// sourceLog returns the log that a request for the partition reaches, or nil.
func (c *copying) sourceLog() *sourceLog {
	l := c.d.w.source.log(c.d.part.name)
	if l != nil && c.d.w.fetchesByID && l.topic.id != c.config.TopicID {
		return nil
	}
	return l
}

func (c *copying) list(p *process, r copier.Request) {
	offset, ok := ask(p, func() (int64, bool) {
		if l := c.sourceLog(); l != nil && l.epoch == r.LeaderEpoch {
			return l.list(r.Timestamp)
		}
		return 0, false
	})
	if !ok {
		c.Failed()
		c.backOff(p)
		return
	}
	c.Listed(r, offset, p.now)
}

func (c *copying) fetch(p *process, r copier.Request) {
	d, w, sentMs := c.d, c.d.w, p.now
	res, ok := await(p, maxWaitMs+timeoutMs, func(respond func(copier.Response, bool)) {
		if l := c.sourceLog(); l != nil {
			l.fetch(r, true, respond)
		} else {
			respond(copier.Response{}, false)
		}
	})
	if !ok {
		c.Failed()
		c.backOff(p)
		return
	}
	if res.SentMs, c.failures, c.sourceEpoch = sentMs, 0, r.LeaderEpoch; len(res.Batches) > 0 && p.fault(w.damagePercent) {
		res.Batches[len(res.Batches)-1] ^= 1
		c.damaged++
	}
	w.tracef("%v: fetch at %d: out of range %v, start %d, high watermark %d, %d bytes", d, r.Offset, res.OutOfRange, res.LogStart, res.HighWatermark, len(res.Batches))
	err := c.Fetched(r, res, p.now)
	w.checkFetched(c, r, &res)
	if w.Mistake == startFollowsAtOnce && !res.OutOfRange {
		d.moveStart(min(res.LogStart, d.hw))
	}
	if err != nil {
		p.sleep(20)
	} else if p.fault(w.stallPercent) {
		p.sleep(p.between(100, 3000))
	}
}
