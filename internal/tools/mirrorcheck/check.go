package mirrorcheck

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// workers is how many partitions are compared at once.
const workers = 4

// Options say what to compare.
type Options struct {
	Source, Here *metaclient.Client
	// Mirror has the topics to compare, with all their partitions.
	Mirror *health.Mirror
	// Whole is set if those are all of its topics. ACLs, and topics that only the source has, are compared only then.
	Whole bool
	// Timeout bounds each read, and the wait for records that are not copied yet.
	Timeout time.Duration
	// Settle is how long a group offset may take to arrive.
	Settle time.Duration
	// Progress is called from several goroutines with the share of the offsets that is done, and the number of equal records. It may be nil.
	Progress func(share float64, records int64)
}

// check is one run.
type check struct {
	Options
	sides     [2]*cluster
	selection metadata.Mirror // only its patterns are set
	topics    []*health.MirrorTopic
	// sourceEnds are those at the beginning.
	sourceEnds offsets
	report     Report
}

// Run compares a mirror with its source. It returns an error only if it could not begin, or ctx is done.
func Run(ctx context.Context, o Options) (*Report, error) {
	c := &check{Options: o, sides: [2]*cluster{{Client: o.Source, timeout: o.Timeout}, {Client: o.Here, timeout: o.Timeout}},
		selection: metadata.Mirror{Topics: o.Mirror.TopicPatterns, Groups: o.Mirror.GroupPatterns}, report: Report{Notes: []Note{}}}
	for s, cl := range c.sides {
		err := cl.retry(ctx, func(ctx context.Context) (err error) {
			cl.topics, err = cl.Admin().ListTopicsWithInternal(ctx)
			return err
		})
		if err != nil {
			return nil, metaclient.Explain("list the topics "+side(s).String(), err)
		}
	}
	if slices.Contains(o.Mirror.GroupPatterns, chronikapi.HiddenPattern) || o.Whole && slices.Contains(o.Mirror.TopicPatterns, chronikapi.HiddenPattern) {
		c.report.add(unread("mirror/"+o.Mirror.Name, &cli.Error{Code: cli.ExitDenied, What: "this user may not see which topics and groups it selects"}))
	}
	c.matchTopics()
	compacted := c.compareSettings(ctx)
	c.compareAll(ctx, c.partitions(ctx, compacted))
	c.compareGroups(ctx)
	c.compareACLs(ctx)
	c.report.finish()
	return &c.report, ctx.Err()
}

// matchTopics finds the topics that both sides have.
func (c *check) matchTopics() {
	for i := range c.Mirror.Topics {
		t := &c.Mirror.Topics[i]
		subject := "topic/" + t.Topic
		theirs, ours := len(c.sides[source].topics[t.Topic].Partitions), len(c.sides[here].topics[t.Topic].Partitions)
		switch {
		case theirs == 0:
			c.report.add(note(NotCompared, subject, "the source does not have it, or its user may not describe it"))
			continue
		case ours == 0:
			c.report.add(note(NotCompared, subject, "it is not listed here"))
			continue
		case theirs > ours, theirs < ours && !t.Writable():
			c.report.add(note(Differs, subject, "it has %s on the source, but %d here", cli.Plural(theirs, "partition"), ours))
		}
		c.topics = append(c.topics, t)
	}
	if !c.Whole {
		return
	}
	if n := c.Mirror.HiddenTopics; n > 0 { // the source's other topics may be among them
		c.report.add(unread("topics", &cli.Error{Code: cli.ExitDenied, What: "this user may not describe " + cli.Plural(int(n), "topic") + " of the mirror"}))
		return
	}
	for name := range c.sides[source].topics {
		if c.selection.SelectsTopic(name) && c.Mirror.Topic(name) == nil {
			c.report.add(c.uncopied(name))
		}
	}
}

func (c *check) uncopied(topic string) Note {
	if slices.Contains(c.Mirror.Excluded, topic) {
		return note(LeftOut, "topic/"+topic, "topics that were deleted here")
	}
	if reason := c.skipped(topic, ""); reason != "" {
		return note(Differs, "topic/"+topic, "it is not copied: %s", reason)
	}
	return note(Differs, "topic/"+topic, "it is not copied; a new topic takes up to 30 s")
}

// skipped returns why the mirror does not copy a setting, or a topic if the setting is empty.
func (c *check) skipped(topic, setting string) string {
	if i := slices.IndexFunc(c.Mirror.Skipped, func(s health.MirrorSkip) bool { return s.Topic == topic && s.Setting == setting }); i >= 0 {
		return c.Mirror.Skipped[i].Reason
	}
	return ""
}

func (c *check) names() []string {
	names := make([]string, len(c.topics))
	for i, t := range c.topics {
		names[i] = t.Topic
	}
	return names
}

