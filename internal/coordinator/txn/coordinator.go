package txn

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// Config holds the coordinator's settings. Zero means the default.
type Config struct {
	MaxTimeout   time.Duration // transaction.max.timeout.ms, 15 min
	IDExpiration time.Duration // transactional.id.expiration.ms, 7 days
	// MaxIDs bounds the transactional ids on this node, 1,000,000.
	MaxIDs int
	// UpkeepEvery is the interval of the checks for expired transactions and ids, 1 s.
	UpkeepEvery time.Duration
	Logger      *slog.Logger
}

// Options configure a Coordinator.
type Options struct {
	Config
	// Log gives access to the partitions of __transaction_state.
	Log statelog.Log
	// Image returns this node's metadata.
	Image func() *metadata.Image
	// SendMarkers makes the leaders on a node end a transaction in some partitions, and returns an outcome for each: nil if the marker is
	// committed.
	SendMarkers func(ctx context.Context, node int32, m *Markers) ([]error, error)
	// NewProducerID returns a producer id that was never used.
	NewProducerID func(ctx context.Context) (int64, error)
}

// Coordinator coordinates the transactional ids whose partition of __transaction_state this node leads.
type Coordinator struct {
	o          Options
	partitions atomic.Int32 // of __transaction_state; 0 if unknown
	ids        atomic.Int64 // transactional ids on this node

	ctx     context.Context // canceled when Run ends
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu      sync.Mutex // guards the rest
	shards  map[int32]*shard
	stopped bool
}

const (
	loadRetryMin = 200 * time.Millisecond
	loadRetryMax = 30 * time.Second
	loadWait     = time.Second // how long a request waits for a partition that is loading
)

// New returns a coordinator that serves nothing until SetPartitions and Elected are called. The caller must call Run.
func New(o Options) *Coordinator {
	set(&o.MaxTimeout, 15*time.Minute)
	set(&o.IDExpiration, 7*24*time.Hour)
	set(&o.UpkeepEvery, time.Second)
	set(&o.MaxIDs, 1_000_000)
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	c := &Coordinator{o: o, shards: map[int32]*shard{}}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	return c
}

func set[T int | time.Duration](v *T, def T) {
	if *v <= 0 {
		*v = def
	}
}

// Run ends expired transactions and cleans the partitions until ctx ends.
func (c *Coordinator) Run(ctx context.Context) error {
	t := time.NewTicker(c.o.UpkeepEvery)
	defer t.Stop()
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-t.C:
			for _, s := range c.all() {
				s.upkeep(ctx)
			}
		}
	}
	c.mu.Lock()
	c.stopped = true
	c.mu.Unlock()
	c.cancel()
	c.running.Wait()
	return nil
}

// spawn runs work on a goroutine that Run waits for. It must end soon after c.ctx.
func (c *Coordinator) spawn(work func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.stopped {
		c.running.Go(work)
	}
}

func (c *Coordinator) all() []*shard {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := make([]*shard, 0, len(c.shards))
	for _, s := range c.shards {
		all = append(all, s)
	}
	return all
}

// SetPartitions sets the number of partitions of __transaction_state.
func (c *Coordinator) SetPartitions(n int32) { c.partitions.Store(n) }

// PartitionOf returns the partition of __transaction_state that holds a transactional id, or -1 if the topic does not exist yet.
func (c *Coordinator) PartitionOf(id string) int32 {
	return statelog.PartitionOf(id, c.partitions.Load())
}

// Elected starts to load a partition that this node leads in a leader epoch. It does not block.
func (c *Coordinator) Elected(partition, leaderEpoch int32) {
	c.mu.Lock()
	old := c.shards[partition]
	c.mu.Unlock()
	if old == nil || old.epoch < leaderEpoch {
		c.begin(old, partition, leaderEpoch, 0)
	}
}

// Resigned ends the coordination of a partition that this node no longer leads. It does not block.
func (c *Coordinator) Resigned(partition int32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := c.shards[partition]; s != nil {
		s.end()
		delete(c.shards, partition)
	}
}

// begin replaces a shard with one that loads the partition after a delay.
func (c *Coordinator) begin(old *shard, partition, leaderEpoch int32, delay time.Duration) {
	s := &shard{c: c, partition: partition, epoch: leaderEpoch, ready: make(chan struct{}), txns: map[string]*transaction{}}
	s.ctx, s.cancel = context.WithCancel(c.ctx)
	c.mu.Lock()
	if c.shards[partition] != old || c.stopped {
		c.mu.Unlock()
		s.cancel()
		return
	}
	c.shards[partition] = s
	c.mu.Unlock()
	if old != nil {
		old.end()
	}
	c.spawn(func() {
		err := wait(s.ctx, delay)
		if err == nil {
			err = s.load()
		}
		switch {
		case err == nil:
			close(s.ready)
			s.resume()
		case s.ctx.Err() == nil:
			level := slog.LevelError
			if errors.Is(err, statelog.ErrNotCoordinator) { // the next metadata image names the leader
				level = slog.LevelInfo
			}
			c.o.Logger.Log(s.ctx, level, "cannot load transactions", "partition", partition, "leader_epoch", leaderEpoch, "error", err)
			c.begin(s, partition, leaderEpoch, min(max(2*delay, loadRetryMin), loadRetryMax))
		}
	})
}

func wait(ctx context.Context, d time.Duration) error {
	if d <= 0 {
		return ctx.Err()
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// shardOf returns the loaded shard of a transactional id. While it is loading, it waits briefly.
func (c *Coordinator) shardOf(ctx context.Context, id string) (*shard, error) {
	ctx, cancel := context.WithTimeout(ctx, loadWait)
	defer cancel()
	partition := c.PartitionOf(id)
	for {
		c.mu.Lock()
		s := c.shards[partition]
		c.mu.Unlock()
		if s == nil {
			return nil, statelog.ErrNotCoordinator
		}
		select {
		case <-s.ready:
			return s, nil
		case <-s.ctx.Done(): // another one may follow
			if c.ctx.Err() != nil {
				return nil, statelog.ErrNotCoordinator
			}
			if err := wait(ctx, time.Millisecond); err != nil {
				return nil, statelog.ErrLoading
			}
		case <-ctx.Done():
			return nil, statelog.ErrLoading
		}
	}
}

// Await returns nil when a partition is loaded on this node, else statelog.ErrNotCoordinator or statelog.ErrLoading.
func (c *Coordinator) Await(ctx context.Context, id string) error {
	_, err := c.shardOf(ctx, id)
	return err
}
