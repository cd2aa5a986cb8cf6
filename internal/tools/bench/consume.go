package bench

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// prefillBytes is the size of the records that are written for reading if --messages is not set.
const prefillBytes = 512 << 20

// prefill writes the records that the modes consume and mixed read to the run's own topic.
func (r *run) prefill(ctx context.Context) error {
	if !r.ownTopic {
		return nil
	}
	o := *r.o
	o.Mode, o.Async, o.Rate, o.Verify = modeProduce, true, 0, false
	o.Clients, o.Concurrency = 1, 1
	if o.Messages == 0 {
		o.Messages = max(1000, prefillBytes/int64(o.size))
	}
	w := &run{o: &o, app: r.app, meta: r.meta, clock: r.clock, id: r.id, topic: r.topic, partitions: r.partitions, keys: r.keys, stopped: newStopFlag(), limits: r.limits,
		contact: r.contact, failFast: true}
	w.window.end.Store(1 << 62)
	err := w.openProducers()
	if err != nil {
		return err
	}
	stop := context.AfterFunc(ctx, func() { w.window.end.Store(0); w.stopped.stop() })
	defer stop()
	progress := r.app.NewProgress()
	s := w.startSampler(func(row Row) {
		progress.Set("writing %s records to read   %s/s", cli.Count(o.Messages), cli.Rate(row.PerSecond))
	})
	w.startPumps()
	loaded := make(chan struct{})
	go w.giveUpAfter(ctx, loaded)
	w.waitProducers()
	close(loaded)
	s.finish()
	progress.Clear()
	w.closeProducers()
	if err := ctx.Err(); err != nil {
		return err
	}
	if e := w.aborted.Load(); e != nil && len(w.errors) == 0 {
		return e
	}
	if len(w.errors) > 0 {
		return cli.Failf("write the records to read: %s", w.explainErrors())
	}
	if r.o.Mode == modeConsume {
		r.ledgers = w.ledgers
		return nil
	}
	r.startOffsets, err = r.endOffsets(ctx) // --verify reads back only what is written from now on
	return err
}

// consumeLoad reads the topic repeatedly until the time is over or --messages records are read.
type consumeLoad struct {
	wg      sync.WaitGroup
	mu      sync.Mutex // guards err, rounds, result and checked; locked once per client and round
	err     error
	rounds  int
	result  Integrity
	checked bool
}

// startConsume assigns the partitions to the clients and starts them. With --fan-out, each client reads all of them, and --messages records.
func (r *run) startConsume(ctx context.Context) (*consumeLoad, error) {
	tctx, cancel := r.app.WithTimeout(ctx)
	defer cancel()
	starts, err := metaclient.ListOffsets(tctx, "read start offsets of "+r.topic, r.meta.Admin().ListStartOffsets, r.topic)
	if err != nil {
		return nil, err
	}
	ends, err := r.endOffsets(tctx)
	if err != nil {
		return nil, err
	}
	load := &consumeLoad{}
	clients := min(r.o.Clients, r.partitions)
	shares := clients // the partitions are divided into this many
	if r.o.FanOut {
		clients, shares = r.o.Clients, 1
	}
	quota := share(r.o.Messages, shares)
	any := false
	for i := range clients {
		c := &consumerClient{run: r, load: load, recorder: newRecorder(&r.window, false), starts: map[int32]int64{}, ends: map[int32]int64{}, left: quota(i % shares)}
		for p := i % shares; p < r.partitions; p += shares {
			s, _ := starts.Lookup(r.topic, int32(p))
			if s.Offset < ends[p] {
				c.starts[int32(p)], c.ends[int32(p)] = s.Offset, ends[p]
			}
		}
		if len(c.ends) == 0 {
			continue
		}
		any = true
		r.recorders = append(r.recorders, c.recorder)
		load.wg.Go(func() { c.read(ctx) })
	}
	if !any {
		return nil, r.emptyTopic()
	}
	return load, nil
}

