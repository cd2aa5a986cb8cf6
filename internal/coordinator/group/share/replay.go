package share

import (
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/coordinator/group/assign"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
)

// The group and each member have up to three records. Those that the others depend on come first.
const recordsPerOwner = 3

var (
	groupKinds  = [recordsPerOwner]int16{keyEpoch, keyTargetEpoch, keyTopics}
	memberKinds = [recordsPerOwner]int16{keyMember, keyTarget, keyCurrent}
)

// KeyTypes returns the types of the keys that Replay accepts.
func KeyTypes() []int16 { return slices.Concat(groupKinds[:], memberKinds[:]) }

// Replay applies a record of this group; a nil value is a tombstone. Records may come in any order. It keeps neither argument.
func (g *Group) Replay(key, value []byte) error {
	kind, memberID, err := decodeKey(key)
	if err == nil {
		if place := slices.Index(memberKinds[:], kind); place >= 0 {
			err = g.replayMember(kind, place, memberID, statelog.Record{Key: key, Value: value})
		} else if err = g.replayGroup(kind, value); err == nil {
			g.resize(&g.sizes[slices.Index(groupKinds[:], kind)], statelog.Record{Key: key, Value: value})
		}
	}
	if err != nil {
		return fmt.Errorf("record of type %d of share group %q: %w", kind, g.id, err)
	}
	return nil
}

func (g *Group) replayGroup(kind int16, value []byte) (err error) {
	switch kind {
	case keyEpoch:
		g.epoch, g.hash, err = decodeEpoch(value)
	case keyTargetEpoch:
		g.targetEpoch, g.targetMs, err = decodeTargetEpoch(value)
	default:
		g.topics, err = decodeTopics(value)
	}
	return err
}

func (g *Group) replayMember(kind int16, place int, id string, r statelog.Record) (err error) {
	m := g.members[id]
	if m == nil {
		m = &member{}
	}
	switch kind {
	case keyMember:
		g.countSubscribers(m.topics, -1)
		m.memberValue, err = decodeMember(r.Value)
		g.countSubscribers(m.topics, 1)
	case keyTarget:
		m.target, err = decodeTarget(r.Value)
	default:
		if m.current, err = decodeCurrent(r.Value); len(m.target) > 0 && assign.Equal(m.current.assignment, m.target) {
			m.current.assignment = m.target // saves memory
		}
	}
	if err != nil {
		return err
	}
	if g.resize(&m.sizes[place], r); m.sizes == [recordsPerOwner]int32{} {
		delete(g.members, id)
	} else {
		g.members[id] = m
	}
	return nil
}

func (g *Group) countSubscribers(topics []string, more int) {
	for _, name := range topics {
		if g.subscribers[name] += more; g.subscribers[name] == 0 {
			delete(g.subscribers, name)
		}
	}
}

// resize accounts for a record that replaces one of the given size.
func (g *Group) resize(size *int32, r statelog.Record) {
	if *size > 0 {
		g.live.Add(-1, -int64(*size))
	}
	if *size = 0; r.Value != nil {
		*size = int32(r.Size())
		g.live.Add(1, int64(*size))
	}
}

// Live appends the records that give a new group the state of this one. The group epoch comes first.
func (g *Group) Live(into []statelog.Record) []statelog.Record {
	add := func(kinds [recordsPerOwner]int16, sizes [recordsPerOwner]int32, memberID string, values ...[]byte) {
		for i, kind := range kinds {
			if sizes[i] > 0 {
				into = append(into, g.record(kind, memberID, values[i]))
			}
		}
	}
	add(groupKinds, g.sizes, "", encodeEpoch(g.epoch, g.hash), encodeTargetEpoch(g.targetEpoch, g.targetMs), encodeTopics(g.topics))
	for _, id := range g.memberIDs() {
		m := g.members[id]
		add(memberKinds, m.sizes, id, m.encode(), encodeTarget(m.target), m.current.encode())
	}
	return into
}
