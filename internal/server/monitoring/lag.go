package monitoring

import (
	"context"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/broker"
	"github.com/chronik-io/chronik/internal/coordinator/group"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

const (
	// offsetsWithin is how long a measurement waits for the leaders of partitions.
	offsetsWithin = time.Second
	// lagWithin is how long after its start scrapes wait for a measurement, which a hung disk can block.
	lagWithin = 2 * time.Second
	// A measurement of at least manyGroups is reused for a second for each groupsPerSecond, up to
	// longestReuse. Frequent scrapes then cost no more for a flood of abandoned groups.
	manyGroups      = 50_000
	groupsPerSecond = 10_000
	longestReuse    = time.Minute
)

// Groups are the groups that this node coordinates; see group.Coordinator.
type Groups interface {
	HasGroups() bool
	Positions(*metadata.Image, func(*group.Position)) (complete bool)
	SharePositions(context.Context, *metadata.Image) (positions []group.SharePosition, complete bool)
	Census() []group.Census
}

// Leaders know the offsets of partitions; see broker.Broker.
type Leaders interface {
	Offsets(context.Context, *metadata.Image) (map[uuid.UUID][]broker.Offsets, error)
}

// lag is how many records a group has yet to read. It is valid only if the offsets of no partition are unknown.
type lag struct {
	records int64
	unknown int
}

func (l *lag) add(more lag) { l.records, l.unknown = l.records+more.records, l.unknown+more.unknown }

type topicLag struct {
	topic string
	lag
}

type groupLag struct {
	name     string
	members  int
	commitMs int64
	topics   []topicLag
}

// lags are the result of a measurement.
type lags struct {
	groups   []groupLag
	census   []group.Census
	complete bool // no group of this node is missing
}

// measureLags computes the lag of the groups on this node. As in chronikctl, a partition without a committed offset counts from its start. The
// work is proportional to the partitions plus the committed offsets, not to their product with the groups.
func measureLags(im *metadata.Image, groups Groups, leaders Leaders) (l lags) {
	var offsets map[uuid.UUID][]broker.Offsets
	if groups.HasGroups() {
		ctx, cancel := context.WithTimeout(context.Background(), offsetsWithin)
		defer cancel()
		var err error
		if offsets, err = leaders.Offsets(ctx, im); err != nil {
			return lags{} // other nodes may coordinate these groups by now
		}
	}
	unread := make(map[uuid.UUID]lag, len(offsets))
	for id, partitions := range offsets {
		unread[id] = lagFromStart(partitions)
	}
	l.complete = groups.Positions(im, func(p *group.Position) {
		if p.Kind == group.KindShare {
			return
		}
		g := groupLag{name: p.Group, members: p.Members, commitMs: p.CommitMs, topics: make([]topicLag, len(p.Topics))}
		for i, t := range p.Topics {
			g.topics[i] = topicLag{t.Topic.Name, lag{unknown: len(t.Topic.Partitions)}}
			if partitions, ok := offsets[t.Topic.ID]; ok {
				g.topics[i].lag = unread[t.Topic.ID]
				g.topics[i].records -= consumed(partitions, t.Offsets)
			}
		}
		l.groups = append(l.groups, g)
	})
	l.addShareGroups(im, groups, offsets)
	l.census = groups.Census()
	return l
}

// lagFromStart returns the lag in a topic of a group that has read nothing.
func lagFromStart(partitions []broker.Offsets) (l lag) {
	for _, p := range partitions {
		if p.Known {
			l.records += p.End - p.Start
		} else {
			l.unknown++
		}
	}
	return l
}

// consumed returns how many of the records in partitions are before the committed offsets.
func consumed(partitions []broker.Offsets, committed []group.Committed) (records int64) {
	for _, c := range committed {
		if p := partitions[c.Partition]; p.Known {
			records += min(max(c.Offset, p.Start), p.End) - p.Start
		}
	}
	return records
}

// lagMeter runs one measurement at a time, which concurrent scrapes share.
type lagMeter struct {
	mu      sync.Mutex // guards the fields below
	running *measurement
	reused  *measurement // a finished one of many groups
}

type measurement struct {
	until time.Time
	done  chan struct{} // closed when lags is set, which is read-only from then on
	lags  lags
}

// start starts a measurement, or returns the one that is running.
func (m *lagMeter) start(measure func() lags) *measurement {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.reused != nil {
		return m.reused
	}
	if m.running == nil {
		run := &measurement{until: time.Now().Add(lagWithin), done: make(chan struct{})}
		m.running = run
		go func() {
			run.lags = measure()
			m.mu.Lock()
			m.running = nil
			m.keep(run)
			close(run.done)
			m.mu.Unlock()
		}()
	}
	return m.running
}

// keep lets later scrapes reuse a costly measurement for a while. mu is held.
func (m *lagMeter) keep(run *measurement) {
	groups := len(run.lags.groups)
	if groups < manyGroups || !run.lags.complete {
		return
	}
	m.reused = run
	time.AfterFunc(min(time.Duration(groups/groupsPerSecond)*time.Second, longestReuse), func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.reused = nil
	})
}

// wait returns the result, or an incomplete one without groups if it is late.
func (m *measurement) wait() lags {
	select {
	case <-m.done: // also after the deadline, if the measurement is reused
		return m.lags
	default:
	}
	select {
	case <-m.done:
		return m.lags
	case <-time.After(time.Until(m.until)):
		return lags{}
	}
}
