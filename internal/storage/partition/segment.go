package partition

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"sort"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/vfs"
)

const (
	logSuffix   = ".log"
	indexSuffix = ".index"
	timeSuffix  = ".timeindex"

	// maxSegmentBytes keeps positions within 32 bits.
	maxSegmentBytes = math.MaxInt32
	// scanBlock is the number of bytes read at once when walking headers; walkBlock is used where few are expected.
	scanBlock = 64 << 10
	walkBlock = 4 << 10
)

// errSegmentGone is returned when retention has removed the file.
var errSegmentGone = errors.New("partition: segment removed")

// segmentName holds the fields encoded in a segment's file name. The cleaner replaces a segment by one of the next
// generation.
type segmentName struct {
	base int64
	gen  uint32
}

// segment is one file of a log, with its two indexes. Only the last segment of a log grows, and only the maintenance
// writes to it.
type segment struct {
	segmentName
	path     string // without suffix
	openedMs int64  // when this process created the segment or found it

	end   atomic.Int64 // exclusive; of the last segment: the synced end
	size  atomic.Int64 // bytes; of the last segment: synced
	maxTs atomic.Int64 // largest batch timestamp; noMaxTs until prepared
	gaps  atomic.Bool  // compaction may have removed batches (K1)
	sum   uint32       // checksum of a segment that the cleaner has written, see BatchSum.Extend; 0 for others
	hint  atomic.Pointer[readHint]

	mu          sync.Mutex // held while the indexes are prepared or repaired; guards the next two fields
	growing     bool       // the maintenance is adding to the indexes, so they must not be repaired
	unindexable bool       // a repair has found the segment itself damaged

	prepared atomic.Bool  // the end of the indexes was checked against the file since the start
	entries  atomic.Int64 // of both indexes
	aborts   atomic.Int32 // whether there is a file of aborted transactions; see abortsUnknown

	w indexWriter // used by the maintenance while the segment is growing or new, else guarded by mu
}

const noMaxTs = math.MinInt64

// readHint is where the last read ended. It lets the same consumer's next read skip the search.
type readHint struct{ offset, position int64 }

func newSegment(dir string, base int64) *segment { return segmentName{base: base}.segment(dir) }

// segment returns the segment with this name in dir.
func (n segmentName) segment(dir string) *segment {
	name := fmt.Sprintf("%020d", n.base)
	if n.gen > 0 {
		name += fmt.Sprintf("-%d", n.gen)
	}
	s := &segment{segmentName: n, path: filepath.Join(dir, name)}
	s.maxTs.Store(noMaxTs)
	s.w.maxTs = noMaxTs
	return s
}

// setGrowing marks the beginning or the end of a write to the segment. It waits for a repair of the indexes.
func (s *segment) setGrowing(growing bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.growing = growing
}

// segmentOf returns the index of the last segment whose base is <= offset, or -1.
func segmentOf(segs []*segment, offset int64) int {
	return sort.Search(len(segs), func(i int) bool { return segs[i].base > offset }) - 1
}

// dir returns the directory of the partition's segments.
func (l *Log) dir() string { return l.store.partitionDir(l.id) }

// segments returns the segments, oldest first. The first call reads them from the directory.
func (l *Log) segments() ([]*segment, error) {
	if p := l.segs.Load(); p != nil {
		return *p, nil
	}
	l.segMu.Lock()
	defer l.segMu.Unlock()
	if p := l.segs.Load(); p != nil {
		return *p, nil
	}
	for range readAttempts {
		l.mu.Lock()
		start, segEnd, active, gen, recorded, err := l.start.Load(), l.segEnd.Load(), l.active, l.viewGen, l.recorded, l.usable()
		l.mu.Unlock()
		if err != nil {
			return nil, err
		}
		segs, err := l.listSegments(start, segEnd, active, recorded)
		l.mu.Lock()
		same := gen == l.viewGen
		if same && err == nil {
			l.segs.Store(&segs)
		}
		l.mu.Unlock()
		if !same { // the list is from before a Reset
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("open segments of %s: %w", l.id, err)
		}
		return segs, nil
	}
	return nil, fmt.Errorf("open segments of %s: the log changed on every attempt", l.id)
}

