package copied

import "github.com/chronik-io/chronik/internal/uuid"

// Round is the number of a round. Term is the ballot of the controller that runs it, and Sequence increases within a term.
type Round struct{ Term, Sequence int64 }

// Before reports whether r is older than other.
func (r Round) Before(other Round) bool {
	return r.Term < other.Term || r.Term == other.Term && r.Sequence < other.Sequence
}

// Tag is stored with a copied offset. Offsets that were committed here have none.
type Tag struct {
	Mirror uuid.UUID
	Round  Round
}

// Fence holds the latest round of each mirror in one partition of __consumer_offsets. The zero value is ready for use.
type Fence struct{ latest map[uuid.UUID]Round }

// Admit records a round, unless it is older than the latest of its mirror. It is called for each request, and for each tag that is loaded.
func (f *Fence) Admit(t Tag) bool {
	if t.Round.Before(f.latest[t.Mirror]) {
		return false
	}
	if f.latest == nil {
		f.latest = map[uuid.UUID]Round{}
	}
	f.latest[t.Mirror] = t.Round
	return true
}
