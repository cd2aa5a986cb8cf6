package txn

import (
	"context"
	"errors"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Markers asks the leaders on one node to end a producer's transaction.
type Markers struct {
	Producer   Producer
	Marker     recordbatch.Marker
	Partitions []MarkerPartition
}

// MarkerPartition is a partition in which a transaction ends.
type MarkerPartition struct {
	Topic       uuid.UUID
	Partition   int32
	LeaderEpoch int32
}

const (
	markerRetryMin = 20 * time.Millisecond
	markerRetryMax = time.Second
	// markerTimeout bounds one request for markers.
	markerTimeout = 10 * time.Second
)

// resume finishes the transactions whose outcome was decided before this shard was created.
func (s *shard) resume() {
	s.mu.Lock()
	decided := map[string]*status{}
	for id, t := range s.txns {
		if t.status.decided() {
			decided[id] = t.status
		}
	}
	s.mu.Unlock()
	for id, st := range decided {
		s.finish(id, st)
	}
}

// finish sends markers until every partition has committed one (T2), then records that the transaction is complete. Each transaction has its
// own goroutine, so that an unavailable partition delays no other transaction (T3).
func (s *shard) finish(id string, st *status) {
	s.c.spawn(func() {
		left := st.partitions
		for delay := time.Duration(0); len(left) > 0; delay = min(max(2*delay, markerRetryMin), markerRetryMax) {
			if wait(s.ctx, delay) != nil {
				return
			}
			left = s.sendMarkers(st, left)
		}
		for delay := time.Duration(0); ; delay = min(max(2*delay, markerRetryMin), markerRetryMax) {
			if wait(s.ctx, delay) != nil {
				return
			}
			_, err := s.change(id, false, func(_ *transaction, now *status) (*status, error) {
				if now != st {
					return now, nil
				}
				return now.complete(nowMs()), nil
			})
			if err == nil || errors.Is(err, statelog.ErrNotCoordinator) {
				return
			}
		}
	})
}

// sendMarkers sends the markers of a transaction to the current leaders, and returns the partitions without a committed marker.
func (s *shard) sendMarkers(st *status, partitions []Partition) (left []Partition) {
	im := s.c.o.Image()
	byNode := map[int32]*Markers{}
	names := map[int32][]Partition{}
	missing := map[Partition]bool{}
	for _, p := range partitions {
		for _, t := range topicsOf(im, p.Topic, st.startedMs) {
			state := t.Partition(p.Partition)
			if state == nil {
				continue
			}
			if state.Leader == metadata.NoLeader {
				missing[p] = true
				continue
			}
			m := byNode[state.Leader]
			if m == nil {
				m = &Markers{Producer: Producer{st.producer, st.epoch}, Marker: recordbatch.Marker{Commit: st.state == PrepareCommit, CoordinatorEpoch: s.epoch, Started: st.startedMs}}
				byNode[state.Leader] = m
			}
			m.Partitions = append(m.Partitions, MarkerPartition{Topic: t.ID, Partition: p.Partition, LeaderEpoch: state.LeaderEpoch})
			names[state.Leader] = append(names[state.Leader], p)
		}
	}
	type outcome struct {
		node int32
		errs []error
		err  error
	}
	outcomes := make(chan outcome, len(byNode))
	ctx, cancel := context.WithTimeout(s.ctx, markerTimeout)
	defer cancel()
	for node, m := range byNode {
		go func() {
			errs, err := s.c.o.SendMarkers(ctx, node, m)
			outcomes <- outcome{node, errs, err}
		}()
	}
	for range byNode {
		o := <-outcomes
		for i, p := range names[o.node] {
			if o.err != nil || i >= len(o.errs) || o.errs[i] != nil {
				missing[p] = true
			}
		}
	}
	for p := range missing {
		left = append(left, p)
	}
	return left
}

// clockSkew is how much the clocks of the controller and of this node may differ.
const clockSkew = time.Minute

// topicsOf returns the topics that may hold records of a transaction, given a topic name: the current one, those in the trash that had
// the name, and those that were restored since the transaction began, perhaps under another name. A marker in a topic that the transaction did
// not touch is harmless, and a topic that comes back from the trash must not have an open transaction (T2). A deleted topic needs no marker.
func topicsOf(im *metadata.Image, name string, startedMs int64) (topics []*metadata.Topic) {
	if t := im.Topic(name); t != nil {
		topics = append(topics, t)
	}
	since := startedMs - clockSkew.Milliseconds()
	if im.TrashUsedMs() < since {
		return topics
	}
	for t := range im.Trash() {
		if t.FormerName == name {
			topics = append(topics, t)
		}
	}
	for t := range im.ClientTopics() {
		if t.RestoredMs >= since && t.RestoredMs > 0 && t.Name != name {
			topics = append(topics, t)
		}
	}
	return topics
}