// listSegments reads the directory, removes segments above the synced end and leftovers of the cleaner, and truncates the
// last segment to the synced end.
func (l *Log) listSegments(start, segEnd int64, active activeMark, recorded []sealedFile) ([]*segment, error) {
	names, err := segmentNames(l.store.fs, l.dir())
	if err != nil {
		return nil, err
	}
	names, old := currentSegments(names, recorded, active.base)
	if len(old) > 0 {
		// The record that made them obsolete must be durable first.
		if err := l.store.syncWAL(); err != nil {
			return nil, err
		}
		for _, name := range old {
			if err := removeSegment(l.store.fs, name.segment(l.dir()).path); err != nil {
				return nil, err
			}
		}
	}
	if err := checkCover(names, start, segEnd, active); err != nil || active.base < 0 {
		return nil, err
	}
	segs := make([]*segment, len(names))
	for i, name := range names {
		segs[i] = name.segment(l.dir())
		info, err := l.store.fs.Stat(segs[i].path + logSuffix)
		if err != nil {
			return nil, err
		}
		segs[i].size.Store(info.Size())
		if i+1 == len(names) {
			break
		}
		segs[i].end.Store(names[i+1].base)
		if f := findSealed(recorded, name.base); f != nil {
			if f.bytes != info.Size() || f.end != names[i+1].base {
				return nil, fmt.Errorf("segment %s has %d bytes, %d were recorded up to offset %d: %w", segs[i].path, info.Size(), f.bytes, f.end, ErrCorrupt)
			}
			segs[i].gaps.Store(true)
			segs[i].sum = f.sum
		}
	}
	last := segs[len(segs)-1]
	last.openedMs = l.store.opts.Now().UnixMilli()
	last.end.Store(segEnd)
	last.gaps.Store(last.base < l.verbatim.Load())
	return segs, errors.Join(cutSegment(l.store.fs, last, active.bytes), cutAborted(l.store.fs, last, segEnd))
}

// checkCover returns ErrCorrupt if the segments do not reach from the log start to the active one.
func checkCover(names []segmentName, start, segEnd int64, active activeMark) error {
	if active.base < 0 {
		if start < segEnd {
			return fmt.Errorf("log starts at %d, but no segment is recorded: %w", start, ErrCorrupt)
		}
		return nil
	}
	if n := len(names); n == 0 || names[n-1].base != active.base || names[0].base > start {
		return fmt.Errorf("segments do not cover %d to %d: %w", start, active.base, ErrCorrupt)
	}
	return nil
}

// currentSegments separates the segments of a log whose last one begins at active from old ones: those after the last
// one, and those that the cleaner has replaced or not finished.
func currentSegments(names []segmentName, recorded []sealedFile, active int64) (current, old []segmentName) {
	for _, name := range names {
		f := findSealed(recorded, name.base)
		if name.base <= active && (f == nil && name.gen == 0 || f != nil && f.segmentName == name) {
			current = append(current, name)
		} else {
			old = append(old, name)
		}
	}
	return current, old
}

// findSealed returns the recorded segment that covers offset, or nil.
func findSealed(recorded []sealedFile, offset int64) *sealedFile {
	i := sort.Search(len(recorded), func(i int) bool { return recorded[i].end > offset })
	if i == len(recorded) || recorded[i].base > offset {
		return nil
	}
	return &recorded[i]
}

