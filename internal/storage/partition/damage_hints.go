package partition

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"

	"github.com/chronik-io/chronik/internal/storage/vfs"
)

const (
	hintsFile    = "damage.json"
	maxHints     = 4096
	maxHintBytes = 256 // of one encoded hint
)

// damageHint is a range that was damaged, or a log that refused appends.
type damageHint struct {
	ID
	Span
	Refuses bool `json:",omitempty"`
}

// DamageHints keeps the damaged ranges of a store in a file, so that the next start reads them again (F7). Only that read marks
// damage, so a stale, garbled or missing file does no harm. One goroutine owns it, but any may call Unchecked.
type DamageHints struct {
	s       *Store
	path    string
	unread  []damageHint // from before the start
	saved   []damageHint
	failing bool // the last write has failed
	// unchecked is the length of unread. It falls only after Check has reported the damage.
	unchecked atomic.Int64
}

// LoadDamageHints reads the hints of the last run.
func LoadDamageHints(s *Store) *DamageHints {
	h := &DamageHints{s: s, path: filepath.Join(s.opts.Dir, hintsFile)}
	f, err := s.fs.OpenFile(h.path, os.O_RDONLY, 0)
	if err == nil {
		err = errors.Join(json.NewDecoder(io.NewSectionReader(f, 0, maxHints*maxHintBytes)).Decode(&h.saved), f.Close())
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.logger.Warn("cannot read the list of damaged ranges: reads and comparisons find them again", "path", h.path, "error", err)
	}
	h.unread = slices.Clone(h.saved)
	h.unchecked.Store(int64(len(h.unread)))
	return h
}

// Unchecked reports whether damage from before the start has yet to be read again. It does not block.
func (h *DamageHints) Unchecked() bool { return h.unchecked.Load() > 0 }

// Check reads the ranges of the last run, and calls checked after each. Those that cannot be checked stay for the next call.
func (h *DamageHints) Check(ctx context.Context, checked func(ID)) {
	h.unread = slices.DeleteFunc(h.unread, func(x damageHint) bool {
		l := h.s.Get(x.ID)
		if l == nil {
			return true
		}
		err := x.check(ctx, l)
		checked(x.ID)
		return err == nil || isDamage(err)
	})
	h.unchecked.Store(int64(len(h.unread)))
}

// check looks for the damage of a hint, and marks the log if it persists.
func (x damageHint) check(ctx context.Context, l *Log) error {
	if x.Refuses {
		err := l.resumeAppends()
		if isDamage(err) {
			l.setDamaged(err)
		}
		return err
	}
	if slices.ContainsFunc(l.Damage(), func(d Damage) bool { return Span{d.From, d.To}.covers(x.Span) }) {
		return nil
	}
	_, err := l.FindDamage(ctx, x.From, x.To)
	return err
}

// refusesAppends reports whether a log refuses appends because of damage.
func refusesAppends(l *Log) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.damaged != nil
}

// Save writes the file if the ranges have changed since it was last written.
func (h *DamageHints) Save() {
	all := append([]damageHint{}, h.unread...)
	logs := slices.DeleteFunc(h.s.All(), func(l *Log) bool { return !l.damage.seen.Load() && !refusesAppends(l) })
	slices.SortFunc(logs, func(a, b *Log) int {
		return cmp.Or(slices.Compare(a.id.Topic[:], b.id.Topic[:]), cmp.Compare(a.id.Partition, b.id.Partition))
	})
	for _, l := range logs {
		for _, d := range l.Damage() {
			all = append(all, damageHint{ID: l.id, Span: Span{d.From, d.To}})
		}
		if refusesAppends(l) {
			all = append(all, damageHint{ID: l.id, Refuses: true})
		}
	}
	if all = all[:min(len(all), maxHints)]; slices.Equal(all, h.saved) && !h.failing {
		return
	}
	b, err := json.Marshal(all)
	if err == nil {
		err = vfs.WriteFileAtomic(h.s.fs, h.path, b, 0o644)
	}
	if err != nil && !h.failing {
		h.s.logger.Warn("cannot save the list of damaged ranges: retrying", "error", err)
	}
	h.saved, h.failing = all, err != nil
}
