package group

import (
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/chronik-io/chronik/internal/budget"
	"github.com/chronik-io/chronik/internal/coordinator/group/classic"
	"github.com/chronik-io/chronik/internal/coordinator/group/copied"
	"github.com/chronik-io/chronik/internal/coordinator/group/offsets"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// machine is the state of one partition of __consumer_offsets: its groups of all kinds, and their offsets. It is a statelog.Transactional.
type machine struct {
	cfg     *Config
	classic classic.Config
	log     *slog.Logger
	usage   *usage
	journal *statelog.Journal
	newID   func() string // the random part of a member id
	topics  *topicView
	view    *metadata.Image // what topics gave for the current call of a consumer group
	// detach runs work in a goroutine of its own, with the term of this machine, unless that is over.
	detach func(work func(*term))

	groups     map[string]*group
	shares     map[string]*shareMembers // the share groups among them
	created    int64                    // number of groups that were created so far
	loadedMs   int64                    // when the partition was loaded
	open       *offsets.Transactions
	fence      copied.Fence
	restoring  map[string]*[kinds]restorer // nil once the partition is loaded
	lastDelete int64                       // number of the last append for a group that is forgotten
}

// usage counts what all machines of a node hold and do.
type usage struct {
	memory     *budget.Budget
	groups     atomic.Int64
	rebalances [kinds]atomic.Int64
}

func newMachine(cfg *Config, log *slog.Logger, u *usage, journal *statelog.Journal, newID func() string) *machine {
	return &machine{cfg: cfg, log: log, usage: u, journal: journal, newID: newID, topics: &topicView{image: cfg.Image},
		classic: classic.Config{InitialRebalanceDelay: cfg.InitialRebalanceDelay, NewMemberTimeout: cfg.NewMemberTimeout,
			MaxGroupSize: cfg.MaxGroupSize, MaxPending: cfg.MaxPending, Logger: log},
		groups: map[string]*group{}, shares: map[string]*shareMembers{}, restoring: map[string]*[kinds]restorer{},
		open: offsets.NewTransactions(u.memory.Charge)}
}

// image returns the node's metadata.
func (m *machine) image() *metadata.Image { return m.cfg.Image() }

// rebalanced counts a rebalance.
func (m *machine) rebalanced(kind Kind) { m.usage.rebalances[kind].Add(1) }

// find returns a group that is visible to clients, or nil.
func (m *machine) find(id string) *group {
	if g := m.groups[id]; g != nil && !g.deleted() {
		return g
	}
	return nil
}

// lookup returns the group with an id. If there is none it returns an empty one, which exists only once it is passed to keep.
func (m *machine) lookup(id string) *group {
	if g := m.groups[id]; g != nil {
		return g
	}
	g := &group{m: m, id: strings.Clone(id), lastWrite: m.lastDelete}
	g.members, g.offsets = newClassic(g), offsets.NewSet(g.id, g)
	return g
}

// keep makes a group exist, unless it does already.
func (m *machine) keep(g *group) {
	if m.groups[g.id] == nil {
		m.groups[g.id] = g
		m.created++
		g.serial = m.created
		m.usage.groups.Add(1)
		g.Account(0, 0, g.baseBytes())
	}
}

// create returns the group with an id, which it creates if there is none.
func (m *machine) create(id string) *group {
	g := m.lookup(id)
	m.keep(g)
	return g
}

// replaceMembers gives a group another membership, in memory only. Requests that wait in the old one have to be repeated.
func (m *machine) replaceMembers(g *group, members membership) {
	g.members.close(ErrRebalanceInProgress)
	g.members = members
	if s, ok := members.(*shareMembers); ok {
		m.shares[g.id] = s
	} else {
		delete(m.shares, g.id)
	}
}

// forget removes a group and everything in it from memory, and answers its waiting requests with err.
func (m *machine) forget(g *group, err error) {
	g.members.close(err)
	g.offsets.Close()
	delete(m.groups, g.id)
	delete(m.shares, g.id)
	m.lastDelete = max(m.lastDelete, g.lastWrite)
	m.usage.groups.Add(-1)
	g.Account(0, 0, -g.baseBytes())
}

// forgetUnused drops a group that holds nothing worth keeping, such as one that only issued member ids.
func (m *machine) forgetUnused(g *group) {
	if g.members.unused() && g.offsets.Empty() && m.groups[g.id] == g {
		m.forget(g, ErrUnknownMember)
	}
}

// write appends records that belong to g. If it returns nil, the caller must apply them to the state immediately. then may be nil; it is
// called when the last record is durable, or the term ends. Clients can be given both errors. Without records write does nothing.
func (m *machine) write(g *group, records []statelog.Record, then func(error)) error {
	if len(records) == 0 {
		return nil
	}
	if g.leftovers != nil {
		records = slices.Concat(g.leftovers, records)
	}
	if err := m.writeIn(nil, records, then); err != nil {
		return fmt.Errorf("append records of group %q: %w", g.id, err)
	}
	g.lastWrite, g.leftovers = m.journal.Appended(), nil
	return nil
}

// writeIn is write for records of any groups, which belong to a transaction unless t is nil.
func (m *machine) writeIn(t *statelog.Transaction, records []statelog.Record, then func(error)) error {
	for i := range records {
		if size := records[i].Size(); m.cfg.tooLarge(size) {
			return fmt.Errorf("%d bytes: %w", size, ErrRecordTooLarge)
		}
	}
	if then == nil {
		return unavailable(m.journal.AppendIn(t, records, nil))
	}
	return unavailable(m.journal.AppendIn(t, records, func(err error) { then(unavailable(err)) }))
}

// afterWrite calls answer when the append with that number is durable, which may be immediately.
func (m *machine) afterWrite(number int64, answer func(error)) { m.journal.After(number, answer) }

// IDs implements statelog.Machine.
func (m *machine) IDs() []string { return slices.Collect(maps.Keys(m.groups)) }

// LiveRecords implements statelog.Machine.
func (m *machine) LiveRecords(id string, into []statelog.Record) []statelog.Record {
	if g := m.groups[id]; g != nil {
		into = g.offsets.LiveRecords(g.members.liveRecords(into))
	}
	return into
}

// Drop implements statelog.Machine.
func (m *machine) Drop(err error) {
	m.restoreAll()
	m.open.Close()
	for _, g := range m.groups {
		m.forget(g, err)
	}
}
