package share

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/budget"
	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/uuid"
)

const (
	defaultMaxSessions   = 2000
	defaultMaxPartitions = 20_000
	// entriesPerPartition times MaxPartitions bounds the partitions of all sessions together.
	entriesPerPartition = 25

	sweepEvery = 2 * time.Second
	// idlePartition is how long an unused share partition stays loaded. On a node near its limit
	// it is sweepEvery.
	idlePartition = time.Minute
	// idleSession is how long an unused session outlasts its locks.
	idleSession = 2 * time.Minute
)

// Options configures Queues. Defaults of zero fields are in brackets.
type Options struct {
	Replicas *replica.Set
	Image    func() *metadata.Image
	Settings func(im *metadata.Image, group string) config.ShareGroup
	State    State
	Stored   Stored // nil on a node without a store
	// Confirmed reports whether no other node can lead what this node's metadata says it leads (R18).
	Confirmed func() bool
	Logger    *slog.Logger

	// SessionBudget counts the memory of the sessions. [no limit]
	SessionBudget *budget.Budget

	MaxSessions   int // group.share.max.share.sessions [2,000]
	MaxPartitions int // share partitions on this node [20,000]
}

// TopicPartition identifies a partition.
type TopicPartition struct {
	Topic     uuid.UUID
	Partition int32
}

type partitionKey struct {
	group string
	TopicPartition
}

// Queues serves the share consumers of the partitions that this node leads.
type Queues struct {
	o        Options
	started  time.Time // of the monotonic clock for locks
	counts   counters
	warnedMs atomic.Int64 // when warn last logged

	ctx   context.Context // of the calls to the share coordinator
	stop  context.CancelFunc
	calls sync.WaitGroup // goroutines that make them
	loads chan struct{}  // holds a token for each load in flight

	mu         sync.Mutex // guards the rest, and the fields of sessions that say so
	sessions   map[sessionKey]*session
	entries    int    // partitions of all sessions
	opened     uint64 // sessions so far
	partitions map[partitionKey]*sharePartition
	full       bool // the refusal of share partitions has been logged
}

// New returns Queues without sessions. Run must be running while they are used.
func New(o Options) *Queues {
	o.SessionBudget = budget.OrUnlimited(o.SessionBudget, budget.FetchSessions)
	o.MaxSessions = cmp.Or(o.MaxSessions, defaultMaxSessions)
	o.MaxPartitions = cmp.Or(o.MaxPartitions, defaultMaxPartitions)
	q := &Queues{o: o, started: time.Now(), loads: make(chan struct{}, maxLoads),
		sessions: map[sessionKey]*session{}, partitions: map[partitionKey]*sharePartition{}}
	q.ctx, q.stop = context.WithCancel(context.Background())
	return q
}

// Run evicts idle sessions and share partitions until ctx is done. Then it drops all of them.
func (q *Queues) Run(ctx context.Context) error {
	t := pause.NewTicker(sweepEvery)
	defer t.Stop()
	for {
		select {
		case <-t.C:
			q.sweepSessions()
			q.sweepPartitions()
		case <-ctx.Done():
			q.stop()
			for _, p := range q.allPartitions() {
				p.close(replica.ErrNotLeader)
			}
			q.calls.Wait()
			return nil
		}
	}
}

func (q *Queues) nowMs() int64 { return time.Since(q.started).Milliseconds() }

// warn logs a problem of a share partition, at most once a second for all of them.
func (q *Queues) warn(message string, p *sharePartition, err error) {
	if now, last := q.nowMs(), q.warnedMs.Load(); (last == 0 || now-last >= 1000) && q.warnedMs.CompareAndSwap(last, now) {
		q.o.Logger.Warn(message, "group", p.key.group, "topic", p.replica.Topic(), "partition", p.key.Partition, "error", err)
	}
}

// leader returns this node's replica of a partition, if it leads and the client may read it.
func (q *Queues) leader(im *metadata.Image, c *Caller, id TopicPartition) (*replica.Replica, error) {
	if err := c.Refuse(id.Topic); err != nil {
		return nil, err
	}
	t := im.ClientTopicByID(id.Topic)
	if t == nil {
		return nil, ErrUnknownTopic
	}
	if t.Partition(id.Partition) == nil {
		return nil, ErrUnknownPartition
	}
	r := q.o.Replicas.Get(id.Topic, id.Partition)
	if r == nil {
		return nil, replica.ErrNotLeader
	}
	return r, r.CheckLeader(-1)
}

// cached returns the share partition of the replica's current leader epoch, or nil.
func (q *Queues) cached(key partitionKey, r *replica.Replica) *sharePartition {
	q.mu.Lock()
	p := q.partitions[key]
	q.mu.Unlock()
	if p != nil && !p.belongsTo(r) {
		p.close(errReload)
		return nil
	}
	return p
}

// open returns a share partition, which may not be loaded yet.
func (q *Queues) open(key partitionKey, r *replica.Replica) (*sharePartition, error) {
	if p := q.cached(key, r); p != nil {
		return p, nil
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if p := q.partitions[key]; p != nil {
		return p, nil
	}
	if q.ctx.Err() != nil {
		return nil, replica.ErrNotLeader
	}
	if len(q.partitions) >= q.o.MaxPartitions {
		if !q.full {
			q.full = true
			q.o.Logger.Warn("too many share partitions: refusing new ones", "share_partitions", len(q.partitions))
		}
		return nil, fmt.Errorf("%w: the limit is %d", ErrPartitionLimit, q.o.MaxPartitions)
	}
	p := newPartition(q, key, r)
	q.partitions[key] = p
	return p, nil
}

func (q *Queues) forget(p *sharePartition) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.partitions[p.key] == p {
		delete(q.partitions, p.key)
	}
	q.full = q.full && q.nearlyFull(len(q.partitions))
}

func (q *Queues) nearlyFull(partitions int) bool { return partitions >= q.o.MaxPartitions*9/10 }

func (q *Queues) allPartitions() []*sharePartition {
	q.mu.Lock()
	defer q.mu.Unlock()
	return slices.Collect(maps.Values(q.partitions))
}

func (q *Queues) sweepPartitions() {
	all, im, idle := q.allPartitions(), q.o.Image(), idlePartition
	if q.nearlyFull(len(all)) {
		idle = sweepEvery
	}
	for _, p := range all {
		switch {
		case !p.belongsTo(q.o.Replicas.Get(p.key.Topic, p.key.Partition)):
			p.close(errReload)
		case im.ClientTopicByID(p.key.Topic) == nil: // in the trash, from which it may return in this epoch (Q1)
			p.closeIf(errReload, func() bool { return p.machine == nil || !p.unstored() })
		default:
			p.evictIfIdle(idle)
		}
	}
}

// confirm waits until this node is known to lead a share partition (R18), or until the deadline.
func (q *Queues) confirm(ctx context.Context, p *sharePartition, deadline time.Time) error {
	for !p.replica.StillLeads(p.epoch) || !q.o.Confirmed() {
		if p.deposed() || !time.Now().Before(deadline) || pause.For(ctx, confirmPoll) != nil {
			return replica.ErrNotLeader
		}
	}
	return nil
}
