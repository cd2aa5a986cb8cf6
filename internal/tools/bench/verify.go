package bench

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

const (
	// verifyStall is the time without progress after which reading back fails.
	verifyStall = 30 * time.Second
	// endsEvery is how often the end offsets are read while replicas catch up.
	endsEvery = 100 * time.Millisecond
)

// verify reads all records since the end of the topic before the run.
func (r *run) verify(ctx context.Context) (Integrity, error) {
	ends, err := r.readableEnds(ctx)
	if err != nil {
		return Integrity{}, err
	}
	chk := r.newChecker(len(r.ledgers))
	var total int64
	for p := range ends {
		total += max(0, ends[p]-r.startOffsets[p])
	}
	progress := r.app.NewProgress()
	defer progress.Clear()
	err = r.readRange(ctx, r.startOffsets, ends, func(rec *kgo.Record) {
		chk.take(rec)
		if chk.result.Read%4096 == 0 {
			progress.Set("verifying  %s %s of %s records", cli.Bar(float64(chk.result.Read)/float64(max(total, 1)), 20), cli.Count(chk.result.Read), cli.Count(total))
		}
	})
	if err != nil {
		return Integrity{}, err
	}
	i := chk.finish(r.ledgers, r.latestKeys())
	if i.Lost > 0 && i.Duplicated+i.Reordered+i.Corrupt == 0 {
		if deleted := r.deletedRecords(ctx); deleted >= i.Lost {
			return Integrity{}, cli.Failf("retention or a trim has deleted %s records of %s during the run", cli.Count(deleted), r.topic).
				WithNext("verify with a topic that keeps all records")
		}
	}
	return i, nil
}

// deletedRecords returns how many offsets of the run are below the start of their partition, or 0 if that is unknown.
func (r *run) deletedRecords(ctx context.Context) (n int64) {
	ctx, cancel := r.app.WithTimeout(ctx)
	defer cancel()
	starts, err := metaclient.ListOffsets(ctx, "read start offsets", r.meta.Admin().ListStartOffsets, r.topic)
	for p, before := range r.startOffsets {
		if start, ok := starts.Lookup(r.topic, int32(p)); ok && err == nil {
			n += max(0, start.Offset-before)
		}
	}
	return n
}

// finalEnds is endOffsets for after the load. Leaders may have just changed, and a node that has restarted has closed its connections.
func (r *run) finalEnds(ctx context.Context) ([]int64, error) {
	ctx, cancel := context.WithTimeout(ctx, max(r.app.Timeout, verifyStall))
	defer cancel()
	for {
		ends, err := r.endOffsets(ctx)
		if e := new(cli.Error); !errors.As(err, &e) || e.Code != cli.ExitUnreachable {
			return ends, err
		}
		if pause.For(ctx, endsEvery) != nil {
			return nil, err
		}
	}
}

// readableEnds returns the end offsets of all partitions once they include every acknowledged record. Consumers see a record acknowledged with
// acks=1 only when all in-sync replicas have it. If the ends do not advance for verifyStall, it returns them as they are: the rest is lost.
func (r *run) readableEnds(ctx context.Context) ([]int64, error) {
	progress := r.app.NewProgress()
	defer progress.Clear()
	var last int64
	for advancedAt := time.Now(); ; {
		ends, err := r.finalEnds(ctx)
		if err != nil {
			return nil, err
		}
		var sum, missing int64
		for p, end := range ends {
			sum += end
			missing += max(0, r.ackedEnd(p)-end)
		}
		if r.o.Acks == "0" {
			missing = r.notArrived(ends)
		}
		if sum > last {
			last, advancedAt = sum, time.Now()
		}
		if missing == 0 || time.Since(advancedAt) > verifyStall {
			return ends, nil
		}
		progress.Set("waiting for replicas to catch up: %s records are not readable yet", cli.Count(missing))
		if pause.For(ctx, endsEvery) != nil {
			return nil, ctx.Err()
		}
	}
}

// notArrived returns how many more records were sent than the topic has received. With acks=0 their offsets are unknown, and
// they may still be in sockets when the load ends.
func (r *run) notArrived(ends []int64) int64 {
	missing := r.acked
	for p, start := range r.startOffsets {
		missing -= ends[p] - start
	}
	return max(0, missing)
}

// ackedEnd returns the offset after the last acknowledged record of a partition, 0 if there is none.
func (r *run) ackedEnd(partition int) int64 {
	var end int64
	for _, c := range r.producers {
		end = max(end, c.lastOffset[partition]+1)
	}
	return end
}

// readRange reads the topic from starts to ends with one client.
func (r *run) readRange(ctx context.Context, starts, ends []int64, each func(*kgo.Record)) error {
	assign := map[int32]kgo.Offset{}
	open := 0
	position := make([]int64, len(ends))
	for p := range ends {
		position[p] = starts[p]
		if starts[p] < ends[p] {
			assign[int32(p)] = kgo.NewOffset().At(starts[p])
			open++
		}
	}
	if open == 0 {
		return nil
	}
	contact := metaclient.NewContact()
	kc, err := r.meta.With(append(fetchOptions(), kgo.WithHooks(contact), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{r.topic: assign}), kgo.KeepControlRecords())...)
	if err != nil {
		return err
	}
	defer metaclient.CloseWithin(kc.Close)
	var last error
	for progressAt := time.Now(); open > 0; {
		pctx, cancel := context.WithTimeout(ctx, time.Second)
		fetches := kc.PollFetches(pctx)
		cancel()
		if err := ctx.Err(); err != nil {
			return err
		}
		for _, e := range fetches.Errors() {
			if metaclient.Missing(e.Err) {
				return metaclient.Explain("read back "+r.topic, e.Err)
			}
			if !errors.Is(e.Err, context.DeadlineExceeded) { // pctx has timed out
				last = errors.New(metaclient.Cause(e.Err))
			}
		}
		got := false
		fetches.EachPartition(func(p kgo.FetchTopicPartition) {
			for _, rec := range p.Records {
				if rec.Offset < position[p.Partition] || rec.Offset >= ends[p.Partition] {
					continue
				}
				got = true
				if !rec.Attrs.IsControl() {
					each(rec)
				}
				if position[p.Partition] = rec.Offset + 1; rec.Offset == ends[p.Partition]-1 {
					open--
				}
			}
		})
		if got {
			progressAt, last = time.Now(), nil
		} else if time.Since(progressAt) > verifyStall {
			if _, cause := contact.Silence(); cause != "" {
				last = errors.New(cause)
			}
			return &cli.Error{Code: cli.ExitUnreachable, What: fmt.Sprintf("read back %s: no records for %s, %d partitions not read to their end",
				r.topic, verifyStall, open), Err: last}
		}
	}
	return nil
}

// fetchOptions returns the options of every consuming client.
func fetchOptions() []kgo.Opt {
	return []kgo.Opt{kgo.FetchMaxWait(500 * time.Millisecond), kgo.FetchMinBytes(1), kgo.FetchMaxBytes(64 << 20), kgo.FetchMaxPartitionBytes(4 << 20), kgo.KeepRetryableFetchErrors()}
}