// partitions notes the bounds of all partitions, in an order that keeps a growing source from looking different.
func (c *check) partitions(ctx context.Context, compacted map[string]bool) []*partition {
	names, own := c.names(), c.sides[here]
	first := c.sides[source].extents(ctx, names)
	// The ends here are read before the stable offsets: those then reflect every marker below the ends.
	local := &extents{ends: c.awaitCopy(ctx, first.ends)}
	local.starts, local.stables = own.list(ctx, own.Admin().ListStartOffsets, names), own.list(ctx, own.Admin().ListCommittedOffsets, names)
	later := c.sides[source].list(ctx, c.Source.Admin().ListEndOffsets, names)
	c.sourceEnds = later
	var all []*partition
	for _, t := range c.topics {
		for n := range int32(min(len(c.sides[source].topics[t.Topic].Partitions), len(own.topics[t.Topic].Partitions))) {
			p := c.newPartition(t, n, compacted[t.Topic])
			var errs [2]error
			p.noted[source], errs[source] = first.of(t.Topic, n)
			p.noted[here], errs[here] = local.of(t.Topic, n)
			if err := errors.Join(source.wrap(errs[source]), here.wrap(errs[here])); err != nil {
				c.report.add(unread(p.subject, err))
				continue
			}
			if end, err := later.of(t.Topic, n); err == nil {
				p.allowGrowth(end)
			}
			all = append(all, p)
		}
	}
	return all
}

// allowGrowth leaves out what the source has received, and the mirror has copied, since the beginning. end is the source's end after the one
// here was read. A log that is longer here even than that is compared to its end.
func (p *partition) allowGrowth(end int64) {
	src, own := &p.noted[source], &p.noted[here]
	switch {
	case p.cutOver >= 0 || own.end > end:
		src.end = max(src.end, end)
	default:
		own.end = min(own.end, src.end)
	}
}

func (c *check) newPartition(t *health.MirrorTopic, n int32, compacted bool) *partition {
	p := &partition{subject: fmt.Sprintf("partition/%s-%d", t.Topic, n), compacted: compacted || t.Compacted, cutOver: cutOverOf(t, n), maxKeys: defaultMaxKeys}
	for s, cl := range c.sides {
		p.logs[s] = &clusterLog{cl, cl.topics[t.Topic], n}
	}
	switch {
	case c.Mirror.StartAt != chronikapi.MirrorFromEarliest && !p.compacted:
		p.lateStart = "records before the mirror's --start-at"
	case p.cutOver >= 0:
		p.lateStart = "records that were deleted here after the cut-over"
	}
	return p
}

// cutOverOf returns the cut-over offset of a partition, or -1. It is 0 for one that was added later.
func cutOverOf(t *health.MirrorTopic, n int32) int64 {
	i := slices.IndexFunc(t.Partitions, func(p health.MirrorPartition) bool { return p.Partition == n })
	switch {
	case i >= 0 && t.Partitions[i].CutOverOffset >= 0:
		return t.Partitions[i].CutOverOffset
	case t.Writable():
		return 0
	}
	return -1
}

// awaitCopy waits, within the timeout, until the topics that are being copied have reached the source's ends. It returns the ends here.
func (c *check) awaitCopy(ctx context.Context, wanted offsets) offsets {
	for deadline := time.Now().Add(c.Timeout); ; {
		ends, behind := c.sides[here].list(ctx, c.Here.Admin().ListEndOffsets, c.names()), false
		for _, t := range c.topics {
			if t.Active() && t.State != chronikapi.MirrorHalted {
				kadm.ListedOffsets{t.Topic: wanted.listed[t.Topic]}.Each(func(o kadm.ListedOffset) {
					end, err := ends.of(o.Topic, o.Partition)
					behind = behind || err == nil && end < o.Offset
				})
			}
		}
		if !behind || time.Now().After(deadline) || pause.For(ctx, retryInterval) != nil {
			return ends
		}
	}
}

func (c *check) compareAll(ctx context.Context, all []*partition) {
	var total int64
	var offsets, records, next atomic.Int64
	for _, p := range all {
		p.plan()
		total += max(0, p.end-p.from)
		p.advance = func(o, r int64) {
			if c.Progress != nil {
				c.Progress(float64(offsets.Add(o))/float64(max(1, total)), records.Add(r))
			}
		}
	}
	var wg sync.WaitGroup
	for range workers {
		wg.Go(func() {
			for i := next.Add(1) - 1; i < int64(len(all)) && ctx.Err() == nil; i = next.Add(1) - 1 {
				all[i].compare(ctx)
			}
		})
	}
	wg.Wait()
	for _, p := range all {
		c.report.add(p.notes...)
		if c.report.Records += p.records; sound(p.notes) {
			c.report.Partitions++
		}
	}
}
