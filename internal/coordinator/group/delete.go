package group

import "github.com/chronik-io/chronik/internal/coordinator/statelog"

// stateOwner is a membership with state outside this log.
type stateOwner interface {
	// deleteState reports whether there is any. It then begins to delete it, and continues with deleteGroup or answers an error.
	deleteState(*statelog.Reply[struct{}]) bool
}

// deleteGroup handles DeleteGroups for one group.
func (m *machine) deleteGroup(group string, rep *statelog.Reply[struct{}]) {
	g := m.find(group)
	if g == nil {
		rep.Answer(struct{}{}, ErrGroupNotFound)
		return
	}
	if s, ok := g.members.(stateOwner); ok && s.deleteState(rep) {
		return
	}
	err := g.members.checkDelete()
	if err == nil {
		err = m.deleteEmpty(g)
	}
	if err != nil {
		rep.Answer(struct{}{}, err)
		return
	}
	answerDurable(g, rep, struct{}{}, nil)
}

// deleteEmpty deletes a group that has no members, and its offsets, except those in topics that can still be restored.
func (m *machine) deleteEmpty(g *group) error {
	gone := g.offsets.OfGroup()
	if err := m.write(g, tombstones(g.offsets.Tombstones(nil, gone), g.members), nil); err != nil {
		return err
	}
	g.offsets.Drop(gone)
	m.replaceMembers(g, newClassic(g))
	m.forgetUnused(g)
	return nil
}

// expire deletes offsets whose retention has expired, and empty groups that have no offsets left. It stops after about maxRecords records
// and reports whether to call it again.
func (m *machine) expire(maxRecords int) (more bool) {
	written, appended := 0, m.journal.Appended()
	m.walk(func(g *group) bool {
		if written >= maxRecords {
			more = m.journal.Appended() > appended // otherwise nothing can be appended now
			return false
		}
		n, err := m.expireGroup(g)
		written += n
		if err != nil {
			m.log.Warn("cannot expire offsets", "group", g.id, "error", err)
		}
		return true
	})
	return more
}

// expireGroup returns about how many records it has tried to append.
func (m *machine) expireGroup(g *group) (records int, err error) {
	retention, ages := g.members.retention()
	if !ages {
		return 0, nil
	}
	gone := g.offsets.Expired(retention, m.cfg.OffsetsRetention, m.journal.ExpiryMs(), g.members.subscribes)
	if g.members.status().empty && len(gone) == g.offsets.Len() && g.members.checkDelete() == nil {
		m.log.Info("group expired", "group", g.id, "offsets", len(gone))
		return len(gone) + 1, m.deleteEmpty(g)
	}
	if len(gone) > 0 {
		m.log.Info("offsets expired", "group", g.id, "offsets", len(gone))
	}
	return len(gone), g.offsets.Remove(gone)
}
