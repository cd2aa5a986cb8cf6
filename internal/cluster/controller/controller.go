package controller

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/clock"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Log is the metadata log as this package uses it; *metalog.Log is one.
type Log interface {
	Propose(ctx context.Context, p metalog.Proposal) (offset int64, err error)
	Image() *metadata.Image
}

// Limits bound the size of the cluster's metadata. Defaults are in parentheses.
type Limits struct {
	// PartitionsPerTopic (10,000) and Partitions (100,000, all topics together) bound the number of
	// partitions.
	PartitionsPerTopic, Partitions int
	// Trash (10,000) bounds the partitions of deleted topics that can be restored. They do not count towards
	// Partitions.
	Trash int
	// Tombstones (100,000) bounds the remembered ids of deleted topics. Deletions beyond it are refused.
	Tombstones int
}

// Options configure a Controller.
type Options struct {
	Log    Log
	NodeID int32
	// Static are the Kafka broker settings that this node was started with, by their Kafka names; see
	// Config.StaticKafka.
	Static map[string]string
	// Closed makes a new cluster start with authorization enabled, so that clients can do nothing until a super user exists.
	Closed bool
	Limits Limits
	Logger *slog.Logger
	// HandOver asks a leader to hand partitions over. It returns an outcome for each, or an error if all
	// outcomes are unknown. If it is nil, leaders cannot be asked and keep their partitions.
	HandOver func(ctx context.Context, leader int32, moves []metadata.HandOver) ([]error, error)
	// Quorum changes the voters of Log. If it is nil, they never change, and no node is removed.
	Quorum Quorum
	// Inspect queries the identity of the process at a node's wal address. If it is nil, no node can join.
	Inspect func(ctx context.Context, node int32, address string) (Applicant, error)
	// StepDown makes another voter the controller; nil if there is no other node.
	StepDown func(ctx context.Context)
	// Usage returns the disk usage of a broker. If it is nil, all sizes are unknown, and operations move nothing.
	Usage func(ctx context.Context, broker int32) (Usage, error)
	// Liveness returns what the brokers' heartbeats show. If it is nil, no leader may yield (H6).
	Liveness func() Liveness
	// History provides past states of Log. If it is nil, nothing can be rolled back.
	History History
	// Now and NewID return the time and new topic ids; nil for the defaults.
	Now   func() time.Time
	NewID func() uuid.UUID
	// Clock guards stamps and expiry. If it is nil, Now is trusted.
	Clock *clock.Clock
}

// Controller executes administrative operations through the metadata log.
type Controller struct {
	log     Log
	history History
	nodeID  int32
	static  map[string]string
	closed  bool
	limits  Limits
	logger  *slog.Logger
	now     func() time.Time
	clock   *clock.Clock
	newID   func() uuid.UUID

	quorum   Quorum
	inspect  func(ctx context.Context, node int32, address string) (Applicant, error)
	stepDown func(ctx context.Context)

	askLeader func(ctx context.Context, leader int32, moves []metadata.HandOver) ([]error, error)
	moved     chan struct{} // capacity 1: some reassignment may end

	usage  func(ctx context.Context, broker int32) (Usage, error)
	leads  atomic.Bool // this node is the controller, as far as it knows
	copies copies

	conditions conditions

	liveness func() Liveness
	yields   yields
}

// New returns a controller. Run does its background work.
func New(o Options) *Controller {
	c := &Controller{log: o.Log, history: o.History, nodeID: o.NodeID, static: maps.Clone(o.Static), closed: o.Closed, limits: o.Limits, logger: o.Logger, now: o.Now, clock: o.Clock, newID: o.NewID,
		askLeader: o.HandOver, quorum: o.Quorum, inspect: o.Inspect, stepDown: o.StepDown, moved: make(chan struct{}, 1), usage: o.Usage, liveness: o.Liveness}
	c.conditions.brokers = map[int32]*brokerFaults{}
	if c.stepDown == nil {
		c.stepDown = func(context.Context) {}
	}
	if c.askLeader == nil {
		c.askLeader = func(context.Context, int32, []metadata.HandOver) ([]error, error) { return nil, errNoWay }
	}
	if c.limits.PartitionsPerTopic == 0 {
		c.limits.PartitionsPerTopic = 10_000
	}
	if c.limits.Partitions == 0 {
		c.limits.Partitions = 100_000
	}
	if c.limits.Trash == 0 {
		c.limits.Trash = chronikapi.MaxTrashPartitions
	}
	if c.limits.Tombstones == 0 {
		c.limits.Tombstones = 100_000
	}
	if c.logger == nil {
		c.logger = slog.New(slog.DiscardHandler)
	}
	if c.now == nil {
		c.now = time.Now
	}
	if c.newID == nil {
		c.newID = uuid.New
	}
	return c
}

// NodeID returns the id of the node that the controller runs on.
func (c *Controller) NodeID() int32 { return c.nodeID }

// Image returns this node's committed image.
func (c *Controller) Image() *metadata.Image { return c.log.Image() }

// propose runs one operation. build may be called more than once, and must start from scratch each time.
func (c *Controller) propose(ctx context.Context, what string, build func(d *draft) error) error {
	_, err := c.proposeAt(ctx, what, build)
	return err
}

// proposeAt is propose, and returns the offset of the last event.
func (c *Controller) proposeAt(ctx context.Context, what string, build func(d *draft) error) (int64, error) {
	last, err := c.log.Propose(ctx, func(working *metadata.Image) ([]metadata.Event, error) {
		d := &draft{base: working, next: working.Offset() + 1}
		if err := build(d); err != nil {
			return nil, err
		}
		if err := checkBesideRestore(working, d); err != nil {
			return nil, err
		}
		return d.events, d.err
	})
	if err != nil {
		return 0, fmt.Errorf("%s: %w", what, err)
	}
	return last, nil
}

// draft collects the events of one proposal and provides the image that results from them.
type draft struct {
	base    *metadata.Image
	applied int   // how many of events are applied to base
	next    int64 // the expected offset of the next event; the log determines the actual one
	events  []metadata.Event
	err     error // the first refusal of an event by the image, which is a bug in this package

	restores bool // the events are a restore's own
}

// image returns the working image with all events of the draft applied. It applies them only on demand: the
// log applies them again, and most proposals have only one item.
func (d *draft) image() *metadata.Image {
	if d.applied == len(d.events) || d.err != nil {
		return d.base
	}
	b := metadata.NewBatch(d.base)
	for ; d.applied < len(d.events); d.applied++ {
		if d.err = b.Apply(d.next, d.events[d.applied]); d.err != nil {
			return d.base
		}
		d.next++
	}
	d.base, _ = b.Done()
	return d.base
}

// add appends the events of one item.
func (d *draft) add(events ...metadata.Event) error {
	d.events = append(d.events, events...)
	return d.err
}

func (c *Controller) nowMs() int64 { return c.clock.StampMs(c.now()) }

// expiryMs returns the time by which trash, tombstones and backups expire, or 0 while expiry waits (F13, F14).
func (c *Controller) expiryMs() int64 { return c.clock.ExpiryMs(c.now()) }
