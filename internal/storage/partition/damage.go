package partition

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/chronik-io/chronik/internal/storage/segment"
)

// MaxDamage bounds the ranges that Log.Damage returns. Later ones appear as these end.
const MaxDamage = 64

// Damage is a range of offsets that cannot be read (F6).
type Damage struct {
	From, To int64 // To is exclusive
	Err      error // wraps ErrCorrupt
}

// damageState is what a log knows about damage, besides the flaws of its segments. Those end with the segment, whether it
// is trimmed, replaced or reset.
type damageState struct {
	scanning sync.Mutex  // held while a segment is scanned; before Log.mu in the lock order
	seen     atomic.Bool // there was damage since the start

	// Guarded by Log.mu.
	lists    []byte   // sectionLists of the last State before the start
	unlisted error    // why the directory cannot be read
	view     []Damage // of batches that are not in the published part of a segment
}

// KnownDamage reports whether a read failed because of a range that Log.Damage has already.
func KnownDamage(err error) bool { return errors.As(err, new(*segment.Flaw)) }

// Damage returns the known ranges from the log start on, in order. It reads no file.
func (l *Log) Damage() []Damage {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.ranges()
}

// ranges implements Damage. The caller holds mu.
func (l *Log) ranges() (all []Damage) {
	if !l.damage.seen.Load() {
		return nil
	}
	next := l.start.Load()
	add := func(from, to int64, err error) {
		if from, to = max(from, next), min(to, l.end.Load()); from < to && len(all) < MaxDamage {
			all, next = append(all, Damage{from, to, err}), to
		}
	}
	if segs := l.segs.Load(); segs != nil {
		for _, seg := range *segs {
			for _, f := range seg.Flaws() {
				add(f.From, f.To, f.Err)
			}
		}
	} else if err := l.damage.unlisted; err != nil {
		add(0, l.segEnd.Load(), err)
	}
	for _, d := range l.damage.view {
		add(d.From, d.To, d.Err)
	}
	return all
}

// Fault returns why the log is not intact, or nil: its records in the WAL are incomplete, and it is not served; its active segment or
// directory cannot be written, and appends fail; or it has a damaged range.
func (l *Log) Fault() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.firstFault()
}

// firstFault implements Fault. The caller holds mu.
func (l *Log) firstFault() error {
	switch ranges := l.ranges(); {
	case l.fault != nil:
		return l.fault
	case l.damaged != nil || len(ranges) == 0:
		return l.damaged
	default:
		return ranges[0].Err
	}
}

// setDamaged refuses appends until RecheckDamage finds that segments can be written again. They would fill the WAL.
func (l *Log) setDamaged(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.damaged == nil {
		l.damaged = fmt.Errorf("append to %s: %w: %w", l.id, ErrCorrupt, err)
		l.store.logger.Error("partition damaged: refusing appends", "partition", l.id.String(), "error", err)
	}
}

// RecheckDamage reads the known ranges again and ends those that are intact. Appends resume if segments can be written, and
// compaction after the last range (F7). An error means that something could not be checked.
func (l *Log) RecheckDamage(ctx context.Context) error {
	segs, err := l.segments()
	if err != nil && !isDamage(err) {
		return err
	}
	l.mu.Lock()
	refuses, from := l.damaged != nil, l.segEnd.Load()
	if view := l.damage.view; len(view) > 0 { // placed batches are published without being read
		from = min(from, view[0].From)
	}
	l.mu.Unlock()
	if n := len(segs); n > 0 && segs[n-1].ListLost() {
		if err := l.replaceEmpty(segs[n-1]); err != nil && !isDamage(err) {
			return err
		}
	}
	for i, seg := range segs {
		if seg.End.Load() <= from && (len(seg.Flaws()) > 0 || refuses && i == len(segs)-1) {
			if err := l.scanSegment(ctx, seg, !refuses || i < len(segs)-1); err != nil {
				return err
			}
		}
	}
	if _, err := l.FindDamage(ctx, from, l.End()+1); err != nil {
		return err
	}
	if refuses {
		if err := l.resumeAppends(); err != nil && !isDamage(err) {
			return err
		}
	}
	if l.Fault() == nil {
		l.store.needClean(l)
	}
	return nil
}

// replaceEmpty creates the active segment again if it is missing and had no records. No trim or repair would replace it.
func (l *Log) replaceEmpty(seg *segment.Segment) error {
	s := l.store
	s.maint.Lock()
	defer s.maint.Unlock()
	l.mu.Lock()
	empty := l.usable() == nil && l.active == activeMark{base: seg.Base}
	l.mu.Unlock()
	if !empty {
		return nil
	}
	f, err := s.fs.OpenFile(seg.Path+segment.LogSuffix, os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	dir := l.dir()
	err = errors.Join(f.Close(), s.syncDirs([]string{dir, filepath.Dir(dir), s.topicsDir, s.opts.Dir}))
	s.stopIfFailed(err)
	return err
}

// resumeAppends ends the refusal of appends if the log's batches can go to segments.
func (l *Log) resumeAppends() error {
	s := l.store
	if err := l.CheckDir(); err != nil {
		return err
	}
	s.maint.Lock()
	defer s.maint.Unlock()
	if err := s.materialize(l); err != nil {
		s.stopIfFailed(err)
		return err
	}
	if segs := l.segs.Load(); segs != nil && len(*segs) > 0 { // there may have been nothing to write
		h, err := s.files.Open((*segs)[len(*segs)-1])
		if err != nil {
			return err
		}
		s.files.Release(h)
	}
	l.mu.Lock()
	l.damaged = nil
	l.mu.Unlock()
	s.requeue(l, nil)
	return nil
}

// CheckDir creates the log's directory if it is missing. It returns ErrCorrupt if no file can be created there.
func (l *Log) CheckDir() error {
	s := l.store
	s.maint.Lock() // a Drop removes the directory
	defer s.maint.Unlock()
	l.mu.Lock()
	err := l.gone
	l.hadFiles = true
	l.mu.Unlock()
	if err != nil {
		return err
	}
	if err := s.fs.MkdirAll(l.dir(), 0o755); err != nil {
		return err
	}
	f, err := s.fs.OpenFile(filepath.Join(l.dir(), "probe"), os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	_, err = s.fs.ReadDir(l.dir())
	return errors.Join(err, f.Close(), s.fs.Remove(f.Name()))
}
