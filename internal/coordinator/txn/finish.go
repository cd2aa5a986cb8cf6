package txn

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/pause"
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

// place is a partition, whatever its topic is called now.
type place struct {
	topic     uuid.UUID
	partition int32
}

// target is a partition that needs a marker.
type target struct {
	place
	state *metadata.Partition
	named bool // clients see the topic under a name in the transaction; otherwise it was deleted, and perhaps restored under another name
}

// finish sends markers until every partition has committed one (T2) or may get it later (T21), then records that the transaction is complete.
// Each transaction has its own goroutine, so that an unavailable partition delays no other transaction (T3).
func (s *shard) finish(id string, st *status) {
	s.c.host.Go(func() {
		ended := map[place]bool{}
		var left []target
		var deleted time.Time // since when all of left are known to be deleted
		for delay := time.Duration(0); ; delay = min(max(2*delay, markerRetryMin), markerRetryMax) {
			if pause.For(s.Context(), delay) != nil {
				return
			}
			left = s.sendMarkers(st, ended)
			if len(left) == 0 {
				break
			}
			if !s.mayOwe(st, left) {
				deleted = time.Time{}
				continue
			}
			if deleted.IsZero() {
				deleted = time.Now()
			}
			if st.v2 || time.Since(deleted) >= staleLeader {
				break
			}
		}
		for delay := time.Duration(0); ; delay = min(max(2*delay, markerRetryMin), markerRetryMax) {
			if pause.For(s.Context(), delay) != nil {
				return
			}
			_, err := s.change(id, false, func(_ *transaction, now *status) (*status, error) {
				if now != st {
					return now, nil
				}
				return now.completeOwing(left, s.c.nowMs()), nil
			})
			if err == nil || errors.Is(err, statelog.ErrNotCoordinator) {
				return
			}
		}
	})
}

// sendMarkers sends the markers of a transaction to the partitions that are not in ended yet. It adds those that commit it, and returns the others.
func (s *shard) sendMarkers(st *status, ended map[place]bool) (left []target) {
	for _, o := range st.owed { // they have no records of this transaction, and its marker would end the earlier one (T22)
		ended[o.place] = true
	}
	targets := slices.DeleteFunc(targetsOf(s.c.o.Image(), st), func(t target) bool { return ended[t.place] })
	left = s.send(st.ending(), targets)
	for _, t := range targets {
		ended[t.place] = true
	}
	for _, t := range left {
		delete(ended, t.place)
	}
	return left
}

// targetsOf returns the partitions that may hold records of a transaction, each once.
func targetsOf(im *metadata.Image, st *status) (targets []target) {
	index := map[place]int{}
	var topics []*metadata.Topic
	for i, p := range st.partitions {
		if i == 0 || p.Topic != st.partitions[i-1].Topic {
			topics = topicsOf(im, p.Topic, st.startedMs)
		}
		for _, t := range topics {
			x := target{place: place{t.ID, p.Partition}, state: t.Partition(p.Partition), named: t.Name == p.Topic}
			if k, again := index[x.place]; again {
				targets[k].named = targets[k].named || x.named
			} else if x.state != nil {
				index[x.place] = len(targets)
				targets = append(targets, x)
			}
		}
	}
	return targets
}

// send sends markers to the current leaders, and returns the partitions without a committed marker.
func (s *shard) send(e ending, targets []target) (left []target) {
	byNode := map[int32]*Markers{}
	sent := map[int32][]target{}
	for _, t := range targets {
		if t.state == nil || t.state.Leader == metadata.NoLeader {
			left = append(left, t)
			continue
		}
		m := byNode[t.state.Leader]
		if m == nil {
			m = e.markers(s.Epoch())
			byNode[t.state.Leader] = m
		}
		m.Partitions = append(m.Partitions, MarkerPartition{Topic: t.topic, Partition: t.partition, LeaderEpoch: t.state.LeaderEpoch})
		sent[t.state.Leader] = append(sent[t.state.Leader], t)
	}
	type outcome struct {
		node int32
		errs []error
		err  error
	}
	outcomes := make(chan outcome, len(byNode))
	ctx, cancel := context.WithTimeout(s.Context(), markerTimeout)
	defer cancel()
	for node, m := range byNode {
		go func() {
			errs, err := s.c.o.SendMarkers(ctx, node, m)
			outcomes <- outcome{node, errs, err}
		}()
	}
	for range byNode {
		o := <-outcomes
		for i, t := range sent[o.node] {
			if o.err != nil || i >= len(o.errs) || o.errs[i] != nil {
				left = append(left, t)
			}
		}
	}
	return left
}

// restoredBeside reports whether a restore of topics is filling t. It then has no records of a running transaction, and would refuse its marker
// until the restore ends (S17).
func restoredBeside(im *metadata.Image, t *metadata.Topic) bool {
	return t.Restoring() && im.WholeRestore() == nil
}

// clockSkew is how much the clocks of the controller and of this node may differ.
const clockSkew = time.Minute

// topicsOf returns the topics that may hold records of a transaction, given a topic name: the current one, those that were put in the trash
// under the name since the transaction began, and those that were restored since then and may have had it (F12). A marker in a topic that the
// transaction did not touch is harmless, and a topic that comes back from the trash must not keep an open transaction (T2). A topic that was
// deleted permanently needs no marker. One from a backup has had no other name, and all topics of a cluster come from there at once.
func topicsOf(im *metadata.Image, name string, startedMs int64) (topics []*metadata.Topic) {
	if t := im.Topic(name); t != nil && !restoredBeside(im, t) {
		topics = append(topics, t)
	}
	since := startedMs - clockSkew.Milliseconds()
	if im.TrashUsedMs() < since {
		return topics
	}
	for t := range im.Topics() {
		deleted := t.InTrash() && t.FormerName == name && t.TrashedMs >= since
		restored := t.RestoredMs > 0 && t.RestoredMs >= since && !im.RestoredFromBackup(t) && t.MayHaveHad(name, since)
		if t.Name != name && (deleted || restored) {
			topics = append(topics, t)
		}
	}
	return topics
}
