package partition

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/segment"
)

// cleanedSegment is a segment that the cleaner writes. It gets a new name, which no State contains before it is complete
// and durable: a start after a crash removes it.
type cleanedSegment struct {
	*segment.Files
	store    *Store
	interval int64 // index.interval.bytes
	buf      []byte
	at       int64 // position of buf in the file
	synced   int64 // bytes that are on the disk
}

// syncBytes is how much the cleaner writes between two syncs. More unsynced data would delay WAL commits.
const syncBytes = 4 << 20

// create creates the segment that replaces old and possibly the ones after it.
func (r *cleanRun) create(old *segment.Segment) (*cleanedSegment, error) {
	seg := segment.Name{Base: old.Base, Gen: old.Gen + 1}.In(r.l.dir())
	seg.OpenedMs = old.OpenedMs
	r.s.maint.Lock() // a Drop removes the directory
	defer r.s.maint.Unlock()
	if err := r.setPoints(func() {}); err != nil {
		return nil, err
	}
	if err := r.s.clearName(r.l.id, seg.Name); err != nil {
		return nil, err
	}
	// A crash may have orphaned this file: recovery finds segments only by their .log files.
	if err := r.s.fs.Remove(seg.Path + segment.AbortedSuffix); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("create segment %s: %w", seg.Path, err)
	}
	files, err := segment.Create(r.s.fs, seg)
	if err != nil {
		return nil, err
	}
	return &cleanedSegment{Files: files, store: r.s, interval: r.cfg.IndexIntervalBytes, buf: r.out[:0]}, nil
}

// end returns the size of the segment so far.
func (w *cleanedSegment) end() int64 { return w.at + int64(len(w.buf)) }

// add appends a batch.
func (w *cleanedSegment) add(b []byte) error {
	h, err := recordbatch.ParseHeader(b)
	if err != nil {
		return fmt.Errorf("write segment %s: %w", w.Seg.Path, err)
	}
	batch := sumOf(&h)
	w.Seg.Sum = batch.Extend(w.Seg.Sum)
	w.Seg.Index(&h, w.end(), w.interval)
	w.buf = append(w.buf, b...)
	if len(w.buf) < writeBytes {
		return nil
	}
	return w.flush()
}

// flush writes the buffer to the file and starts its write-back.
func (w *cleanedSegment) flush() error {
	if err := w.store.requireRoom(int64(len(w.buf))); err != nil {
		return fmt.Errorf("write segment %s: %w", w.Seg.Path, err)
	}
	if _, err := w.Log.WriteAt(w.buf, w.at); err != nil {
		return fmt.Errorf("write segment %s: %w", w.Seg.Path, err)
	}
	if err := w.Log.SyncRange(w.at, int64(len(w.buf))); err != nil {
		return fmt.Errorf("write back segment %s: %w", w.Seg.Path, err)
	}
	w.at += int64(len(w.buf))
	w.buf = w.buf[:0]
	if w.at-w.synced >= syncBytes {
		if err := w.Log.Sync(); err != nil {
			return fmt.Errorf("sync segment %s: %w", w.Seg.Path, err)
		}
		w.synced = w.at
	}
	return w.FlushIndexes()
}

// finish makes the segment durable. It ends at offset end.
func (w *cleanedSegment) finish(end int64) error {
	if err := w.flush(); err != nil {
		return err
	}
	if err := errors.Join(w.Log.Sync(), w.SyncIndexes()); err != nil {
		return fmt.Errorf("sync segment %s: %w", w.Seg.Path, err)
	}
	w.Close()
	w.Seg.Publish(w.at, end, true)
	return nil
}

// discard removes the unfinished segment.
func (w *cleanedSegment) discard() error {
	w.Close()
	return w.remove()
}

func (w *cleanedSegment) remove() error { return segment.Remove(w.store.fs, w.Seg.Path) }

// eachBatch reads a segment and calls fn for each batch until it returns false.
func (r *cleanRun) eachBatch(s *segment.Segment, fn func(b recordbatch.Batch) (more bool, err error)) error {
	end, sum := s.End.Load(), uint32(0)
	for at := s.Base; at < end; {
		if f := s.FlawFrom(at); f != nil && f.To <= r.l.Start() { // trimmed
			at = f.To
			continue
		}
		var err error
		if r.in, err = r.l.readSegment(s, r.in[:0], at, end, cleanBytes, true); errors.Is(err, errGap) {
			break
		} else if err != nil {
			return r.l.segmentError(r.list, at, err)
		}
		for b, err := range recordbatch.Batches(r.in) {
			if err != nil {
				return fmt.Errorf("%w: %w", ErrCorrupt, err)
			}
			if more, err := fn(b); !more || err != nil {
				return err
			}
			batch := sumOf(&b.Header)
			sum = batch.Extend(sum)
			at = b.LastOffset() + 1
		}
		if err := r.pace.spend(len(r.in) + r.written); err != nil {
			return err
		}
		r.written = 0
	}
	if len(s.Flaws()) > 0 {
		return nil
	}
	return checkSum(s.Path, s.Sum, sum)
}

