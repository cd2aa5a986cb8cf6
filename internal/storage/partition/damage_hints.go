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

	"github.com/chronik-io/chronik/internal/storage/vfs"
)

const (
	hintsFile    = "damage.json"
	maxHints     = 4096
	maxHintBytes = 256 // of one encoded hint
)

// damageHint is a range that was damaged.
type damageHint struct {
	ID
	Span
}

// DamageHints keeps the damaged ranges of a store in a file, so that the next start reads them again (F7). Only that read marks
// damage, so a stale, garbled or missing file does no harm. One goroutine owns it.
type DamageHints struct {
	s       *Store
	path    string
	unread  []damageHint // from before the start
	saved   []damageHint
	failing bool // the last write has failed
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
	return h
}

// Check reads the ranges of the last run, and calls checked after each. Those that cannot be checked stay for the next call.
func (h *DamageHints) Check(ctx context.Context, checked func(ID)) {
	h.unread = slices.DeleteFunc(h.unread, func(x damageHint) bool {
		l := h.s.Get(x.ID)
		if l == nil || slices.ContainsFunc(l.Damage(), func(d Damage) bool { return Span{d.From, d.To}.covers(x.Span) }) {
			return true
		}
		_, err := l.FindDamage(ctx, x.From, x.To)
		checked(x.ID)
		return err == nil || isDamage(err)
	})
}

// Save writes the file if the ranges have changed since it was last written.
func (h *DamageHints) Save() {
	all := append([]damageHint{}, h.unread...)
	logs := slices.DeleteFunc(h.s.All(), func(l *Log) bool { return !l.damage.seen.Load() })
	slices.SortFunc(logs, func(a, b *Log) int {
		return cmp.Or(slices.Compare(a.id.Topic[:], b.id.Topic[:]), cmp.Compare(a.id.Partition, b.id.Partition))
	})
	for _, l := range logs {
		for _, d := range l.Damage() {
			all = append(all, damageHint{l.id, Span{d.From, d.To}})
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
