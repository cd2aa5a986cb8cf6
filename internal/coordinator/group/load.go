package group

import (
	"encoding/binary"
	"fmt"

	"github.com/chronik-io/chronik/internal/coordinator/group/offsets"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/twmb/franz-go/pkg/kbin"
)

func keyType(key []byte) (int16, error) {
	if len(key) < 2 {
		return 0, fmt.Errorf("decode group record key of %d bytes: %w", len(key), statelog.ErrCorruptRecord)
	}
	return int16(binary.BigEndian.Uint16(key)), nil
}

// Load implements statelog.Machine. Records of unknown types are skipped, as in Kafka.
func (m *machine) Load(key, value []byte) error {
	t, err := keyType(key)
	if err != nil {
		return err
	}
	if offsets.IsKeyType(t) {
		return m.loadOffset(key, value)
	}
	k, known := restorers[t]
	if !known {
		return nil
	}
	r := kbin.Reader{Src: key[2:]}
	id := r.String()
	if !r.Ok() {
		return fmt.Errorf("decode key of type %d: %w", t, statelog.ErrCorruptRecord)
	}
	of := m.restoring[id]
	if of == nil {
		of = new([kinds]restorer)
		m.restoring[id] = of
	}
	if of[k.kind] == nil {
		of[k.kind] = k.restorer(m, id)
	}
	if err := of[k.kind].replay(key, value); err != nil {
		return fmt.Errorf("decode record of type %d of group %q: %w", t, id, err)
	}
	return nil
}

func (m *machine) loadOffset(key, value []byte) error {
	s, err := offsets.Decode(key, value)
	if err != nil {
		return err
	}
	if s.Offset != nil && s.Offset.Copy != nil {
		m.fence.Admit(*s.Offset.Copy)
	}
	g := m.create(s.Group)
	g.offsets.Replay(&s)
	m.forgetUnused(g)
	return nil
}

// LoadPending implements statelog.Transactional.
func (m *machine) LoadPending(producerID int64, key, value []byte) error {
	t, err := keyType(key)
	if err != nil || !offsets.IsKeyType(t) {
		return err
	}
	s, err := offsets.Decode(key, value)
	if err == nil && s.Offset != nil {
		m.open.Add(producerID, offsets.Pending{Ref: s.Ref, Offset: *s.Offset})
	}
	return err
}

// LoadMarker implements statelog.Transactional.
func (m *machine) LoadMarker(producerID int64, commit bool) { m.endTransaction(producerID, commit) }

// Len implements statelog.Machine. It is called after the last record.
func (m *machine) Len() int {
	m.restoreAll()
	return len(m.groups)
}

// Loaded implements statelog.Machine.
func (m *machine) Loaded() {
	m.restoreAll()
	m.loadedMs = m.journal.NowMs()
	var loaded int64
	for _, g := range m.groups {
		loaded += g.size()
		if c, ok := g.members.(classicMembers); ok && c.Size() > m.cfg.MaxGroupSize { // the limit may have been lowered
			c.Rebalance("group is above its maximum size after loading")
		}
		if err := g.offsets.PlaceAll(); err != nil {
			m.log.Warn("cannot move offsets to the current name of their topic", "group", g.id, "error", err)
		}
		g.members.topicsChanged()
	}
	m.usage.memory.Loaded(loaded)
}

// restoreAll gives the groups the memberships that their records describe.
func (m *machine) restoreAll() {
	for id, of := range m.restoring {
		g := m.create(id)
		for _, r := range of {
			if r != nil {
				m.restore(g, r)
			}
		}
		m.forgetUnused(g)
	}
	m.restoring = nil
}

func (m *machine) restore(g *group, r restorer) {
	switch members := r.restore(g); {
	case members == nil:
	case g.members.unused():
		m.replaceMembers(g, members)
	default: // a conversion was interrupted
		g.leftovers = tombstones(g.leftovers, members)
		members.close(ErrUnknownMember)
	}
}