// checkSum compares the checksum of a whole segment with the recorded one, if there is one. The CRC of a batch does not
// cover its offset, and among gaps a wrong offset may go unnoticed.
func checkSum(path string, recorded, found uint32) error {
	if recorded != 0 && recorded != found {
		return fmt.Errorf("segment %s has checksum %08x, %08x was recorded: %w", path, found, recorded, ErrCorrupt)
	}
	return nil
}

// changes reports whether a segment has a record that does not survive.
func (r *cleanRun) changes(s *segment.Segment) (found bool, err error) {
	err = r.eachBatch(s, func(b recordbatch.Batch) (more bool, err error) {
		if b.LastOffset() >= r.clean {
			return false, nil
		}
		if b.Control() {
			found = b.BaseOffset < r.purge
			return !found, nil
		}
		if b.Transactional() {
			found = true
			return false, nil
		}
		for rec, err := range recordbatch.Records(b.Bytes, 0) {
			if err == nil && !r.survives(rec) {
				found = true
				return false, nil
			}
		}
		return true, nil
	})
	return found, err
}

// copySegment appends the surviving records of a segment to w.
func (r *cleanRun) copySegment(w *cleanedSegment, s *segment.Segment) error {
	return r.eachBatch(s, func(b recordbatch.Batch) (bool, error) {
		before := w.end()
		err := r.copyBatch(w, &b)
		r.written += int(w.end() - before)
		return true, err
	})
}

func (r *cleanRun) copyBatch(w batchSink, b *recordbatch.Batch) error {
	if b.LastOffset() >= r.clean || b.Control() && b.BaseOffset >= r.purge {
		return w.add(b.Bytes)
	}
	aborted, err := r.aborted(b)
	if err != nil {
		return err
	}
	if aborted || b.Control() {
		r.removed += int64(b.Count)
		r.bytesRemoved += int64(len(b.Bytes))
		return nil
	}
	out, kept, err := recordbatch.Filter(r.rest[:0], b.Bytes, r.survives)
	if err != nil { // K12: the batch is intact, but neither the cleaner nor consumers can read its records
		r.s.logger.Warn("cannot compact batch", "partition", r.l.id.String(), "offset", b.BaseOffset, "error", err)
		return w.add(b.Bytes)
	}
	r.rest = out
	r.removed += int64(b.Count) - int64(kept)
	r.bytesRemoved += int64(len(b.Bytes) - len(out))
	if kept == 0 {
		return nil
	}
	recordbatch.ClearTransactional(out) // a replica that copies this may never see the marker
	return w.add(out)
}

// keepAborted writes the aborted transactions of the segments old whose markers survive to the new segment.
func (r *cleanRun) keepAborted(w *cleanedSegment, old []*segment.Segment) error {
	var kept []segment.Aborted
	for _, s := range old {
		some, err := s.AbortedFrom(r.s.fs, r.purge)
		if err != nil {
			return fmt.Errorf("read aborted transactions of %s: %w", s.Path, err)
		}
		kept = append(kept, some...)
	}
	if len(kept) == 0 {
		return nil
	}
	r.s.maint.Lock()
	defer r.s.maint.Unlock()
	if err := w.Seg.WriteAborted(r.s.fs, kept); err != nil {
		return fmt.Errorf("write aborted transactions of %s: %w", w.Seg.Path, err)
	}
	return nil
}

// publish replaces segments of the log by a finished one (K8), in the list and in a durable State.
func (r *cleanRun) publish(w *cleanedSegment, old []*segment.Segment) error {
	s, l := r.s, r.l
	s.maint.Lock()
	defer s.maint.Unlock()
	if !l.exchange(old, w.Seg) {
		return errors.Join(errAbandoned, w.remove())
	}
	if err := s.fs.SyncDir(l.dir()); err != nil {
		return fmt.Errorf("sync directory %s: %w", l.dir(), err)
	}
	return s.saveState(l)
}

// exchange replaces some consecutive segments in the list. It returns false if the list no longer contains them.
func (l *Log) exchange(old []*segment.Segment, with ...*segment.Segment) bool {
	l.segMu.Lock()
	defer l.segMu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	segs := l.segs.Load()
	if l.usable() != nil || segs == nil {
		return false
	}
	i := slices.Index(*segs, old[0])
	if i < 0 || !slices.Equal((*segs)[i:min(i+len(old), len(*segs))], old) {
		return false
	}
	next := slices.Concat((*segs)[:i], with, (*segs)[i+len(old):])
	l.version.Load().replace(l, *segs, old)
	l.segs.Store(&next)
	l.version.Store(l.version.Load().next.Load())
	return true
}
