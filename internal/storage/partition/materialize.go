package partition

import (
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/segment"
)

const (
	// writeBytes is the number of bytes written to a segment at once.
	writeBytes = 512 << 10
	// writeAlign is the alignment of the end of such a write in the file. So no page is written twice, and the kernel
	// can use large pages.
	writeAlign = 64 << 10
	// materializeStep is how many entries of the view are copied before the lock is released.
	materializeStep = 4096
	// Arguments of materializeSome.
	allBytes = math.MaxInt64
	noSeal   = -1
)

// errAbandoned is returned when a change of the log has invalidated the written data.
var errAbandoned = errors.New("partition: log changed while a segment was written")

// materializer moves the batches of one log from the WAL to its segments. Store.maint is held during its lifetime, which
// ends with conclude. Those of different logs may write at the same time.
type materializer struct {
	l        *Log
	segs     []*segment.Segment
	known    int              // number of segs that were already published
	h        *segment.Files   // of the last segment, until close
	last     *segment.Segment // the one that is written to
	cfg      LogConfig
	buf      []byte
	at       int64 // position of buf in the file
	left     int64 // bytes still to take from the WAL
	created  []*segment.Segment
	dirs     []string     // directories that must be synced before the created segments are published
	done     []segmentEnd // segments sealed so far
	next     int64        // offset after the last batch written
	gaps     bool         // the last segment may have gaps
	start    segmentStart // of the last segment
	unsynced bool         // something was written to the last segment since its last sync
	gen      uint32       // the log's viewGen at the start
}

// segmentEnd is the new end of a segment, to be published.
type segmentEnd struct {
	seg  *segment.Segment
	size int64
	end  int64
	gaps bool
}

// materialize writes the log's batches below its high watermark to segments, syncs them, and removes them from the
// view. Store.maint is held.
func (s *Store) materialize(l *Log) error { return s.materializeSome(l, allBytes, noSeal) }

// materializeSome is materialize that stops once it has written enough bytes. It also seals the last segment if that
// begins below offset seal. Store.maint is held.
func (s *Store) materializeSome(l *Log, enough, seal int64) error {
	turns := []turn{{l: l, enough: enough, seal: seal}}
	s.takeTurns(turns)
	return turns[0].err
}

// writeSegments writes and syncs the files for materializeSome. Unless there was nothing to write or an error, it returns a
// materializer, which the caller must conclude. Store.maint is held.
func (s *Store) writeSegments(l *Log, enough, seal int64) (*materializer, error) {
	if err := s.trimLog(l); err != nil {
		return nil, err
	}
	if err := s.admitSegmentWrite(l, enough); err != nil {
		return nil, fmt.Errorf("materialize %s: %w", l.id, err)
	}
	segs, err := l.segments()
	if err != nil {
		return nil, err
	}
	m := &materializer{l: l, segs: segs[:len(segs):len(segs)], known: len(segs), left: enough}
	l.mu.Lock()
	m.gen = l.viewGen
	active, dirty := l.active, l.dirty
	m.cfg, m.next = *l.cfg, l.segEnd.Load()
	bound := min(l.hw.Load(), l.durable.Load())
	err = l.usable()
	l.mu.Unlock()
	mustSeal := active.base < seal && active.bytes > 0
	if err != nil || m.next >= bound && !mustSeal || dirty { // if dirty again, segs may be from before a Reset
		return nil, err
	}
	from := m.next
	err = m.open(active)
	for err == nil && m.left > 0 {
		if err = s.ending(); err != nil {
			break
		}
		var n int
		if n, err = m.step(bound); n == 0 {
			break
		}
	}
	sealed := err == nil && m.h != nil && m.h.Seg.Base < seal && m.at+int64(len(m.buf)) > 0
	if sealed {
		sealed, err = m.mayRoll(m.next)
	}
	if sealed {
		err = m.roll(m.next) // the new segment is empty until the next write
	}
	if err == nil && (m.next > from || sealed) {
		err = m.finish()
	}
	if err == nil && m.next > from {
		err = l.indexAborted(m.segs, from, m.next)
	}
	m.close()
	if err != nil || m.next == from && !sealed {
		return nil, m.conclude(err)
	}
	return m, nil
}

