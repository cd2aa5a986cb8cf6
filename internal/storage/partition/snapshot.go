package partition

import (
	"slices"
	"sync/atomic"

	"github.com/chronik-io/chronik/internal/storage/segment"
)

// version is the period between two replacements of segments by the cleaner. Batches do not change within it, and neither
// do those that snapshots of it see later (K8).
type version struct {
	snapshots atomic.Int64
	next      atomic.Pointer[version] // nil for the current one; the following fields are written before it
	segs      []*segment.Segment      // the list at the end of this version
	old       []*segment.Segment      // those of segs that were replaced
	durable   bool                    // a State without them is durable; guarded by Store.maint
}

// Snapshot reads a log as Log does, but always returns the same batches for the same offsets, even if the cleaner replaces
// segments in the meantime. It keeps the replaced files until it is released. The zero value may be released.
type Snapshot struct {
	log *Log
	v   *version
}

// Snapshot returns a snapshot. The caller must release it.
func (l *Log) Snapshot() Snapshot {
	for {
		v := l.version.Load()
		v.snapshots.Add(1)
		if l.version.Load() == v {
			return Snapshot{log: l, v: v}
		}
		v.snapshots.Add(-1) // its files may already be removed
	}
}

// Release ends the use of the snapshot.
func (s *Snapshot) Release() {
	if s.v != nil {
		s.v.snapshots.Add(-1)
		*s = Snapshot{}
	}
}

// Read is Log.Read.
func (s *Snapshot) Read(dst []byte, from, limit int64, maxBytes int, minOne bool) ([]byte, error) {
	s.log.fetched.Store(true)
	return s.log.read(s.v, dst, from, limit, maxBytes, minOne)
}

// Extent is Log.Extent. The result stays valid until the log start passes from or the snapshot is released.
func (s *Snapshot) Extent(from, limit int64, maxBytes int, minOne bool) (Extent, error) {
	return s.log.extent(s.v, from, limit, maxBytes, minOne)
}

// Edition names the content of a log. Reads of the same committed offsets return the same batches, as long as they begin after their
// snapshots have returned equal editions and the log start has not passed these offsets.
type Edition struct {
	v        *version // which also identifies the log
	rewrites uint64
}

// Edition returns the current edition of the snapshot. It changes when the log is truncated or reset.
func (s *Snapshot) Edition() Edition { return Edition{v: s.v, rewrites: s.log.rewrites.Load()} }

// segmentsAt returns the list of segments in which a snapshot of version v finds offset, or the current one if v is nil.
// The batch may have been in the WAL when the snapshot was taken: it is unchanged until the first replacement after it was
// written to a segment.
func (l *Log) segmentsAt(v *version, offset int64) ([]*segment.Segment, error) {
	for v != nil {
		next := v.next.Load()
		if next == nil {
			segs, err := l.segments()
			if v.next.Load() == nil {
				return segs, err
			}
			continue
		}
		if offset < v.segs[len(v.segs)-1].End.Load() {
			return v.segs, nil
		}
		v = next
	}
	return l.segments()
}

// replace ends a version: the segments old of the list segs are replaced. The caller holds Store.maint and the log's segMu.
func (v *version) replace(l *Log, segs, old []*segment.Segment) {
	v.segs, v.old = segs, slices.Clone(old)
	l.replaced = append(l.replaced, v)
	v.next.Store(&version{})
}

// removeReplaced hands the segments that the cleaner has replaced to the background removal, if the latest durable State
// does not contain them and no snapshot uses them. Store.maint is held.
func (s *Store) removeReplaced(l *Log) {
	segs := l.segs.Load()
	for len(l.replaced) > 0 && l.replaced[0].durable && l.replaced[0].snapshots.Load() == 0 {
		v := l.replaced[0]
		l.replaced = l.replaced[1:]
		var obsolete []*segment.Segment
		for _, old := range v.old {
			s.files.Forget(old)
			// After a Reset the directory is emptied, and may have a new segment with this name.
			if segs == nil {
				continue
			}
			if i := segment.Find(*segs, old.Base); i < 0 || (*segs)[i].Name != old.Name {
				obsolete = append(obsolete, old)
			}
		}
		s.removeLater(l.id, obsolete)
	}
}
