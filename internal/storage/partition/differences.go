package partition

import (
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/chronik-io/chronik/internal/storage/vfs"
)

const (
	differencesFile = "differences.json"
	// maxDifferences bounds the logs that Differences lists. Others are added when they are found again.
	maxDifferences = 4096
)

// Difference encloses the offsets of a log whose committed records differ from another replica's.
type Difference struct {
	ID
	Span
	// Other is the node of the replica that was first found to differ.
	Other int32
}

// Differences keeps at most one Difference for each log of a store, in memory and in a file. A node
// cannot find them again by itself, so the file counts until a comparison finds the offsets equal.
// One goroutine calls Save. Any may call the other methods, which never wait for the disk.
type Differences struct {
	s       *Store
	path    string
	saved   []Difference
	failing bool // the last write has failed

	mu    sync.Mutex // guards byLog; no other lock is taken while it is held
	byLog map[ID]Difference
}

// LoadDifferences reads the differences of the last run.
func LoadDifferences(s *Store) *Differences {
	d := &Differences{s: s, path: filepath.Join(s.opts.Dir, differencesFile), byLog: map[ID]Difference{}}
	f, err := s.fs.OpenFile(d.path, os.O_RDONLY, 0)
	if err == nil {
		content := io.NewSectionReader(f, 0, maxDifferences*maxHintBytes)
		err = errors.Join(json.NewDecoder(content).Decode(&d.saved), f.Close())
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.logger.Warn("cannot read the list of differing ranges: comparisons find them again", "path", d.path, "error", err)
	}
	for _, x := range d.saved {
		d.Add(x)
	}
	return d
}

// Add records a difference, and reports whether it has offsets that were not known to differ.
func (d *Differences) Add(x Difference) (news bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	known, ok := d.byLog[x.ID]
	switch {
	case ok && known.covers(x.Span):
		return false
	case ok:
		known.From = min(known.From, x.From)
		known.To = max(known.To, x.To)
		d.byLog[x.ID] = known
	case len(d.byLog) < maxDifferences:
		d.byLog[x.ID] = x
	}
	return true
}

// Equal records that offsets of a log no longer differ. Comparisons go upwards, so it only takes them
// off the beginning of a difference.
func (d *Differences) Equal(id ID, equal Span) {
	d.mu.Lock()
	defer d.mu.Unlock()
	known, ok := d.byLog[id]
	switch {
	case !ok || equal.From > known.From || equal.To <= known.From:
	case equal.To >= known.To:
		delete(d.byLog, id)
	default:
		known.From = equal.To
		d.byLog[id] = known
	}
}

// Forget ends the difference of a log whose records are gone.
func (d *Differences) Forget(id ID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.byLog, id)
}

// Get returns the difference of a log, and whether it has one.
func (d *Differences) Get(id ID) (Difference, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	x, ok := d.byLog[id]
	return x, ok
}

// All returns the differences by topic id and partition.
func (d *Differences) All() []Difference {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.SortedFunc(maps.Values(d.byLog), func(a, b Difference) int {
		return cmp.Or(slices.Compare(a.Topic[:], b.Topic[:]), cmp.Compare(a.Partition, b.Partition))
	})
}

// Save drops the offsets that the logs no longer have, and writes the file if anything has changed.
func (d *Differences) Save() {
	for _, x := range d.All() {
		if l := d.s.Get(x.ID); l == nil || l.End() <= x.From {
			d.Forget(x.ID)
		} else {
			d.Equal(x.ID, Span{0, l.Start()})
		}
	}
	all := append([]Difference{}, d.All()...)
	if slices.Equal(all, d.saved) && !d.failing {
		return
	}
	b, err := json.Marshal(all)
	if err == nil {
		err = vfs.WriteFileAtomic(d.s.fs, d.path, b, 0o644)
	}
	if err != nil && !d.failing {
		d.s.logger.Warn("cannot save the list of differing ranges: retrying", "error", err)
	}
	d.saved = all
	d.failing = err != nil
}
