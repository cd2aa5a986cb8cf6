package partition

import (
	"fmt"

	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/storage/wal"
)

const (
	// backlogShare is the inverse of the part of a WAL slot by which segment writes may be behind and still give way to commits.
	backlogShare = 4
	// hurryPercent is the share of the WAL in use from which they never give way, because recycling is behind.
	hurryPercent = recyclePercent + 15
)

// writePaced writes b to a segment and starts its write-back, in pieces that end at multiples of writeAlign. Between two
// pieces the WAL commits first: a sync that follows megabytes of segment writes takes as long as all of them.
func (s *Store) writePaced(f vfs.File, b []byte, at int64) error {
	for len(b) > 0 {
		n := int64(len(b))
		if n >= wal.PieceBytes/2 && !s.hurries() {
			n = min(n, wal.PieceBytes-at%writeAlign)
			s.wal.GiveWay()
		}
		if _, err := f.WriteAt(b[:n], at); err != nil {
			return fmt.Errorf("write segment %s: %w", f.Name(), err)
		}
		if err := f.SyncRange(at, n); err != nil {
			return fmt.Errorf("write back segment %s: %w", f.Name(), err)
		}
		b, at = b[n:], at+n
	}
	return nil
}

// hurries reports whether segment writes are so far behind that producers might have to wait for them.
func (s *Store) hurries() bool {
	if s.excess() > s.opts.WAL.SlotBytes/backlogShare {
		return true
	}
	u := s.wal.Usage()
	return u.UsedBytes >= u.MaxBytes/100*hurryPercent
}
