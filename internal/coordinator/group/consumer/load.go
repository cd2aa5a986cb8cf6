package consumer

import (
	"fmt"
	"maps"
	"slices"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
)

// Replay applies a record of this group; a nil value is a tombstone. The records may begin anywhere in the group's history if its live
// records follow. Replay copies what it keeps and does not call the host. An invalid record gives statelog.ErrCorruptRecord.
func (g *Group) Replay(keyBytes, valueBytes []byte) error {
	k, err := decodeKey(keyBytes)
	if err != nil {
		return fmt.Errorf("decode key of consumer group %q: %w", g.id, err)
	}
	if k.kind == obsoleteKey {
		return nil
	}
	var v value
	if valueBytes != nil {
		if v, err = decodeValue(k.kind, valueBytes); err != nil {
			return fmt.Errorf("decode record of consumer group %q: %w", g.id, err)
		}
		*v.size() = len(keyBytes) + len(valueBytes)
	}
	g.apply(k, v)
	g.forget(k)
	return nil
}

// MissedRecords reports, before Loaded, that the log had gaps. Two members may then own a partition, or none, so all must join again.
func (g *Group) MissedRecords() { g.missed, g.incomplete = true, true }

// Loaded ends the replay and starts the sessions (C18). It appends nothing.
func (g *Group) Loaded() {
	g.urgent = g.outdated()
	for _, m := range g.members {
		if !m.complete() {
			g.incomplete = true
			continue
		}
		g.extendSession(m)
		if m.current.state == unrevoked {
			g.awaitMember(m)
		}
	}
	for regex := range g.matches {
		g.incomplete = g.incomplete || g.regexes[regex] == 0
	}
	if g.incomplete {
		g.wakeAt(g.host.Now())
	}
}

// LiveRecords appends the whole state to into, the group epoch first. Tombstones for these keys, in reverse order, delete the group.
func (g *Group) LiveRecords(into []statelog.Record) []statelog.Record {
	if g.epoch != nil {
		into = append(into, g.record(key{kind: groupEpochKey}, g.epoch))
	}
	for _, regex := range slices.Sorted(maps.Keys(g.matches)) {
		into = append(into, g.record(key{matchesKey, regex}, g.matches[regex]))
	}
	for _, m := range g.sorted() {
		if m.metadata != nil {
			into = append(into, g.record(key{metadataKey, m.id}, m.metadata))
		}
		if m.target != nil {
			into = append(into, g.record(key{targetKey, m.id}, m.target))
		}
		if m.current != nil {
			into = append(into, g.record(key{currentKey, m.id}, m.current))
		}
	}
	if g.assignment != nil {
		into = append(into, g.record(key{kind: assignmentEpochKey}, g.assignment))
	}
	return into
}

// Size returns the number of live records, their bytes in a batch, and an estimate of the group's bytes in memory.
func (g *Group) Size() (records, bytes, memory int64) {
	const perGroup, perMember, perPartition = 1024, 640, 64
	return g.records, g.bytes, perGroup + g.bytes + perMember*int64(len(g.members)) + perPartition*int64(len(g.owners))
}
