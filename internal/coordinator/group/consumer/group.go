package consumer

import (
	"maps"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
)

// Group is one consumer group.
type Group struct {
	id   string
	host Host

	// The values of the records. Only apply changes them.
	epoch      *groupEpoch
	assignment *assignmentEpoch
	members    map[string]*member
	matches    map[string]*matches // by regular expression

	// Indexes, which apply maintains.
	size          int // members with metadata
	classics      int
	instances     map[string]*member
	owners        map[partition]*member
	subscriptions map[string]*subscription
	regexes       map[string]int // members by regular expression
	votes         map[string]int // members by assignor
	protocols     map[string]int // classic members by protocol
	settled       map[int32]int  // stable members by epoch
	records       int64
	bytes         int64

	// State that is not stored.
	changes       []change  // of the current step
	missed        bool      // see MissedRecords
	incomplete    bool      // the log ended within a step (C19)
	urgent        bool      // the target may be partly written, so the assignment interval does not apply (C19)
	computeAfter  time.Time // spaces attempts to store a target while the log refuses them
	topicsVersion int       // rises when names may stand for other topics
	checked       int       // the topicsVersion that was last compared with the target's
	due           time.Time // no timeout ends earlier; zero if there is none
}

// member is the records of one member id. Outside a step and after the repair of C19, it has metadata and a current assignment.
type member struct {
	id       string
	metadata *metadata
	target   *target
	current  *current

	subscription *subscription
	connection   uint64    // the newest (C11)
	answered     uint64    // the connection of the last heartbeat (C10)
	informed     bool      // it has reported its current assignment (C10)
	sessionEnd   time.Time // C7
	rebalanceEnd time.Time // C8; zero if the group does not wait for the member
}

func (m *member) complete() bool { return m != nil && m.metadata != nil && m.current != nil }
func (m *member) classic() bool  { return m.metadata.classic != nil }

// New returns a group without members and records.
func New(id string, host Host) *Group {
	return &Group{id: id, host: host, members: map[string]*member{}, matches: map[string]*matches{}, instances: map[string]*member{},
		owners: map[partition]*member{}, subscriptions: map[string]*subscription{}, regexes: map[string]int{}, votes: map[string]int{},
		protocols: map[string]int{}, settled: map[int32]int{}, topicsVersion: 1}
}

// sorted returns the members in the order of their ids.
func (g *Group) sorted() []*member {
	all := make([]*member, 0, len(g.members))
	for _, id := range slices.Sorted(maps.Keys(g.members)) {
		all = append(all, g.members[id])
	}
	return all
}

// apply sets the value of a key, or deletes it if v is nil, and returns the former value (C17).
func (g *Group) apply(k key, v value) (old value) {
	switch k.kind {
	case groupEpochKey:
		old = swap(&g.epoch, v)
	case assignmentEpochKey:
		old = swap(&g.assignment, v)
	case matchesKey:
		old = g.applyMatches(k.name, v)
	default:
		old = g.applyToMember(k, v)
	}
	g.account(old, -1)
	g.account(v, 1)
	return old
}

// swap stores v, which is nil or a *T, and returns what was there.
func swap[T any, P interface {
	*T
	value
}](slot *P, v value) (old value) {
	if *slot != nil {
		old = *slot
	}
	*slot, _ = v.(P)
	return old
}

func (g *Group) account(v value, sign int64) {
	if v != nil {
		g.records += sign
		g.bytes += sign * int64(*v.size()+statelog.RecordOverhead)
	}
}

func (g *Group) applyMatches(regex string, v value) (old value) {
	slot := g.matches[regex]
	old = swap(&slot, v)
	if g.matches[regex] = slot; slot == nil {
		delete(g.matches, regex)
	}
	g.topicsVersion++
	return old
}

func (g *Group) applyToMember(k key, v value) (old value) {
	m := g.members[k.name]
	if m == nil {
		m = &member{id: k.name}
		g.members[m.id] = m
	}
	switch k.kind {
	case metadataKey:
		g.indexMetadata(m, -1)
		old = swap(&m.metadata, v)
		g.indexMetadata(m, 1)
	case targetKey:
		old = swap(&m.target, v)
	case currentKey:
		g.indexCurrent(m, -1)
		old = swap(&m.current, v)
		g.indexCurrent(m, 1)
	}
	return old
}

// forget drops a member that has no record left. A step does that at its end, so that undoing it keeps the member's timeouts.
func (g *Group) forget(k key) {
	if m := g.members[k.name]; m != nil && m.metadata == nil && m.target == nil && m.current == nil {
		delete(g.members, k.name)
	}
}

// indexMetadata adds a member's metadata to the indexes (sign 1) or takes it out (-1).
func (g *Group) indexMetadata(m *member, sign int) {
	d := m.metadata
	if d == nil {
		return
	}
	g.size += sign
	g.indexSubscription(m, sign)
	if d.instanceID != "" {
		link(g.instances, d.instanceID, m, sign)
	}
	if d.regex != "" {
		count(g.regexes, d.regex, sign)
	}
	if d.assignor != "" {
		count(g.votes, d.assignor, sign)
	}
	if d.classic != nil {
		g.classics += sign
		for _, p := range d.classic.protocols {
			count(g.protocols, p.Name, sign)
		}
	}
}

// indexCurrent is indexMetadata for the current assignment.
func (g *Group) indexCurrent(m *member, sign int) {
	c := m.current
	if c == nil {
		return
	}
	if c.state == stable {
		count(g.settled, c.epoch, sign)
	}
	for _, p := range c.assigned {
		link(g.owners, p.partition, m, sign)
	}
	for _, p := range c.revoked {
		link(g.owners, p.partition, m, sign)
	}
}

func count[K comparable](counts map[K]int, k K, delta int) {
	if counts[k] += delta; counts[k] == 0 {
		delete(counts, k)
	}
}

func link[K comparable](index map[K]*member, k K, m *member, sign int) {
	if sign > 0 {
		index[k] = m
	} else if index[k] == m {
		delete(index, k)
	}
}
