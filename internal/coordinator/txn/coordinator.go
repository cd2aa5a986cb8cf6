package txn

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/chronik-io/chronik/internal/budget"
	"github.com/chronik-io/chronik/internal/clock"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// Config holds the coordinator's settings. Zero means the default.
type Config struct {
	MaxTimeout   time.Duration // transaction.max.timeout.ms, 15 min
	IDExpiration time.Duration // transactional.id.expiration.ms, 7 days
	// Budget limits the memory of the transactional ids on this node, and of their open transactions.
	// If it is nil, nothing is refused.
	Budget *budget.Budget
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
	// Clock guards stamps and expiry. If it is nil, the machine's clock is trusted.
	Clock *clock.Clock
}

// Coordinator coordinates the transactional ids whose partition of __transaction_state this node leads.
type Coordinator struct {
	o      Options
	host   *statelog.Host[*machine]
	memory memory
}

// New returns a coordinator that serves nothing until SetPartitions and Elected are called. The caller must call Run.
func New(o Options) *Coordinator {
	set(&o.MaxTimeout, 15*time.Minute)
	set(&o.IDExpiration, 7*24*time.Hour)
	set(&o.UpkeepEvery, time.Second)
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	messages := statelog.MessagesAbout("transaction state", "ids")
	messages.Loaded, messages.CannotLoad = "transactions loaded", "cannot load transactions"
	messages.Reloading = "reloading transactions: the outcome of a write is unknown"
	c := &Coordinator{o: o}
	c.memory.budget = budget.OrUnlimited(o.Budget, budget.TransactionalIDs)
	c.host = statelog.NewHost(statelog.Options[*machine]{Log: o.Log, Logger: o.Logger, Clock: o.Clock, Messages: messages,
		New: func(_ int32, j *statelog.Journal) *machine {
			return &machine{j: j, memory: &c.memory, txns: map[string]*transaction{}, active: map[string]*transaction{}}
		},
		Started: func(t *statelog.Term[*machine]) {
			t.With(func(m *machine) { m.resume((&shard{c, t}).finish) })
		}})
	return c
}

func set(v *time.Duration, def time.Duration) {
	if *v <= 0 {
		*v = def
	}
}

// Run loads and cleans the partitions, and ends expired transactions, until ctx ends.
func (c *Coordinator) Run(ctx context.Context) error {
	c.host.Go(func() { c.runUpkeep(ctx) })
	return c.host.Run(ctx)
}

// SetPartitions sets the number of partitions of __transaction_state.
func (c *Coordinator) SetPartitions(n int32) { c.host.SetPartitions(n) }

// PartitionOf returns the partition of __transaction_state that holds a transactional id, or -1 if the topic does not exist yet.
func (c *Coordinator) PartitionOf(id string) int32 { return c.host.PartitionOf(id) }

// Elected starts to load a partition that this node leads in a leader epoch. It does not block.
func (c *Coordinator) Elected(partition, leaderEpoch int32) { c.host.Elected(partition, leaderEpoch) }

// Resigned ends the coordination of a partition that this node no longer leads. It does not block.
func (c *Coordinator) Resigned(partition int32) { c.host.Resigned(partition) }

// Mended reports that damage of a partition's log was repaired or discarded. It does not block.
func (c *Coordinator) Mended(partition int32) { c.host.Mended(partition) }

// shardOf returns the loaded shard of a transactional id. While it is loading, it waits briefly.
func (c *Coordinator) shardOf(ctx context.Context, id string) (*shard, error) {
	t, err := c.host.Await(ctx, c.PartitionOf(id))
	switch {
	case err == nil:
		return &shard{c, t}, nil
	case errors.Is(err, statelog.ErrNotCoordinator):
		return nil, err
	}
	return nil, statelog.ErrLoading
}

// Await returns nil when a partition is loaded on this node, else statelog.ErrNotCoordinator or statelog.ErrLoading.
func (c *Coordinator) Await(ctx context.Context, id string) error {
	_, err := c.shardOf(ctx, id)
	return err
}
