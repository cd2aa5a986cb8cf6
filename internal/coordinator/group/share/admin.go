package share

import (
	"slices"

	"github.com/chronik-io/chronik/internal/coordinator/group/assign"
	"github.com/chronik-io/chronik/internal/coordinator/group/codec"
	"github.com/chronik-io/chronik/internal/uuid"
)

// request is a reset or deletion of offsets that waits for the steps of its topics.
type request struct {
	topics []uuid.UUID
	resets map[uuid.UUID]map[int32]int64
	done   func(error)
}

func (r *request) waits(g *Group) bool {
	return slices.ContainsFunc(r.topics, func(id uuid.UUID) bool { return g.topics[id].pending() })
}

// answer ends the request, if there is one. Steps that are still pending lose their resets (E12).
func (g *Group) answer(err error) {
	if r := g.request; r != nil {
		g.request = nil
		r.done(err)
	}
}

// Close answers a waiting request with err. The group must not be used afterwards.
func (g *Group) Close(err error) { g.answer(err) }

// Reset holds new start offsets, by partition, for some partitions of a topic.
type Reset struct {
	Topic   Topic
	Offsets map[int32]int64
}

// checkIdle refuses to change offsets that members or another request use (E14).
func (g *Group) checkIdle() error {
	switch {
	case len(g.members) > 0:
		return ErrNotEmpty
	case g.request != nil:
		return ErrBusy
	}
	return nil
}

// ResetOffsets replaces the state of partitions, and initializes the other partitions of their topics, which must be distinct. Unless it
// fails, it calls done once, during this or a later call of the group. done must not call the group. If done gets an error, any of the
// partitions may have been reset, or may be until the topic is assigned again.
func (g *Group) ResetOffsets(resets []Reset, done func(error)) error {
	if err := g.checkIdle(); err != nil {
		return err
	}
	r, next := &request{resets: map[uuid.UUID]map[int32]int64{}, done: done}, g.copyTopics()
	var topics []Topic
	for _, reset := range resets {
		t, state := reset.Topic, next[reset.Topic.ID]
		if state.deleting {
			return ErrBusy
		}
		next[t.ID] = topicState{name: t.Name, initialized: state.initialized, to: max(t.Partitions, state.partitions())}
		topics, r.topics, r.resets[t.ID] = append(topics, t), append(r.topics, t.ID), reset.Offsets
	}
	if err := g.checkRoom(topics); err != nil {
		return err
	}
	return g.begin(r, next)
}

// DeleteOffsets deletes the state of topics, and ignores those that have none. It calls done as ResetOffsets does. A deletion that has begun
// is completed even if done gets an error.
func (g *Group) DeleteOffsets(topics []uuid.UUID, done func(error)) error {
	if err := g.checkIdle(); err != nil {
		return err
	}
	r, next := &request{done: done}, g.copyTopics()
	for _, id := range topics {
		if state, ok := next[id]; ok {
			next[id] = topicState{name: state.name, to: state.partitions(), deleting: true}
			r.topics = append(r.topics, id)
		}
	}
	return g.begin(r, next)
}

func (g *Group) begin(r *request, next map[uuid.UUID]topicState) error {
	if len(r.topics) == 0 {
		r.done(nil)
		return nil
	}
	if err := g.store(next, r.topics, 0); err != nil {
		return err
	}
	g.request = r
	g.sendNow()
	return nil
}

// Tracked returns all topics that may have state, including those in the trash.
func (g *Group) Tracked() []uuid.UUID { return codec.SortedTopics(g.topics) }

// CheckDelete returns nil if the records of the group may be deleted (E14).
func (g *Group) CheckDelete() error {
	if err := g.checkIdle(); err != nil {
		return err
	}
	if len(g.topics) > 0 {
		return ErrBusy
	}
	return nil
}

// Initialized returns how many partitions of each topic have state.
func (g *Group) Initialized() map[uuid.UUID]int32 {
	counts := make(map[uuid.UUID]int32, len(g.topics))
	for id, t := range g.topics {
		if t.initialized > 0 {
			counts[id] = t.initialized
		}
	}
	return counts
}

// State returns Kafka's name for the state of the group.
func (g *Group) State() string {
	if len(g.members) == 0 {
		return "Empty"
	}
	return "Stable"
}

// Assignor is the name of the assignor of all share groups.
const Assignor = assign.SimpleName

// Description describes a group. Its slices and maps are read-only.
type Description struct {
	State           string
	Epoch           int32
	AssignmentEpoch int32
	Members         []MemberDescription
}

// MemberDescription describes a member.
type MemberDescription struct {
	ID, Rack, ClientID, ClientHost string
	Epoch                          int32
	Topics                         []string
	Assignment                     assign.Assignment
}

// Describe describes the group, with its members by id.
func (g *Group) Describe() Description {
	d := Description{State: g.State(), Epoch: g.epoch, AssignmentEpoch: g.targetEpoch}
	for _, id := range g.memberIDs() {
		m := g.members[id]
		d.Members = append(d.Members, MemberDescription{ID: id, Rack: m.rack, ClientID: m.clientID, ClientHost: m.clientHost,
			Epoch: m.current.epoch, Topics: m.topics, Assignment: m.current.assignment})
	}
	return d
}
