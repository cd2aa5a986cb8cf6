package bench

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// backlogOffsets is the most that a group reads of a topic of the user if --messages is not set.
const backlogOffsets = 1_000_000

// backlog contains the records that a group must receive in mode consume, and checks those that it does receive.
type backlog struct {
	starts []int64  // by partition
	wanted []bitset // by partition: offsets, counted from the start
	seen   []bitset
	next   []int64 // by partition: the offset after the highest one so far
	left   int64   // records that are wanted and not seen
	result Integrity
}

func newBacklog(starts []int64) *backlog {
	n := len(starts)
	return &backlog{starts: starts, wanted: make([]bitset, n), seen: make([]bitset, n), next: make([]int64, n)}
}

// want adds a record.
func (b *backlog) want(rec *kgo.Record) {
	b.wanted[rec.Partition].set(uint64(rec.Offset - b.starts[rec.Partition]))
	b.left++
	b.result.Acknowledged++
}

// take checks a record. It returns true if the record is wanted and arrives for the first time.
func (b *backlog) take(rec *kgo.Record) bool {
	p := rec.Partition
	if int(p) >= len(b.starts) || rec.Offset < b.starts[p] || !b.wanted[p].has(uint64(rec.Offset-b.starts[p])) {
		return false
	}
	b.result.Read++
	if _, state := readHeader(rec.Value); state == payloadCorrupt {
		b.result.Corrupt++
	}
	if !b.seen[p].set(uint64(rec.Offset - b.starts[p])) {
		b.result.Duplicated++
		return false
	}
	b.result.Reordered += int64(count(rec.Offset < b.next[p]))
	b.next[p] = max(b.next[p], rec.Offset+1)
	b.left--
	return true
}

func (b *backlog) finish() Integrity {
	i := b.result
	i.Verified, i.Lost = true, i.Lost+b.left
	return i
}

// readBacklog reads the topic without a group, to learn which offsets have records. Of a topic of the user, it takes the oldest --messages
// offsets, from each partition in proportion to its size.
func (r *run) readBacklog(ctx context.Context) (*backlog, error) {
	tctx, cancel := r.app.WithTimeout(ctx)
	defer cancel()
	listed, err := metaclient.ListOffsets(tctx, "read start offsets of "+r.topic, r.meta.Admin().ListStartOffsets, r.topic)
	if err != nil {
		return nil, err
	}
	ends, err := r.readableEnds(ctx)
	if err != nil {
		return nil, err
	}
	starts, total, limit := make([]int64, len(ends)), int64(0), r.o.Messages
	for p := range starts {
		start, _ := listed.Lookup(r.topic, int32(p))
		starts[p] = start.Offset
		total += ends[p] - starts[p]
	}
	if limit == 0 {
		limit = backlogOffsets
	}
	if !r.ownTopic && total > limit {
		for p, start := range starts {
			ends[p] = min(ends[p], start+1+int64(float64(ends[p]-start)*float64(limit)/float64(total)))
		}
	}
	b := newBacklog(starts)
	if err := r.readRange(ctx, starts, ends, b.want); err != nil {
		return nil, err
	}
	var written int64
	for _, l := range r.ledgers { // those of the run's own topic
		written += int64(l.sent)
	}
	b.result.Lost = max(0, written-b.left)
	if b.left == 0 && written == 0 {
		return nil, r.emptyTopic()
	}
	return b, nil
}

func (r *run) emptyTopic() error {
	return cli.Failf("topic %s is empty: there is nothing to read", r.topic).WithNext("leave out --topic, or write first with --mode produce --topic %s", cli.Quote(r.topic))
}

// backlogActivity measures how fast the group reads the backlog once. The measured time ends with the last record.
func (r *run) backlogActivity(ctx context.Context) (activity, error) {
	g := r.readers
	r.recorders = []*recorder{g.recorder}
	var complete bool
	return activity{
		begin: g.resume,
		wait: func() error {
			complete = g.drain(ctx, func() bool { return g.backlog.left == 0 })
			g.mu.Lock()
			if g.backlog.left == 0 {
				r.window.end.Store(min(r.window.end.Load(), g.last))
			}
			g.mu.Unlock()
			r.stopped.stop()
			g.confirm()
			return nil
		},
		report: func(rep *Report) { g.report(rep, g.backlog.finish(), complete) },
	}, nil
}

// arrived adds a record for which no latency is measured, and which may arrive after the measured time.
func (r *recorder) arrived(now, bytes int64) { r.ok(-1, -1, now, bytes) }
