package fetcher

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/remote/mirror/copier"
	"github.com/chronik-io/chronik/internal/remote/mirror/source"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

const (
	// maxWait is how long the source holds a fetch without records. An idle partition is between one and two of these behind.
	maxWait = 250 * time.Millisecond
	// Small fetches are lingerLeast apart, or lingerEach for each partition, so that a trickle of records costs little processor time.
	lingerLeast = 10 * time.Millisecond
	lingerEach  = 100 * time.Microsecond
	// yieldWait is how long a fetch waits for the turn of its backlog (G5) before it goes without.
	yieldWait = 20 * time.Millisecond
)

var errLeaderChanged = errors.New("the partition's leader on the source has changed")

// broker copies the partitions that one broker of a source leads.
type broker struct {
	m        *mirror
	id       int32
	client   *source.Client
	stop     context.CancelFunc
	assigned signal
	parts    atomic.Pointer[[]*part]

	// Owned by run.
	fetcher    *source.Fetcher
	connection uint64
	planner    planner
	pause      backoff
	yielded    chan struct{} // closed when the backlog may continue; nil if it may
}

func startBroker(ctx context.Context, m *mirror, client *source.Client, id int32) *broker {
	b := &broker{m: m, id: id, client: client, assigned: newSignal(), fetcher: client.NewFetcher(id)}
	b.parts.Store(new([]*part))
	ctx, b.stop = context.WithCancel(ctx)
	m.f.brokers.Add(1)
	m.f.running.Go(func() {
		defer m.f.brokers.Add(-1)
		defer b.fetcher.Close()
		for ctx.Err() == nil {
			m.f.garbage.add(b.step(ctx))
		}
	})
	return b
}

func (b *broker) assign(parts []*part) {
	b.parts.Store(&parts)
	b.assigned.send()
}

// step sends the requests that the copiers have, or waits for some. It returns how many bytes of records it has received.
func (b *broker) step(ctx context.Context) int {
	fetches, lists, wait := b.gather(b.backlogMayContinue(ctx))
	for timestamp, some := range lists {
		b.list(ctx, timestamp, some)
		wait = 0
	}
	if len(fetches) == 0 {
		b.assigned.wait(ctx, wait)
		return 0
	}
	responseBytes := min(max(b.m.f.o.MemoryBytes/int(b.m.f.brokers.Load()), leastResponseBytes), mostResponseBytes)
	chosen, partitions := b.planner.plan(fetches, responseBytes)
	if len(chosen) < len(fetches) {
		wait = 0
	}
	sent := time.Now()
	res, err := b.fetcher.Fetch(ctx, source.FetchRequest{MaxWait: wait, MaxBytes: int32(responseBytes), Partitions: partitions})
	if err != nil {
		b.failed(ctx, fetches, withLogin(b.client, err))
		return 0
	}
	if res.Throttle > 0 && len(res.Partitions) == 0 {
		showAll(fetches, "the source's quota delays the copy")
	}
	if b.pause = 0; res.Reconnected {
		b.connection = b.m.f.connections.Add(1)
	}
	b.deliver(ctx, chosen, res.Partitions, sent)
	if res.Bytes < min(responseBytes, partitionBytes)/2 {
		_ = pause.For(ctx, min(max(lingerLeast, time.Duration(len(chosen))*lingerEach), maxWait)-time.Since(sent))
	}
	return res.Bytes
}

// gather returns the copiers' fetches, their lists by timestamp, and how long it takes until another one may have a request.
func (b *broker) gather(backlog bool) (fetches []asked, lists map[int64][]asked, wait time.Duration) {
	parts, now := *b.parts.Load(), time.Now()
	fetches, lists, wait = make([]asked, 0, len(parts)), map[int64][]asked{}, maxWait
	for _, p := range parts {
		p.with(func(c *copier.Copier) {
			status := c.Status()
			a := asked{part: p, copier: c, ref: p.ref, request: c.Next(now.UnixMilli()), demand: p.demand}
			a.backlog = hasBacklog(&status, a.request.Offset)
			switch {
			case now.Before(p.retryAt):
				wait = min(wait, p.retryAt.Sub(now))
			case a.request.Kind == copier.Describe:
				b.m.refresh.send()
				wait = min(wait, 2*leastRefresh)
			case p.leader != b.id:
				// It is being handed to another broker. A follower would answer too, and one that lags would seem shorter (X7).
			case a.request.Kind == copier.List:
				lists[a.request.Timestamp] = append(lists[a.request.Timestamp], a)
			case a.request.Kind == copier.Wait:
			case p.awaitsStore(status.Bytes):
				p.settle(errUnstored, now) // the uploads log their failures
				wait = min(wait, p.retryAt.Sub(now))
			case a.backlog && !backlog:
				wait = 0
			case (p.pause > 0 || a.backlog) && !b.admits(p, now): // what the log would refuse is not fetched
				wait = min(wait, p.retryAt.Sub(now))
			default:
				fetches = append(fetches, a)
			}
		})
	}
	return fetches, lists, wait
}

// admits reports whether a partition's log takes appends. If not, the partition pauses. Its mutex is held.
func (b *broker) admits(p *part, now time.Time) bool {
	err := p.r.AdmitMirrored(partitionBytes)
	if err != nil {
		b.settle(p, err, now)
	}
	return err == nil
}

