package fetcher

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/remote/mirror/copier"
	"github.com/chronik-io/chronik/internal/remote/mirror/source"
)

const (
	// The source's metadata is read at least every refreshEvery, which finds a leader that answers although it was replaced. Requests for
	// it are leastRefresh apart, and up to mostRefresh while they keep being needed.
	refreshEvery = 10 * time.Second
	leastRefresh = 20 * time.Millisecond
	mostRefresh  = time.Second
	// warnAfter is how long copying may fail before that is logged, and warnEvery how often it is.
	warnAfter = 5 * time.Second
	warnEvery = 5 * time.Minute
)

// mirror finds the source's leaders for the partitions of one mirror, and runs a broker for each of them.
type mirror struct {
	f       *Fetcher
	spec    source.Spec
	stop    context.CancelFunc
	refresh signal
	parts   atomic.Pointer[[]*part]
	brokers map[int32]*broker // owned by run

	mu                   sync.Mutex // guards the rest
	failingSince, failed time.Time  // the first and the last of a series of failures
	warned               time.Time
}

func startMirror(ctx context.Context, f *Fetcher, of *metadata.Mirror) *mirror {
	m := &mirror{f: f, spec: source.SpecOf(of), refresh: newSignal(), brokers: map[int32]*broker{}}
	m.parts.Store(new([]*part))
	ctx, m.stop = context.WithCancel(ctx)
	f.running.Go(func() { m.run(ctx) })
	return m
}

// assign sets the partitions to copy.
func (m *mirror) assign(parts []*part) {
	if old := m.parts.Swap(&parts); !slices.Equal(*old, parts) {
		m.refresh.send()
	}
}

func (m *mirror) run(ctx context.Context) {
	var retry backoff
	var client *source.Client
	for ctx.Err() == nil {
		if current := m.f.o.Sources.Client(m.spec); current != client { // the pool has closed the old one
			m.runBrokers(ctx, client, nil)
			client = current
		}
		began := time.Now()
		if !m.locate(ctx, client) {
			m.refresh.send()
		}
		_ = pause.For(ctx, retry.next(leastRefresh, mostRefresh))
		m.refresh.wait(ctx, refreshEvery)
		if time.Since(began) > 3*mostRefresh {
			retry = 0
		}
	}
}

// locate reads the source's metadata, and hands each partition to the broker that leads it. It returns false if one has none.
func (m *mirror) locate(ctx context.Context, client *source.Client) (complete bool) {
	parts := *m.parts.Load()
	var names []string
	for _, p := range parts {
		p.with(func(*copier.Copier) { names = append(names, p.ref.Topic) })
	}
	if len(names) == 0 {
		return len(parts) == 0
	}
	cluster, err := client.Topics(ctx, names)
	if ctx.Err() != nil {
		return false
	}
	if err != nil {
		m.unavailable(parts, withLogin(client, err))
		return false
	}
	complete = true
	now, led := time.Now(), map[int32][]*part{}
	for _, p := range parts {
		p.with(func(c *copier.Copier) {
			leader, err := describe(c, cluster, p.ref, now)
			if err != nil {
				complete = false
				p.settle(err, now)
				m.failing(err)
				return
			}
			p.leader, led[leader] = leader, append(led[leader], p)
		})
	}
	m.runBrokers(ctx, client, led)
	return complete
}

// withLogin adds to an error that this node's login file cannot be used, because the client then continues with an older login.
func withLogin(client *source.Client, err error) error {
	if problem := client.Login().Problem; problem != nil && problem.Error() != err.Error() {
		return fmt.Errorf("%w; %v", err, problem)
	}
	return err
}

// unavailable handles a failure to read the metadata. The partitions that have a working leader continue.
func (m *mirror) unavailable(parts []*part, err error) {
	m.failing(err)
	now := time.Now()
	for _, p := range parts {
		p.with(func(c *copier.Copier) {
			if source.KindOf(err) == source.Differs && m.spec.ClusterID != "" {
				p.settle(c.Described(copier.Source{}, now.UnixMilli()), now) // any id but the pinned one
			} else if c.Next(now.UnixMilli()).Kind == copier.Describe {
				c.Failed()
				p.settle(err, now)
			}
		})
	}
}

// describe tells a copier what the metadata says about its partition, and returns the leader.
func describe(c *copier.Copier, cluster source.Cluster, ref source.Ref, now time.Time) (leader int32, err error) {
	located, err := cluster.Locate(ref)
	t, answered := cluster.Topic(ref.Topic)
	s := copier.Source{ClusterID: cluster.ID, TopicID: t.ID, LeaderEpoch: located.LeaderEpoch}
	switch kind := source.KindOf(err); {
	case kind == source.Missing && answered:
		s.Missing = true
	case err != nil && kind != source.Recreated:
		c.Failed()
		return 0, err
	}
	if failed := c.Described(s, now.UnixMilli()); failed != nil {
		return 0, failed
	}
	return located.Leader, err
}

// runBrokers starts and stops the loops of the source's brokers, and hands them their partitions.
func (m *mirror) runBrokers(ctx context.Context, client *source.Client, led map[int32][]*part) {
	for id, b := range m.brokers {
		if led[id] == nil {
			b.stop()
			delete(m.brokers, id)
		}
	}
	for id, parts := range led {
		if m.brokers[id] == nil {
			m.brokers[id] = startBroker(ctx, m, client, id)
		}
		m.brokers[id].assign(parts)
	}
}

// failing logs an error if copying has been failing for a while. Elections on either side therefore log nothing.
func (m *mirror) failing(err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	if now.Sub(m.failed) > 2*refreshEvery {
		m.failingSince = now
	}
	if m.failed = now; now.Sub(m.failingSince) >= warnAfter && now.Sub(m.warned) >= warnEvery {
		m.warned = now
		m.f.o.Logger.Warn("cannot copy partitions of a mirror; retrying", "mirror", m.spec.Name, "error", err)
	}
}