// close releases the files and the buffer, so that the other logs of a group can use them.
func (m *materializer) close() {
	if m.h != nil {
		m.l.store.files.Release(m.h)
	}
	m.l.store.buffers.put(m.buf)
	m.h, m.buf = nil, nil
}

// conclude ends the work of a closed materializer. After an error it removes what was written.
func (m *materializer) conclude(err error) error {
	if err != nil {
		err = m.abandon(err)
	}
	if m.known > 0 {
		m.segs[m.known-1].SetGrowing(false)
	}
	return err
}

// open takes a buffer and opens the last segment, if there is one, to continue it. The caller must call close, even after
// an error.
func (m *materializer) open(active activeMark) (err error) {
	m.buf = m.l.store.buffers.take()
	if active.base < 0 {
		return nil
	}
	last := m.segs[len(m.segs)-1]
	last.SetGrowing(true)
	m.last = last
	if m.h, err = m.l.store.files.Open(last); err != nil {
		return err
	}
	m.at, m.gaps = last.Size.Load(), last.Gaps.Load()
	m.start, err = readSegmentStart(m.h)
	return err
}

// cutRest truncates a segment that is being sealed after its last batch. Placed batches that were truncated leave extra
// bytes there, and so does an abandoned attempt that cannot reopen the file.
func (m *materializer) cutRest() error {
	size, err := m.h.Log.Size()
	if err == nil && size > m.at {
		err = m.h.Log.Truncate(m.at)
	}
	if err != nil {
		return fmt.Errorf("truncate segment %s: %w", m.h.Seg.Path, err)
	}
	return nil
}

// step writes the next batches, starting at m.next, and returns how many it wrote. All of them end below bound.
func (m *materializer) step(bound int64) (int, error) {
	l := m.l
	l.mu.Lock()
	if err := l.usable(); err != nil {
		l.mu.Unlock()
		return 0, err
	}
	if l.viewGen != m.gen { // batches from after a Reset must not be written to older files
		l.mu.Unlock()
		return 0, errAbandoned
	}
	i := l.find(m.next)
	some := append([]entry(nil), l.view[i:min(len(l.view), i+materializeStep)]...)
	l.mu.Unlock()
	n := 0
	for n < len(some) && some[n].last() < bound && m.left > 0 {
		if some[n].placed() {
			if err := m.adopt(&some[n]); err != nil {
				return 0, err
			}
			n++
			continue
		}
		run := n + 1
		for some[n].carried() && run < len(some) && some[run].carried() && some[run].last() < bound {
			run++
		}
		before := len(m.buf)
		var err error
		if m.buf, _, err = fetchForSegment(l, m.buf, some[n:run]); err != nil {
			return 0, fmt.Errorf("materialize %s at %d: %w", l.id, some[n].base, err)
		}
		m.left -= int64(len(m.buf) - before)
		if err := m.place(before); err != nil {
			return 0, err
		}
		n = run
	}
	return n, nil
}

// adopt indexes a placed batch, after filling the hole before it. The WAL has synced the batch.
func (m *materializer) adopt(e *entry) error {
	if err := m.write(len(m.buf)); err != nil {
		return err
	}
	if m.h == nil || m.at != int64(e.off) {
		m.l.mu.Lock()
		defer m.l.mu.Unlock()
		if m.l.viewGen != m.gen { // the batch has left the view, so it did not prevent a roll
			return errAbandoned
		}
		return fmt.Errorf("materialize %s: batch %d was placed at position %d, not %d: %w", m.l.id, e.base, e.off, m.at, ErrCorrupt)
	}
	m.h.Seg.IndexBatch(e.base, e.maxTs, m.at, e.size(), m.cfg.IndexIntervalBytes)
	m.at, m.next, m.left = m.at+e.size(), e.last()+1, m.left-e.size()
	return nil
}

