package group

// walkPiece is about how many groups, members and offsets a walk visits while it holds the lock.
const walkPiece = 2000

// walk calls visit for each group that exists from its start to its end, and for no id twice. It
// serves waiting requests between pieces, so the caller must not rely on anything that it has read
// before. It reports false if the term has ended meanwhile. visit returns false to stop.
func (m *machine) walk(visit func(*group) (proceed bool)) (sameTerm bool) {
	newest, work := m.created, 0
	for _, g := range m.groups {
		if g.serial > newest {
			continue
		}
		work += 1 + g.offsets.Len() + g.members.status().members
		if !visit(g) {
			break
		}
		if work >= walkPiece {
			if !m.journal.Yield() {
				return false
			}
			work = 0
		}
	}
	return true
}

// walkVisible is walk for all groups that clients see.
func (m *machine) walkVisible(visit func(*group)) (sameTerm bool) {
	return m.walk(func(g *group) bool {
		if !g.deleted() {
			visit(g)
		}
		return true
	})
}
