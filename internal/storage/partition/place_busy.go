package partition

import (
	"fmt"
	"os"
	"slices"

	"github.com/chronik-io/chronik/internal/storage/segment"
	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// publishBusy is the maintenance of busy logs. It publishes what they have committed, which is cheap for placed batches, begins
// placing where it can, and keeps their States recent (W12).
func (s *Store) publishBusy() error {
	s.mu.Lock()
	logs := slices.Clone(s.placing.busy)
	s.mu.Unlock()
	if len(logs) == 0 {
		return nil
	}
	if s.placing.room.Load() < 0 {
		s.checkSpace()
	}
	var due, waiting []*Log
	for _, l := range logs {
		switch on, wants := l.reviewPlacer(); {
		case on:
			due = append(due, l)
		case wants:
			waiting = append(waiting, l)
		}
	}
	spare := s.opts.placingLogs() - int(s.placing.files.Load())
	due = append(due, waiting[:max(0, min(spare, len(waiting)))]...)
	if s.noSpace.Load() {
		return nil
	}
	err := s.writeTails(due)
	for i := 0; i < len(due) && (err == nil || isDamage(err)); i++ {
		err = worse(err, s.continuePlacing(due[i]))
	}
	return err
}

// reviewPlacer ends placing if the log is no longer busy, and frees what it does not need any more. It reports whether the log
// is placing, or else whether it wants to begin.
func (l *Log) reviewPlacer() (on, wants bool) {
	s := l.store
	var unused vfs.File
	defer func() { s.closePlaced(unused) }() // without the lock
	l.mu.Lock()
	defer l.mu.Unlock()
	p := l.place
	if p == nil {
		return false, false
	}
	busy := l.usable() == nil && l.damaged == nil && l.mayPlace() && s.opts.Now().Before(p.busyUntil)
	p.on = p.on && busy
	if p.on || p.fileSeq > s.wal.DurableSeq() || l.hungWrite() != nil {
		return p.on, false
	}
	unused, p.file = p.file, nil
	if !busy {
		l.place = nil
		s.mu.Lock()
		s.placing.busy = slices.DeleteFunc(s.placing.busy, func(other *Log) bool { return other == l })
		s.mu.Unlock()
	}
	return false, busy
}

// closePlaced closes the file of a placer, if there is one.
func (s *Store) closePlaced(f vfs.File) {
	if f != nil {
		_ = f.Close() // everything that a record refers to was synced
		s.placing.files.Add(-1)
	}
}

// closePlacers closes the files of all placers. The WAL is closed.
func (s *Store) closePlacers() {
	s.mu.Lock()
	logs := slices.Clone(s.placing.busy)
	s.mu.Unlock()
	for _, l := range logs {
		var f vfs.File
		l.mu.Lock()
		if p := l.place; p != nil {
			f, p.file, p.on = p.file, nil, false
		}
		l.mu.Unlock()
		s.closePlaced(f)
	}
}

// continuePlacing writes the State that a busy log needs to begin placing, or that is due while it does.
func (s *Store) continuePlacing(l *Log) error {
	if !s.fitsWAL(0, 0) { // the rest of the WAL is for the States that free it
		return nil
	}
	s.maint.Lock()
	defer s.maint.Unlock()
	l.mu.Lock()
	p := l.place
	if p != nil && p.file == nil && l.canBeginPlacing() {
		l.mu.Unlock()
		return s.beginPlacing(l)
	}
	defer l.mu.Unlock()
	if p == nil || !p.on || l.usable() != nil || l.active.bytes-p.saved < s.opts.Place.StateBytes {
		return nil
	}
	return s.enqueueState(l, 0, nil)
}

// canBeginPlacing reports whether the position of the next batch follows from the active segment and the view. The caller holds mu.
func (l *Log) canBeginPlacing() bool {
	return l.usable() == nil && l.damaged == nil && l.mayPlace() && l.active.bytes > 0 && (len(l.view) == 0 || !l.view[0].carried())
}

// beginPlacing opens the active segment and writes the State that names it (W5). Store.maint is held, so no materializer is
// running, and the log cannot get another active segment.
func (s *Store) beginPlacing(l *Log) error {
	start, f, err := l.openActive()
	if isDamage(err) {
		l.setDamaged(err)
	}
	if f == nil {
		return err
	}
	s.placing.files.Add(1)
	defer func() { s.closePlaced(f) }()
	l.mu.Lock()
	defer l.mu.Unlock()
	p := l.place
	if p == nil || !l.canBeginPlacing() || l.active.base != start.base || l.rollIsDue(start) {
		return nil
	}
	if err := s.enqueueState(l, 0, nil); err != nil {
		return err
	}
	p.on, p.start, p.file, f = true, start, f, nil
	return nil
}

// openActive opens the last segment with a descriptor outside the cache. It returns no file if there is no segment.
func (l *Log) openActive() (start segmentStart, _ vfs.File, _ error) {
	s := l.store
	segs, err := l.segments()
	if err != nil || len(segs) == 0 {
		return start, nil, err
	}
	last := segs[len(segs)-1]
	h, err := s.files.OpenUnchecked(last)
	if err != nil {
		return start, nil, err
	}
	start, err = readSegmentStart(h)
	s.files.Release(h)
	if err != nil {
		return start, nil, err
	}
	f, err := s.fs.OpenFile(last.Path+segment.LogSuffix, os.O_RDWR, 0)
	if err != nil {
		return start, nil, fmt.Errorf("open segment of %s: %w", l.id, err)
	}
	return start, f, nil
}

// rollIsDue reports whether a batch of the view is due to begin the next segment (W7). The caller holds mu.
func (l *Log) rollIsDue(start segmentStart) bool {
	position := l.active.bytes
	for i := range l.view {
		if start.endsBefore(&l.view[i], position, l.cfg, l.store.opts.Now) {
			return true
		}
		position += l.view[i].size()
	}
	return false
}