// settle records the outcome of a step, and logs an error that lasts. The partition's mutex is held.
func (b *broker) settle(p *part, err error, now time.Time) {
	if p.settle(err, now); p.pause == backoff(mostRetry) {
		b.m.failing(err)
	}
}

// failed handles a fetch without an answer. The copiers need not know: the next answer will be from a new connection (X7).
func (b *broker) failed(ctx context.Context, fetches []asked, err error) {
	if ctx.Err() != nil {
		return
	}
	b.m.failing(err)
	b.m.refresh.send()
	showAll(fetches, source.Printable(err.Error()))
	_ = pause.For(ctx, b.pause.next(leastRefresh, mostRefresh))
}

// showAll puts a problem into the progress of partitions, until their next answer.
func showAll(fetches []asked, problem string) {
	for _, a := range fetches {
		a.with(func(*copier.Copier) { a.show(problem) })
	}
}

// deliver hands each answer to its copier. The answers are in the order of the request, but some may be missing.
func (b *broker) deliver(ctx context.Context, chosen []asked, answers []source.Fetched, sent time.Time) {
	backlogBytes := int64(0)
	now := time.Now()
	for _, a := range chosen {
		if len(answers) == 0 || answers[0].Ref != a.ref {
			continue
		}
		answer := &answers[0]
		answers = answers[1:]
		b.answer(&a, now, func(c *copier.Copier) error {
			outOfRange := source.KindOf(answer.Err) == source.OutOfRange
			if answer.Err != nil && !outOfRange {
				c.Failed()
				return answer.Err
			}
			a.noteSize(answer, len(chosen) == 1)
			if len(answer.Records) > 0 {
				settings := a.r.Log().Config()
				c.SetCompaction(settings.Compact, settings.DeleteRetentionMs)
			}
			before := c.Status()
			err := c.Fetched(a.request, copier.Response{Connection: b.connection, SentMs: sent.UnixMilli(), OutOfRange: outOfRange,
				LogStart: answer.LogStart, HighWatermark: answer.HighWatermark, Batches: answer.Records}, now.UnixMilli())
			if after := c.Status(); a.backlog {
				// Twice the source's growth is free, so that a copy gains on it however busy the clients are.
				grown := min(max(after.SourceEnd-before.SourceEnd, 0), mostResponseBytes)
				backlogBytes += max(after.Bytes-before.Bytes-2*grown*bytesPerOffset(&after), 0)
			}
			return err
		})
	}
	if backlogBytes > 0 {
		b.yield(ctx, int(backlogBytes))
	}
}

// answer calls fn for the copier that has asked, if it still runs, and records the outcome.
func (b *broker) answer(a *asked, now time.Time, fn func(c *copier.Copier) error) {
	a.with(func(c *copier.Copier) {
		if c == a.copier {
			b.settle(a.part, fn(c), now)
		}
	})
}

// noteSize remembers what an answer says about the size of the partition's batches. mu is held.
func (p *part) noteSize(answer *source.Fetched, alone bool) {
	if len(answer.Records) > 0 { // most answers are empty, and an error costs more than the rest of their handling
		if h, err := recordbatch.ParseHeader(answer.Records); err == nil && h.Size() <= len(answer.Records) {
			p.demand = demand{batchBytes: h.Size()}
			return
		}
	}
	switch {
	case answer.HighWatermark <= answer.Offset:
		p.demand.starved, p.demand.withheld = 0, 0
	case alone:
		p.demand.starved, p.demand.withheld = 0, p.demand.withheld+1
	default:
		p.demand.starved++
	}
}

// yield makes the backlog wait until clients have had their share of the disk (G5). Partitions that follow continue meanwhile.
func (b *broker) yield(ctx context.Context, bytes int) {
	done := make(chan struct{})
	b.yielded = done
	b.m.f.running.Go(func() {
		defer close(done)
		_ = b.m.f.o.Replicas.YieldToClients(ctx, bytes) // it fails only when ctx has ended
	})
}

func (b *broker) backlogMayContinue(ctx context.Context) bool {
	if b.yielded != nil {
		select {
		case <-b.yielded:
			b.yielded = nil
		case <-time.After(yieldWait):
		case <-ctx.Done():
		}
	}
	return b.yielded == nil
}

// list answers the copiers that want the offset for one timestamp.
func (b *broker) list(ctx context.Context, timestamp int64, some []asked) {
	at := source.At(time.UnixMilli(timestamp))
	switch timestamp {
	case copier.Earliest:
		at = source.LogStart
	case copier.Latest:
		at = source.HighWatermark
	}
	refs, names := make([]source.Ref, len(some)), make([]string, len(some))
	for i, a := range some {
		refs[i], names[i] = a.ref, a.ref.Topic
	}
	// The client follows the leaders by itself, but an offset counts only if it is from the epoch that the copier has named.
	var after source.Cluster
	offsets, err := b.client.ListOffsets(ctx, at, refs)
	if err == nil {
		after, err = b.client.Topics(ctx, names)
	}
	now := time.Now()
	for i, a := range some {
		b.answer(&a, now, func(c *copier.Copier) error {
			err := err
			if err == nil {
				err = offsets[i].Err
			}
			if located, failed := after.Locate(a.ref); err == nil && (failed != nil || located.LeaderEpoch != a.request.LeaderEpoch) {
				err = errLeaderChanged
			}
			if err != nil {
				c.Failed()
				return err
			}
			c.Listed(a.request, offsets[i].Offset, now.UnixMilli())
			return nil
		})
	}
}