// place assigns the batches in buf from index i on to the last segment, or to a new one.
func (m *materializer) place(i int) error {
	for i < len(m.buf) {
		hdr, err := recordbatch.ParseHeader(m.buf[i:])
		if err != nil {
			return fmt.Errorf("materialize %s at %d: %w: %w", m.l.id, m.next, ErrCorrupt, err)
		}
		size := hdr.Size()
		rolls, err := m.rollsBefore(&hdr, m.at+int64(i))
		if err != nil {
			return err
		}
		if rolls {
			rest := append([]byte(nil), m.buf[i:]...)
			m.buf = m.buf[:i]
			if err := m.roll(hdr.BaseOffset); err != nil {
				return err
			}
			m.buf, i = append(m.buf[:0], rest...), 0
		}
		if hdr.Gap() { // K1: in a segment, the offsets are just missing
			m.buf = slices.Delete(m.buf, i, i+size)
			m.gaps, m.next = true, hdr.LastOffset()+1
			continue
		}
		if m.start.firstTs == segment.NoMaxTs {
			m.start.firstTs = hdr.MaxTimestamp
		}
		m.h.Seg.Index(&hdr, m.at+int64(i), m.cfg.IndexIntervalBytes)
		m.next = hdr.LastOffset() + 1
		i += size
	}
	if n := len(m.buf); n >= writeBytes {
		return m.write(n - int((m.at+int64(n))%writeAlign))
	}
	return nil
}

// rollsBefore reports whether a batch begins a new segment, instead of being stored at position in the last one.
func (m *materializer) rollsBefore(hdr *recordbatch.Header, position int64) (bool, error) {
	if m.h == nil {
		return true, nil
	}
	if e := sizedEntry(hdr, hdr.LeaderEpoch); !m.start.endsBefore(&e, position, &m.cfg, m.l.store.opts.Now) {
		return false, nil
	}
	return m.mayRoll(hdr.BaseOffset)
}

// mayRoll ends placing, and reports whether the last segment may end at offset: no later batch is placed in it (W7).
func (m *materializer) mayRoll(offset int64) (bool, error) {
	end, _, err := m.l.settlePlaced()
	return err == nil && end <= offset, err
}

// write writes the first n bytes of buf to the file and starts their write-back.
func (m *materializer) write(n int) error {
	if n == 0 {
		return nil
	}
	if err := m.l.store.writePaced(m.h.Log, m.buf[:n], m.at); err != nil {
		return err
	}
	m.at, m.unsynced = m.at+int64(n), true
	m.buf = m.buf[:copy(m.buf, m.buf[n:])]
	return m.h.FlushIndexes()
}

// roll seals the last segment and creates the next one at offset base.
func (m *materializer) roll(base int64) error {
	s := m.l.store
	if m.h != nil {
		if err := m.write(len(m.buf)); err != nil {
			return err
		}
		if err := m.cutRest(); err != nil {
			return err
		}
		m.unsynced = true // the size, which an earlier attempt may have changed too
		if err := m.finish(); err != nil {
			return err
		}
		if err := m.h.SyncIndexes(); err != nil {
			return fmt.Errorf("sync indexes of %s: %w", m.h.Seg.Path, err)
		}
		m.done = append(m.done, segmentEnd{seg: m.h.Seg, size: m.at, end: base, gaps: m.gaps})
		s.files.Release(m.h)
		m.h = nil
	}
	dir := m.l.dir()
	first := len(m.segs) == 0
	if first {
		if err := m.takeOverDir(dir, base); err != nil {
			return err
		}
	} else if err := s.clearOffsets(m.l.id, m.segs[len(m.segs)-1].Base, base); err != nil {
		return err
	}
	seg := segment.New(dir, base)
	seg.OpenedMs = s.opts.Now().UnixMilli()
	m.created = append(m.created, seg)
	h, err := s.files.Create(seg)
	if err != nil {
		return err
	}
	m.h, m.at, m.gaps, m.unsynced = h, 0, false, true
	m.start = segmentStart{base: base, firstTs: segment.NoMaxTs, openedMs: seg.OpenedMs}
	m.segs = append(m.segs, seg)
	m.last, m.dirs = seg, append(m.dirs, dir)
	if first {
		m.dirs = append(m.dirs, filepath.Dir(dir), s.topicsDir, s.opts.Dir)
	}
	return nil
}

