package group

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/budget"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
)

// TopicName is the internal topic that holds all group state.
const TopicName = "__consumer_offsets"

// Coordinator serves the groups whose partition of __consumer_offsets this node leads. All methods may be called concurrently.
type Coordinator struct {
	cfg         Config
	host        *statelog.Host[*machine]
	usage       usage
	connections connections
	topics      topicView
	resolver    resolver

	mu          sync.Mutex             // protects changed
	changed     []statelog.TopicChange // topics whose offsets are to be moved or deleted
	changedWake chan struct{}
}

// term is a period in which one machine serves a partition.
type term = statelog.Term[*machine]

// expireBatch is the number of tombstones that are appended before other requests are served.
const expireBatch = 10_000

// New returns a coordinator that serves no group until SetPartitions and Elected are called. The caller must call Run.
func New(cfg Config, log statelog.Log) *Coordinator {
	c := &Coordinator{cfg: cfg.withDefaults(), changedWake: make(chan struct{}, 1), resolver: newResolver()}
	c.usage.memory = budget.OrUnlimited(cfg.Budget, budget.Groups)
	c.topics.image = c.cfg.Image
	c.host = statelog.NewHost(statelog.Options[*machine]{Log: log, New: c.newMachine, Stopped: ErrStopped, LoadWait: c.cfg.LoadWait,
		MaxBatchBytes: c.cfg.MaxBatchBytes, CleanBytes: c.cfg.CleanBytes, CleanRecords: c.cfg.CleanRecords, Logger: c.cfg.Logger, Clock: c.cfg.Clock,
		Messages: statelog.MessagesAbout("group partition", "groups")})
	return c
}

func (c *Coordinator) newMachine(partition int32, j *statelog.Journal) *machine {
	m := newMachine(&c.cfg, c.cfg.Logger.With("partition", partition), &c.usage, j, newMemberID)
	m.topics = &c.topics
	m.detach = func(work func(*term)) {
		c.host.Go(func() {
			t, err := c.host.Await(context.Background(), partition)
			for errors.Is(err, statelog.ErrLoading) { // Loaded may not have returned yet
				t, err = c.host.Await(context.Background(), partition)
			}
			var current *machine
			if err == nil && t.With(func(now *machine) { current = now }) && current == m {
				work(t)
			}
		})
	}
	return m
}

// Run fires the timers and loads, expires and cleans partitions until ctx ends. Waiting requests then fail with ErrStopped.
func (c *Coordinator) Run(ctx context.Context) error {
	c.host.Go(func() { c.runUpkeep(ctx) })
	return c.host.Run(ctx)
}

// SetPartitions sets the number of partitions of __consumer_offsets. It never changes once the topic exists.
func (c *Coordinator) SetPartitions(n int32) { c.host.SetPartitions(n) }

// PartitionOf returns the partition of __consumer_offsets that holds the group, or -1 before SetPartitions is called.
func (c *Coordinator) PartitionOf(group string) int32 { return c.host.PartitionOf(group) }

// Elected starts to load the partition, which this node now leads at leaderEpoch. It does not block. It does nothing if the node already
// leads the partition at this epoch or a higher one.
func (c *Coordinator) Elected(partition, leaderEpoch int32) { c.host.Elected(partition, leaderEpoch) }

// Resigned drops the groups of a partition that this node no longer leads. Waiting requests fail with statelog.ErrNotCoordinator. It does not
// block.
func (c *Coordinator) Resigned(partition int32) { c.host.Resigned(partition) }

// Mended reports that damage of a partition's log was repaired or discarded. It does not block.
func (c *Coordinator) Mended(partition int32) { c.host.Mended(partition) }

// Await returns nil when the partition is loaded on this node. Otherwise it returns statelog.ErrNotCoordinator, statelog.ErrLoading (not loaded within
// Config.LoadWait) or ctx's error.
func (c *Coordinator) Await(ctx context.Context, partition int32) error {
	_, err := c.host.Await(ctx, partition)
	return err
}

// eachMachine runs fn on every loaded machine, under its lock. It returns statelog.ErrLoading if others
// are still loading, or if a term has ended during fn, which may then have missed groups.
func (c *Coordinator) eachMachine(fn func(*machine)) error {
	terms, err := c.host.Terms()
	for _, t := range terms {
		if !t.With(fn) {
			continue
		}
		if current, _ := c.host.Current(t.Partition()); current != t {
			err = statelog.ErrLoading
		}
	}
	return err
}

func wake(ch chan struct{}) {
	select {
	case ch <- struct{}{}:
	default: // a wakeup is already pending
	}
}

// runUpkeep deletes expired offsets, and follows the changes of topics.
func (c *Coordinator) runUpkeep(ctx context.Context) {
	ticker := time.NewTicker(c.cfg.RetentionCheck)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			c.expire(ctx)
		case <-c.changedWake:
			c.followTopics(ctx)
		}
	}
}

func (c *Coordinator) expire(ctx context.Context) {
	terms, _ := c.host.Terms() // the others have their turn at the next check
	for _, t := range terms {
		for more := true; more && ctx.Err() == nil; {
			more = false // the term may be over
			t.With(func(m *machine) { more = m.expire(expireBatch) })
		}
	}
}
