package partition

import (
	"fmt"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/segment"
)

// readPlaced appends a placed batch to dst. It returns errMoved if that failed and the batch has left the view: a truncation
// lets other bytes take its place, which is no damage (W9).
func (l *Log) readPlaced(dst []byte, e *entry) ([]byte, error) {
	out := grow(dst, int(e.size()))
	err := l.readPlacedInto(out[len(dst):], e)
	switch {
	case err == nil:
		return out, nil
	case !l.holds(e):
		return dst, errMoved
	}
	return dst, err
}

func (l *Log) readPlacedInto(b []byte, e *entry) error {
	segs, err := l.segments()
	if err != nil {
		return err
	}
	i := segment.Find(segs, e.base)
	if i < 0 {
		return fmt.Errorf("no segment holds batch %d: %w", e.base, ErrCorrupt)
	}
	h, err := l.store.files.OpenUnchecked(segs[i])
	if err != nil {
		return err
	}
	defer l.store.files.Release(h)
	if err := h.ReadAt(b, int64(e.off)); err != nil {
		return err
	}
	_, err = verifyPlaced(b, e, h.Seg.Path)
	return err
}

// verifyPlaced returns ErrCorrupt unless b is the batch that e describes. The bytes were synced before the reference, so
// anything else is damage (W10).
func verifyPlaced(b []byte, e *entry, path string) (recordbatch.Header, error) {
	h, err := recordbatch.VerifyCRC(b)
	if err == nil && (h.Size() != len(b) || h.BaseOffset != e.base || h.LastOffset() != e.last() || h.LeaderEpoch != e.epoch) {
		err = fmt.Errorf("found batch %d of epoch %d, expected %d of epoch %d", h.BaseOffset, h.LeaderEpoch, e.base, e.epoch)
	}
	if err != nil {
		return h, segmentDamage(path, int64(e.off), err)
	}
	return h, nil
}

// holds reports whether the view still has this entry.
func (l *Log) holds(e *entry) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	i := l.find(e.base)
	return l.usable() == nil && i < len(l.view) && l.view[i] == *e
}