// consumerClient is a reading client. Only its own goroutine uses it.
type consumerClient struct {
	run      *run
	load     *consumeLoad
	recorder *recorder
	starts   map[int32]int64
	ends     map[int32]int64
	left     int64
	corrupt  int64
	gaps     int64
	total    int64
}

func (c *consumerClient) read(ctx context.Context) {
	assign := map[int32]kgo.Offset{}
	rewind := map[int32]kgo.EpochOffset{}
	for p, s := range c.starts {
		assign[p] = kgo.NewOffset().At(s)
		rewind[p] = kgo.EpochOffset{Epoch: -1, Offset: s}
	}
	opts := fetchOptions()
	if c.run.o.FanOut { // as Kafka's consumers do by default; larger responses for so many clients would take gigabytes
		opts = append(opts, kgo.FetchMaxPartitionBytes(1<<20))
	}
	kc, err := c.run.meta.With(append(opts, kgo.WithHooks(c.run.contact), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{c.run.topic: assign}),
		kgo.KeepControlRecords())...) // the last offset of a partition may be that of a transaction's marker
	for rounds := 0; err == nil; rounds++ {
		if rounds > 0 {
			kc.SetOffsets(map[string]map[int32]kgo.EpochOffset{c.run.topic: rewind})
		}
		var more bool
		if more, err = c.round(ctx, kc); !more {
			break
		}
	}
	if kc != nil {
		metaclient.CloseWithin(kc.Close)
	}
	c.load.mu.Lock()
	defer c.load.mu.Unlock()
	if err != nil && !errors.Is(err, context.Canceled) && c.load.err == nil {
		c.load.err = err
	}
	c.load.checked = true
	c.load.result.Read += c.total
	c.load.result.Corrupt += c.corrupt
	c.load.result.Lost += c.gaps
}

// round reads all partitions once. It returns false when the time or the limit is reached. A retriable error of a partition ends the run
// only if it persists until then.
func (c *consumerClient) round(ctx context.Context, kc *kgo.Client) (more bool, err error) {
	next := map[int32]int64{}
	for p, s := range c.starts {
		next[p] = s
	}
	open := len(next)
	failing := map[int32]error{}
	for open > 0 {
		fetches := kc.PollFetches(ctx)
		now := c.run.clock.now()
		if ctx.Err() != nil || now >= c.run.window.end.Load() {
			for _, err := range failing {
				return false, err
			}
			return false, nil
		}
		for _, e := range fetches.Errors() {
			err := metaclient.Explain(fmt.Sprintf("read %s-%d", c.run.topic, e.Partition), e.Err)
			if metaclient.Code(e.Err) != cli.ExitUnreachable {
				return false, err
			}
			failing[e.Partition] = err
		}
		var bytes, n int64
		fetches.EachPartition(func(p kgo.FetchTopicPartition) {
			at, end := next[p.Partition], c.ends[p.Partition]
			if len(p.Records) > 0 {
				delete(failing, p.Partition)
			}
			for _, rec := range p.Records {
				if rec.Offset < at || at == end {
					continue
				}
				c.gaps += min(rec.Offset, end) - at // compaction may have removed the last records
				if at = min(rec.Offset+1, end); at == end {
					open--
				}
				if rec.Offset >= end || rec.Attrs.IsControl() {
					continue
				}
				if _, state := readHeader(rec.Value); state == payloadCorrupt {
					c.corrupt++
				}
				n++
				bytes += int64(len(rec.Value))
			}
			next[p.Partition] = at
		})
		c.total += n
		c.recorder.counted(n, bytes, now)
		if c.left > 0 {
			if c.left -= n; c.left <= 0 {
				return false, nil
			}
		}
	}
	c.load.mu.Lock()
	c.load.rounds++
	c.load.mu.Unlock()
	return true, nil
}

// counted adds n records for which no latency is measured.
func (r *recorder) counted(n, bytes, now int64) {
	s := r.cur.Swap(nil)
	defer r.cur.Store(s)
	if now < r.window.start.Load() {
		s.discard += n
		return
	}
	s.done += n
	s.bytes += bytes
}
