package controller

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/budget"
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
	// Budgets are those of this node. If it is nil, only the limits of the other nodes apply.
	Budgets *budget.Set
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
	// UsageOf is Usage, but needs to list only the replicas of the given partitions. If it is nil, Usage is called.
	UsageOf func(ctx context.Context, broker int32, partitions []PartitionID) (Usage, error)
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

// Controller executes administrative operations through the metadata log: those on topics, settings, users, brokers and nodes itself, the
// others through its exported fields.
type Controller struct {
	Mirrors   *Mirrors
	Store     *Store
	Restores  *Restores
	Rollbacks *Rollbacks
	Applies   *Applies
	Healing   *Healing
	Capacity  *Capacity

	*proposer
	settings *settingRules
	topics   *topicRules

	nodeID int32
	closed bool
	logger *slog.Logger

	quorum   Quorum
	inspect  func(ctx context.Context, node int32, address string) (Applicant, error)
	stepDown func(ctx context.Context)

	askLeader func(ctx context.Context, leader int32, moves []metadata.HandOver) ([]error, error)
	moved     chan struct{} // capacity 1: some reassignment may end

	usage  func(ctx context.Context, broker int32) (Usage, error)
	leads  atomic.Bool // this node is the controller, as far as it knows
	copies copies

	usageOf func(ctx context.Context, broker int32, partitions []PartitionID) (Usage, error)
	kept    atomic.Pointer[keptPlans] // nil if the next step has to plan

	conditions conditions

	liveness func() Liveness
	yields   yields
}

// New returns a controller. Run does its background work.
func New(o Options) *Controller {
	if o.StepDown == nil {
		o.StepDown = func(context.Context) {}
	}
	if o.HandOver == nil {
		o.HandOver = func(context.Context, int32, []metadata.HandOver) ([]error, error) { return nil, errNoWay }
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.NewID == nil {
		o.NewID = uuid.New
	}
	limits := Limits{PartitionsPerTopic: cmp.Or(o.Limits.PartitionsPerTopic, 10_000), Partitions: cmp.Or(o.Limits.Partitions, 100_000),
		Trash: cmp.Or(o.Limits.Trash, chronikapi.MaxTrashPartitions), Tombstones: cmp.Or(o.Limits.Tombstones, 100_000)}
	p := &proposer{log: o.Log, now: o.Now, clock: o.Clock, capacity: newCapacity(o.NodeID, o.Budgets)}
	c := &Controller{proposer: p, nodeID: o.NodeID, closed: o.Closed, logger: o.Logger, askLeader: o.HandOver, quorum: o.Quorum, inspect: o.Inspect,
		stepDown: o.StepDown, moved: make(chan struct{}, 1), usage: o.Usage, usageOf: o.UsageOf, liveness: o.Liveness}
	c.Capacity = p.capacity
	c.conditions.brokers = map[int32]*brokerFaults{}
	c.settings = &settingRules{nodeID: o.NodeID, static: maps.Clone(o.Static)}
	c.topics = &topicRules{settings: c.settings, limits: limits, nowMs: p.nowMs, newID: o.NewID, fitness: c.fitness, capacity: p.capacity}
	c.Mirrors = &Mirrors{proposer: p, settings: c.settings, topics: c.topics, newID: o.NewID}
	c.Store = &Store{p}
	c.Healing = newHealing(p, c.settings, o.Logger, c.readDisks)
	c.Restores = &Restores{proposer: p, settings: c.settings, topics: c.topics, readDisks: c.readDisks, alterUser: c.alterUser,
		createACLs: c.CreateACLs, alterConfigs: c.IncrementalAlterConfigs}
	c.Rollbacks = &Rollbacks{proposer: p, settings: c.settings, topics: c.topics, history: o.History, readDisks: c.readDisks}
	c.Applies = &Applies{rb: c.Rollbacks, warn: c.warnOfSettings}
	return c
}

// NodeID returns the id of the node that the controller runs on.
func (c *Controller) NodeID() int32 { return c.nodeID }