// cutSegment truncates a segment to its last synced end.
func cutSegment(fsys vfs.FS, s *segment, size int64) error {
	was := s.size.Swap(size)
	if was < size {
		return fmt.Errorf("segment %s has %d bytes, %d were synced: %w", s.path, was, size, ErrCorrupt)
	}
	if was == size {
		return nil
	}
	f, err := fsys.OpenFile(s.path+logSuffix, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	err = f.Truncate(size)
	return errors.Join(err, f.Close())
}

// segmentNames returns the segments in dir, ordered by base offset. A missing directory has none.
func segmentNames(fsys vfs.FS, dir string) ([]segmentName, error) {
	entries, err := fsys.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var names []segmentName
	for _, e := range entries {
		if name, ok := parseSegmentName(e.Name()); ok {
			names = append(names, name)
		}
	}
	return names, nil // ReadDir sorts by name, and all base offsets have the same length
}

func parseSegmentName(file string) (name segmentName, ok bool) {
	file, ok = strings.CutSuffix(file, logSuffix)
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
	return segmentName{base: base, gen: uint32(gen)}, true
}

// removeSegment deletes the files of a segment. The .log file is removed last, so that an interrupted removal is detected.
func removeSegment(fsys vfs.FS, path string) error {
	for _, suffix := range []string{abortedSuffix, timeSuffix, indexSuffix, logSuffix} {
		if err := fsys.Remove(path + suffix); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// scan reads the batch headers in [from, to) of the segment and calls fn for each until it returns false. from and to
// are positions of batches.
func (h *segmentFiles) scan(from, to int64, fn func(hdr *recordbatch.Header, position int64) bool) error {
	return h.scanBy(scanBlock, from, to, fn)
}

// scanBy is scan with reads of at most size bytes.
func (h *segmentFiles) scanBy(size, from, to int64, fn func(hdr *recordbatch.Header, position int64) bool) error {
	buf := getScanBuffer()
	defer putScanBuffer(buf)
	var block []byte
	var blockAt int64
	next := int64(-1)
	for pos := from; pos < to; {
		if pos < blockAt || pos+recordbatch.HeaderSize > blockAt+int64(len(block)) {
			if to-pos < recordbatch.HeaderSize {
				return fmt.Errorf("read segment %s at position %d of %d: %w", h.seg.path, pos, to, ErrCorrupt)
			}
			block, blockAt = (*buf)[:min(size, to-pos)], pos
			if err := h.readAt(block, pos); err != nil {
				return err
			}
		}
		hdr, err := recordbatch.ParseHeader(block[pos-blockAt:])
		if err != nil || hdr.BaseOffset < next || hdr.BaseOffset < h.seg.base || pos+int64(hdr.Size()) > to {
			return fmt.Errorf("read segment %s at position %d: %w", h.seg.path, pos, ErrCorrupt)
		}
		if !fn(&hdr, pos) {
			return nil
		}
		next = hdr.LastOffset() + 1
		pos += int64(hdr.Size())
	}
	return nil
}

func (h *segmentFiles) readAt(p []byte, pos int64) error {
	n, err := h.log.ReadAt(p, pos)
	if n == len(p) {
		return nil
	}
	if err == nil || errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return fmt.Errorf("read segment %s at position %d: %w: %w", h.seg.path, pos, ErrCorrupt, err)
}

// locate finds the first batch whose last offset is >= offset. The position is -1 if there is none.
func (h *segmentFiles) locate(offset int64) (hdr recordbatch.Header, position int64, err error) {
	from, to := int64(-1), h.seg.size.Load()
	if hint := h.seg.hint.Load(); hint != nil && hint.offset == offset && hint.position < to {
		from = hint.position
	} else if from, err = h.lookupOffset(offset); err != nil {
		return hdr, -1, err
	}
	position = -1
	err = h.scanBy(walkBlock, from, to, func(x *recordbatch.Header, pos int64) bool {
		if x.LastOffset() < offset {
			return true
		}
		hdr, position = *x, pos
		return false
	})
	return hdr, position, err
}

// errGap is returned when compaction has removed all batches from an offset to the end of the segment. The next segment, or
// the WAL, has the next batch.
var errGap = errors.New("partition: compaction removed the remaining batches of the segment")

// first finds the first batch whose last offset is >= from. It returns errGap if compaction left none in this segment,
// and ErrCorrupt if records are missing that compaction cannot have removed (K1).
func (l *Log) first(h *segmentFiles, from int64) (hdr recordbatch.Header, position int64, err error) {
	hdr, position, err = h.locate(from)
	if err == nil && position >= 0 && hdr.LastOffset() >= h.seg.end.Load() { // a reader would wait for the rest of it
		err = fmt.Errorf("segment %s has a batch up to offset %d, but the segment ends at %d: %w",
			h.seg.path, hdr.LastOffset(), h.seg.end.Load(), ErrCorrupt)
	}
	if err != nil || position >= 0 && hdr.BaseOffset <= from {
		return hdr, position, err
	}
	next := hdr.BaseOffset
	if position < 0 {
		next = h.seg.end.Load()
	}
	switch {
	case position < 0 && next <= from: // the segment before had only a gap, and this one is still empty
		return hdr, -1, errGap
	case !h.seg.gaps.Load() || next > l.verbatim.Load():
		return hdr, -1, fmt.Errorf("segment %s has no batch with offset %d: %w", h.seg.path, from, ErrCorrupt)
	case position < 0:
		return hdr, -1, errGap
	}
	return hdr, position, nil
}

// readSegment implements Read within one segment.
func (l *Log) readSegment(s *segment, dst []byte, from, limit int64, maxBytes int, minOne bool) ([]byte, error) {
	h, err := l.store.files.open(s)
	if err != nil {
		return dst, err
	}
	defer l.store.files.release(h)
	first, pos, err := l.first(h, from)
	if err != nil {
		return dst, err
	}
	if first.LastOffset() >= limit {
		return dst, nil
	}
	n := int64(maxBytes)
	if int64(first.Size()) > n {
		if !minOne {
			return dst, nil
		}
		n = int64(first.Size())
	}
	if int64(first.Size()) > n/2 {
		n = int64(first.Size()) // a second batch is unlikely to fit, so do not read part of it
	}
	n = min(n, s.size.Load()-pos)
	begin := len(dst)
	dst = grow(dst, int(n))
	if err := h.readAt(dst[begin:], pos); err != nil {
		return dst[:begin], err
	}
	end, next, err := l.complete(s, dst, begin, first.BaseOffset, limit)
	if err != nil {
		return dst[:begin], fmt.Errorf("read segment %s at position %d: %w", s.path, pos, err)
	}
	s.hint.Store(&readHint{offset: next, position: pos + int64(end-begin)})
	return dst[:end], nil
}

// complete verifies the batches in b from position at on, where the batch with offset next begins. It returns the end of
// the last complete one below limit, and the offset after it. It returns ErrCorrupt if the first one is damaged.
func (l *Log) complete(s *segment, b []byte, at int, next, limit int64) (end int, nextOffset int64, err error) {
	gapsTo := int64(-1)
	if s.gaps.Load() {
		gapsTo = l.verbatim.Load()
	}
	for begin := at; len(b)-at >= recordbatch.HeaderSize; {
		hdr, err := recordbatch.ParseHeader(b[at:])
		if err == nil && (hdr.BaseOffset < next || hdr.BaseOffset > next && hdr.BaseOffset > gapsTo) {
			err = fmt.Errorf("batch %d where %d was expected", hdr.BaseOffset, next)
		}
		if err == nil {
			if at+hdr.Size() > len(b) || hdr.LastOffset() >= limit {
				break
			}
			_, err = recordbatch.VerifyCRC(b[at:]) // the bytes are in the CPU cache, so this is cheap
		}
		if err != nil && at > begin {
			break // the batches before it are good; the next read reports this one
		}
		if err != nil {
			return begin, next, fmt.Errorf("%w: %w", ErrCorrupt, err)
		}
		at += hdr.Size()
		next = hdr.LastOffset() + 1
	}
	return at, next, nil
}

// grow extends b by n bytes with undefined content.
func grow(b []byte, n int) []byte {
	if cap(b)-len(b) >= n {
		return b[:len(b)+n]
	}
	out := make([]byte, len(b)+n, max(len(b)+n, 2*cap(b)))
	copy(out, b)
	return out
}