// takeOverDir prepares the partition's directory for a first segment at offset base. All segments
// that it finds there are obsolete.
func (m *materializer) takeOverDir(dir string, base int64) error {
	fsys := m.l.store.fs
	if err := fsys.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf("make directory of %s: %w", m.l.id, err)
	}
	names, err := segment.Names(fsys, dir)
	if err != nil {
		return fmt.Errorf("list directory of %s: %w", m.l.id, err)
	}
	m.l.store.removeLater(m.l.id, segmentsIn(dir, names))
	// The old segment before base may have offsets above it. It must not stand in for the new
	// segment if that is lost.
	first := base
	for _, name := range names {
		if name.Base < base {
			first = name.Base
		}
	}
	return m.l.store.clearOffsets(m.l.id, first, base)
}

// finish writes and syncs the rest of the last segment.
func (m *materializer) finish() error {
	if err := m.write(len(m.buf)); err != nil {
		return err
	}
	if err := m.h.FlushIndexes(); err != nil {
		return err
	}
	if m.unsynced {
		if err := m.h.Log.Sync(); err != nil {
			return fmt.Errorf("sync segment %s: %w", m.h.Seg.Path, err)
		}
	}
	m.unsynced = false
	m.evict()
	return nil
}

// evict removes what a follower has just written from the page cache, unless consumers or the cleaner will read it. That
// leaves the cache to the partitions that this node leads, and the next write reuses the pages. The first and the last
// block of the file stay, because the next write needs them.
func (m *materializer) evict() {
	if m.l.fetched.Swap(false) || !m.l.follower.Load() || m.cfg.Compact {
		return
	}
	from, to := max(m.h.Seg.Size.Load(), segment.ScanBlock)&^(writeAlign-1), m.at&^(writeAlign-1)
	if from < to {
		m.h.Log.Evict(from, to-from)
	}
}

// publish makes the batches in segments visible to readers and removes them from the view.
func (m *materializer) publish() error {
	l := m.l
	l.segMu.Lock()
	defer l.segMu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.usable(); err != nil {
		return err
	}
	if l.viewGen != m.gen {
		return errAbandoned
	}
	m.show()
	l.dropViewFront(l.find(m.next))
	l.forgetEnded()
	return nil
}

// show adds the written data to the log's segments. The caller holds the log's segMu and mu.
func (m *materializer) show() {
	for _, d := range append(m.done, segmentEnd{seg: m.last, size: m.at, end: m.next, gaps: m.gaps}) {
		d.seg.Publish(d.size, d.end, d.gaps)
	}
	m.l.segs.Store(&m.segs)
	m.l.active = m.mark()
	m.l.segEnd.Store(m.next)
}

// mark identifies what was written to the last segment.
func (m *materializer) mark() activeMark { return activeMark{base: m.last.Base, bytes: m.at} }

// abandon removes what was written and not published. The batches are still in the view.
func (m *materializer) abandon(cause error) error {
	s := m.l.store
	for _, seg := range m.created {
		s.files.Forget(seg)
		if err := segment.Remove(s.fs, seg.Path); err != nil {
			s.logger.Warn("cannot remove an unfinished segment", "segment", seg.Path, "error", err)
		}
	}
	if n := m.known; n > 0 {
		last := m.segs[n-1]
		if err := m.cutUnpublished(last); err != nil {
			s.logger.Warn("cannot truncate an unfinished segment", "segment", last.Path, "error", err)
		}
		if err := last.CutAborted(s.fs, last.End.Load()); err != nil {
			s.logger.Warn("cannot truncate an unfinished list of aborted transactions", "segment", last.Path, "error", err)
		}
		last.Unprepare()
	}
	if errors.Is(cause, errAbandoned) {
		return nil
	}
	return cause
}

// cutUnpublished truncates a segment at its published size or after the last placed batch (W6).
func (m *materializer) cutUnpublished(last *segment.Segment) error {
	files := m.l.store.files
	_, placed, err := m.l.settlePlaced()
	if err != nil {
		return err
	}
	h, err := files.OpenUnchecked(last)
	if err != nil {
		return err // the next roll or start cuts it
	}
	defer files.Release(h)
	return h.Log.Truncate(max(last.Size.Load(), placed))
}
