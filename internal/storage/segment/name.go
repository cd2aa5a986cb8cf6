package segment

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// Name holds the fields encoded in a segment's file name. The cleaner replaces a segment by one of the next
// generation.
type Name struct {
	Base int64
	Gen  uint32
}

// In returns the segment with this name in dir.
func (n Name) In(dir string) *Segment {
	name := fmt.Sprintf("%020d", n.Base)
	if n.Gen > 0 {
		name += fmt.Sprintf("-%d", n.Gen)
	}
	s := &Segment{Name: n, Path: filepath.Join(dir, name)}
	s.MaxTs.Store(NoMaxTs)
	s.w.maxTs = NoMaxTs
	return s
}

// Names returns the segments in dir, ordered by base offset. A missing directory has none.
func Names(fsys vfs.FS, dir string) ([]Name, error) {
	entries, err := fsys.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var names []Name
	for _, e := range entries {
		if name, ok := parseName(e.Name()); ok {
			names = append(names, name)
		}
	}
	return names, nil // ReadDir sorts by name, and all base offsets have the same length
}

func parseName(file string) (name Name, ok bool) {
	file, ok = strings.CutSuffix(file, LogSuffix)
	digits, generation, cleaned := strings.Cut(file, "-")
	base, err := strconv.ParseInt(digits, 10, 64)
	if !ok || err != nil || len(digits) != 20 || base < 0 {
		return name, false
	}
	gen := uint64(0)
	if cleaned {
		if gen, err = strconv.ParseUint(generation, 10, 32); err != nil || gen == 0 {
			return name, false
		}
	}
	return Name{Base: base, Gen: uint32(gen)}, true
}

// Remove deletes the files of a segment. The .log file is removed last, so that an interrupted removal is detected.
func Remove(fsys vfs.FS, path string) error {
	for _, suffix := range []string{AbortedSuffix, TimeSuffix, IndexSuffix, LogSuffix} {
		if err := fsys.Remove(path + suffix); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}
