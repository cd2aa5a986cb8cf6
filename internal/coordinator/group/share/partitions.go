package share

import (
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/group/codec"
	"github.com/chronik-io/chronik/internal/coordinator/share/state"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/uuid"
)

// NoOffset is the start offset of a partition that begins where share.auto.offset.reset says.
const NoOffset = state.NoOffset

// topicState is what the group knows about the share partitions of one topic.
type topicState struct {
	name        string // when the topic was first used
	initialized int32  // the partitions below have state, unless deleting is set
	from, to    int32  // the partitions of the pending step; both 0 if there is none
	deleting    bool
}

func (t topicState) pending() bool { return t.deleting || t.from < t.to }

// partitions returns how many partitions may have state.
func (t topicState) partitions() int32 { return max(t.initialized, t.to) }

// assignable returns how many partitions may be assigned (E8).
func (t topicState) assignable() int32 {
	if t.pending() {
		return t.from
	}
	return t.initialized
}

// proceed records what subscriptions and topics require, and sends pending steps.
func (g *Group) proceed() {
	if g.stale && g.refresh() != nil {
		g.retryLater()
	}
	g.send()
}

// refresh begins to initialize subscribed partitions, forgets deleted topics (E15), and raises the epoch if the assignable partitions have
// changed (E1).
func (g *Group) refresh() error {
	if g.missed {
		epoch := max(g.epoch, g.targetEpoch)
		for _, m := range g.members {
			epoch = max(epoch, m.current.epoch)
		}
		if err := g.advance(epoch+1, g.hash); err != nil {
			return err
		}
		g.missed, g.urgent = false, true
	}
	next := g.copyTopics()
	maps.DeleteFunc(next, func(id uuid.UUID, _ topicState) bool { return !g.host.Exists(id) })
	var begun []uuid.UUID
	total := countPartitions(next)
	for _, t := range g.subscribed() {
		old, known := next[t.ID]
		added := int(t.Partitions - old.partitions())
		switch {
		case added <= 0 || old.deleting:
		case total+added > MaxPartitions || !known && len(next) >= MaxTopics:
			g.host.Skipped(t.Name)
		default:
			next[t.ID] = topicState{name: t.Name, initialized: old.initialized, from: old.assignable(), to: t.Partitions}
			begun, total = append(begun, t.ID), total+added
		}
	}
	if err := g.store(next, begun, 0); err != nil {
		return err
	}
	g.stale = false
	return nil
}

// store makes next the state of the topics, if that changes anything. The steps of the begun topics get the new group epoch, which is above
// fence (E10, E11).
func (g *Group) store(next map[uuid.UUID]topicState, begun []uuid.UUID, fence int32) error {
	var records []statelog.Record
	if !maps.Equal(next, g.topics) {
		records = append(records, g.record(keyTopics, "", encodeTopics(next)))
	}
	hash := g.hashOf(next)
	changed := hash != g.hash
	var err error
	if changed || len(begun) > 0 {
		err = g.advance(max(g.epoch, fence)+1, hash, records...)
	} else if len(records) > 0 {
		err = g.write(records...)
	}
	if err != nil {
		return err
	}
	g.urgent = g.urgent || changed
	maps.DeleteFunc(g.stepEpochs, func(id uuid.UUID, _ int32) bool { return !next[id].pending() })
	for _, id := range begun {
		g.stepEpochs[id] = g.epoch
	}
	if g.request != nil && !g.request.waits(g) {
		g.answer(nil)
	}
	return nil
}

// hashOf returns a hash of the assignable partitions of the subscribed topics, which is 0 if there are none.
func (g *Group) hashOf(topics map[uuid.UUID]topicState) int64 {
	var text []byte
	for _, t := range g.subscribed() {
		if n := topics[t.ID].assignable(); n > 0 {
			text = binary.BigEndian.AppendUint32(append(append(text, t.ID[:]...), t.Name...), uint32(n))
		}
	}
	if text == nil {
		return 0
	}
	h := fnv.New64a()
	h.Write(text)
	return int64(h.Sum64())
}

// send sends all pending steps, unless a task is in flight or has just failed.
func (g *Group) send() {
	if len(g.stepEpochs) == 0 || g.inFlight != nil || !g.retryAt.IsZero() {
		return
	}
	g.inFlight = &Task{group: g.id}
	for _, id := range codec.SortedTopics(g.stepEpochs) {
		s := step{topicState: g.topics[id], topic: id, epoch: g.stepEpochs[id]}
		if g.request != nil {
			s.resets = g.request.resets[id]
		}
		g.inFlight.steps = append(g.inFlight.steps, s)
	}
	g.host.Send(g.inFlight)
}

// Finish takes the results of the requests of a task.
func (g *Group) Finish(task *Task, results []state.Result) {
	if task != g.inFlight {
		return
	}
	g.inFlight = nil
	next, fence, failed := g.copyTopics(), int32(0), false
	var fenced []uuid.UUID
	for _, s := range task.steps {
		refusedAt, err := outcome(results[:s.to-s.from])
		results = results[s.to-s.from:]
		switch {
		case s.epoch != g.stepEpochs[s.topic]: // another step has replaced it (E10)
		case refusedAt > 0:
			fenced, fence = append(fenced, s.topic), max(fence, refusedAt)
		case err != nil:
			failed = true
			if g.request != nil && slices.Contains(g.request.topics, s.topic) {
				g.answer(err)
			}
		case s.deleting:
			delete(next, s.topic)
		default:
			next[s.topic] = topicState{name: s.name, initialized: s.to}
		}
	}
	if err := g.store(next, fenced, fence); err != nil {
		failed = true
		g.answer(err)
	}
	if failed {
		g.retryLater()
	} else {
		g.backoff = 0
	}
	g.TopicsChanged() // members may wait for a topic that was being deleted
}

func (g *Group) retryLater() {
	if g.retryAt.IsZero() {
		g.backoff = min(max(2*g.backoff, minBackoff), maxBackoff)
		g.retryAt = g.host.Now().Add(g.backoff)
	}
}

// sendNow ends the pause after a failure.
func (g *Group) sendNow() {
	g.retryAt = time.Time{}
	g.proceed()
}

// checkRoom fails if the node is full, or if the group would exceed a limit with the partitions of topics.
func (g *Group) checkRoom(topics []Topic) error {
	if g.host.Full() {
		return statelog.ErrStateFull
	}
	count, partitions := len(g.topics), countPartitions(g.topics)
	for _, t := range topics {
		old, known := g.topics[t.ID]
		if !known {
			count++
		}
		partitions += max(int(t.Partitions-old.partitions()), 0)
	}
	if count > MaxTopics || partitions > MaxPartitions {
		return fmt.Errorf("%w: the limits are %d and %d", ErrTooLarge, MaxTopics, MaxPartitions)
	}
	return nil
}

// subscribed returns the existing topics to which members subscribe, by name.
func (g *Group) subscribed() []Topic { return g.resolve(slices.Sorted(g.Subscriptions())) }

func (g *Group) resolve(names []string) []Topic {
	topics := make([]Topic, 0, len(names))
	for _, name := range names {
		if t, ok := g.host.Topic(name); ok {
			topics = append(topics, t)
		}
	}
	return topics
}

func (g *Group) copyTopics() map[uuid.UUID]topicState {
	next := make(map[uuid.UUID]topicState, len(g.topics))
	maps.Copy(next, g.topics)
	return next
}

func countPartitions(topics map[uuid.UUID]topicState) (n int) {
	for _, t := range topics {
		n += int(t.partitions())
	}
	return n
}
