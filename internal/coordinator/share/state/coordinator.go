package state

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/budget"
	"github.com/chronik-io/chronik/internal/clock"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/uuid"
)

const (
	// sweepEvery is the interval of Machine.Sweep.
	sweepEvery = time.Minute
	// maxBatchBytes makes the tombstones of a sweep fit into the smallest segments.
	maxBatchBytes = 512 << 10
)

// Options configure a Coordinator.
type Options struct {
	// Log gives access to the partitions of TopicName.
	Log statelog.Log
	// Image returns this node's metadata.
	Image func() *metadata.Image
	// UpdatesPerSnapshot and Budget are those of Environment.
	UpdatesPerSnapshot int
	Budget             *budget.Budget
	Logger             *slog.Logger // may be nil
	// Clock guards stamps and expiry. If it is nil, the machine's clock is trusted.
	Clock *clock.Clock
}

// Coordinator serves the share partitions whose partition of TopicName this node leads. Requests reach it through a Client.
type Coordinator struct {
	host *statelog.Host[*Machine]
	log  *slog.Logger
	// gates has a channel with one slot for each partition of TopicName; see apply.
	gates sync.Map
}

// New returns a coordinator that serves nothing until SetPartitions and Elected are called. The caller must call Run.
func New(o Options) *Coordinator {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	env := &Environment{UpdatesPerSnapshot: o.UpdatesPerSnapshot, Budget: o.Budget,
		TopicExists: func(id uuid.UUID) bool { return o.Image().TopicByID(id) != nil }}
	env.LeaderEpoch = func(k Key) int32 {
		if t := o.Image().TopicByID(k.Topic); t != nil && t.Partition(k.Partition) != nil {
			return t.Partition(k.Partition).LeaderEpoch
		}
		return NoEpoch
	}
	return &Coordinator{log: o.Logger, host: statelog.NewHost(statelog.Options[*Machine]{Log: o.Log, Logger: o.Logger, Clock: o.Clock, MaxBatchBytes: maxBatchBytes,
		New:      func(_ int32, j *statelog.Journal) *Machine { return NewMachine(env, j) },
		Messages: statelog.MessagesAbout("share state", "share_partitions")})}
}

// Run loads, sweeps and cleans the partitions until ctx ends.
func (c *Coordinator) Run(ctx context.Context) error {
	c.host.Go(func() {
		for pause.For(ctx, sweepEvery) == nil {
			c.sweep()
		}
	})
	return c.host.Run(ctx)
}

func (c *Coordinator) sweep() {
	terms, _ := c.host.Terms() // the others are swept next time
	for _, t := range terms {
		t.With(func(m *Machine) {
			if err := m.Sweep(); err != nil && !statelog.Retriable(err) {
				c.log.Warn("cannot remove deleted share state", "partition", t.Partition(), "error", err)
			}
		})
	}
}

// SetPartitions sets the number of partitions of TopicName.
func (c *Coordinator) SetPartitions(n int32) { c.host.SetPartitions(n) }

// Elected starts to load a partition that this node leads in a leader epoch. It does not block.
func (c *Coordinator) Elected(partition, leaderEpoch int32) { c.host.Elected(partition, leaderEpoch) }

// Resigned ends the coordination of a partition that this node no longer leads. It does not block.
func (c *Coordinator) Resigned(partition int32) { c.host.Resigned(partition) }

// Mended reports that damage of a partition's log was repaired or discarded. It does not block.
func (c *Coordinator) Mended(partition int32) { c.host.Mended(partition) }

// answers collects the results of one call. Machines may deliver them after the call has returned.
type answers struct {
	mu       sync.Mutex
	results  []Result // nil once they are taken
	missing  int
	complete chan struct{}
}

func newAnswers(n int) *answers {
	a := &answers{results: make([]Result, n), missing: n, complete: make(chan struct{})}
	for i := range a.results {
		a.results[i].Err = statelog.ErrNotAvailable
	}
	return a
}

func (a *answers) set(i int, r Result) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.results == nil {
		return
	}
	a.results[i] = r
	if a.missing--; a.missing == 0 {
		close(a.complete)
	}
}

// take waits until all results are there or ctx ends. The missing ones are statelog.ErrNotAvailable.
func (a *answers) take(ctx context.Context) (results []Result) {
	select {
	case <-a.complete:
	case <-ctx.Done():
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	results, a.results = a.results, nil
	return results
}

func (c *Coordinator) gate(partition int32) chan struct{} {
	gate, ok := c.gates.Load(partition)
	if !ok {
		gate, _ = c.gates.LoadOrStore(partition, make(chan struct{}, 1))
	}
	return gate.(chan struct{})
}

// apply runs fn on a term's machine, unless ctx ends first. Requests queue at a gate, and not at the
// machine's lock: thousands may wait, and the results of earlier appends need that lock too.
func (c *Coordinator) apply(ctx context.Context, t *statelog.Term[*Machine], fn func(*Machine)) error {
	gate := c.gate(t.Partition())
	select {
	case gate <- struct{}{}:
		defer func() { <-gate }()
	case <-ctx.Done():
		return statelog.ErrNotAvailable
	}
	if !t.With(fn) {
		return statelog.ErrNotCoordinator
	}
	return nil
}

// do applies requests, of which there is at least one, and then waits for their results for at most
// wait. The time in the queue does not count: otherwise every request in a long queue would be
// applied, given up and repeated. It does not wait for a partition that is loading.
func (c *Coordinator) do(ctx context.Context, wait time.Duration, requests []Request) []Result {
	a := newAnswers(len(requests))
	unconfirmed := map[*statelog.Term[*Machine]][]int{}
	for i := range requests {
		r, appended := &requests[i], false
		t, err := c.host.Current(c.host.PartitionOf(r.Key.String()))
		if err == nil {
			err = c.apply(ctx, t, func(m *Machine) { appended = m.Do(r, func(result Result) { a.set(i, result) }) })
		}
		switch {
		case err != nil:
			a.set(i, Result{Err: err})
		case !appended:
			unconfirmed[t] = append(unconfirmed[t], i)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	results := a.take(ctx)
	for t, indexes := range unconfirmed {
		if err := t.Confirm(ctx); err != nil { // D1
			for _, i := range indexes {
				results[i] = Result{Err: statelog.Unavailable(err)}
			}
		}
	}
	return results
}
