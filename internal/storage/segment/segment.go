package segment

import (
	"errors"
	"fmt"
	"math"
	"os"
	"sort"
	"sync"
	"sync/atomic"

	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// Suffixes of the files of a segment.
const (
	LogSuffix     = ".log"
	IndexSuffix   = ".index"
	TimeSuffix    = ".timeindex"
	AbortedSuffix = ".txnindex"
)

// MaxBytes limits the size of a segment, which keeps positions within 32 bits.
const MaxBytes = math.MaxInt32

// ErrCorrupt is returned when bytes that were durable are damaged or missing.
var ErrCorrupt = errors.New("partition data is corrupt")

// ErrGone is returned when retention has removed the file.
var ErrGone = errors.New("partition: segment removed")

// Segment is one file of a log, with its two indexes. Only the last segment of a log grows, and only the maintenance
// writes to it.
type Segment struct {
	Name
	Path     string // without suffix
	OpenedMs int64  // when this process created the segment or found it

	End   atomic.Int64          // exclusive; of the last segment: the synced end
	Size  atomic.Int64          // bytes; of the last segment: synced
	MaxTs atomic.Int64          // largest batch timestamp; NoMaxTs until prepared
	Gaps  atomic.Bool           // compaction may have removed batches (K1)
	Sum   uint32                // checksum of a segment that the cleaner has written, see partition.BatchSum.Extend; 0 for others
	hints atomic.Pointer[hints] // nil until the segment is read
	flaws atomic.Pointer[[]Flaw]
	short atomic.Bool // see Short

	mu          sync.Mutex // held while the indexes are prepared or repaired; guards the next two fields
	growing     bool       // the maintenance is adding to the indexes, so they must not be repaired
	unindexable bool       // a repair has found the segment itself damaged

	prepared atomic.Bool  // the end of the indexes was checked against the file since the start
	entries  atomic.Int64 // of both indexes

	listed      atomic.Pointer[ListSum]
	noList      atomic.Bool // there was no file of aborted transactions while the ListSum was empty
	unpublished *ListSum    // after WriteAborted; owned by the writer

	w indexWriter // used by the maintenance while the segment is growing or new, else guarded by mu
}

// NoMaxTs is the largest timestamp of no batches.
const NoMaxTs = math.MinInt64

// New returns the segment of generation 0 that begins at base. It touches no file.
func New(dir string, base int64) *Segment { return Name{Base: base}.In(dir) }

// SetGrowing marks the beginning or the end of a write to the segment. It waits for a repair of the indexes.
func (s *Segment) SetGrowing(growing bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.growing = growing
}

// Find returns the index of the last segment whose base is <= offset, or -1.
func Find(segs []*Segment, offset int64) int {
	return sort.Search(len(segs), func(i int) bool { return segs[i].Base > offset }) - 1
}

// Cut sets the published size, and truncates the file there or at position keep, whichever is later. Both were synced. Size
// must be that of the file.
func (s *Segment) Cut(fsys vfs.FS, published, keep int64) error {
	was, size := s.Size.Swap(published), max(published, keep)
	if was < size {
		return fmt.Errorf("segment %s has %d bytes, %d were synced: %w", s.Path, was, size, ErrCorrupt)
	}
	if was == size {
		return nil
	}
	f, err := fsys.OpenFile(s.Path+LogSuffix, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	err = f.Truncate(size)
	return errors.Join(err, f.Close())
}

// Publish shows readers what was written, indexed and synced: size bytes, which end at offset end.
func (s *Segment) Publish(size, end int64, gaps bool) {
	if s.unpublished != nil {
		s.listed.Store(s.unpublished)
		s.unpublished = nil
	}
	s.End.Store(end) // before the size, because no batch may end above it
	s.Size.Store(size)
	s.Gaps.Store(gaps)
	s.MaxTs.Store(s.w.maxTs)
}

// Prepared reports whether the indexes were compared with the file, so that MaxTs is known.
func (s *Segment) Prepared() bool { return s.prepared.Load() }

// Unprepare makes the next Cache.Open cut the indexes to the published size. A writer calls it when it gives up.
func (s *Segment) Unprepare() { s.prepared.Store(false) }
