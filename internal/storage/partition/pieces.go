package partition

import (
	"fmt"
	"math"
	"slices"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/segment"
)

// piece is a part of a log that retention deletes as a whole: a segment, or a segment's worth of records that are only
// in the WAL.
type piece struct {
	end   int64 // exclusive
	bytes int64
	maxTs int64 // largest timestamp in ms; if no record has one, the time of the last write
	open  bool  // the last piece, which retention by size keeps
}

// unknownAge is the timestamp of a damaged segment. It expires with the next piece (F7).
const unknownAge = math.MaxInt64 - 1

// filedPieces are the pieces of a log's segments at one time.
type filedPieces struct {
	segs   *[]*segment.Segment // every write to segments replaces this list
	pieces []piece
	err    error
	// modifiedMs has the times of the last writes to sealed segments without timestamps.
	modifiedMs map[*segment.Segment]int64
}

// readFiledPieces reads the pieces of the segments. It needs no lock, which matters because it opens each of them after a start.
func (l *Log) readFiledPieces() filedPieces {
	f := filedPieces{modifiedMs: map[*segment.Segment]int64{}}
	f.read(l)
	return f
}

func (f *filedPieces) read(l *Log) {
	if _, f.err = l.segments(); f.err == nil {
		f.segs = l.segs.Load()
		f.pieces, f.err = l.segmentPieces(f.modifiedMs)
	}
}

// pieces returns the parts of the log. It uses filed unless the segments have changed since; those that were there already
// are not read again. Store.maint is held.
func (l *Log) pieces(cfg *LogConfig, filed filedPieces) ([]piece, error) {
	if filed.segs != l.segs.Load() {
		filed.read(l)
	}
	out, err := filed.pieces, filed.err
	if err != nil {
		return nil, err
	}
	var carried map[int64]int64
	if cfg.RetentionBytes >= 0 {
		if carried, err = l.carriedSizes(); err != nil {
			return nil, err
		}
	}
	out = append(out, l.viewPieces(cfg, carried)...)
	for i := len(out) - 2; i >= 0; i-- {
		if out[i].maxTs == unknownAge {
			out[i].maxTs = out[i+1].maxTs
		}
	}
	if n := len(out); n > 0 {
		out[n-1].open = true
	}
	return out, nil
}

func (l *Log) segmentPieces(modifiedMs map[*segment.Segment]int64) ([]piece, error) {
	segs, err := l.segments()
	if err != nil {
		return nil, err
	}
	var out []piece
	start := l.Start()
	for _, seg := range segs {
		if seg.End.Load() <= start || seg.Size.Load() == 0 && len(seg.Flaws()) == 0 { // K10: a segment without records does not stop retention
			continue
		}
		ts, err := l.examine(seg)
		if seg.FlawFrom(start) != nil {
			ts, err = unknownAge, nil
		}
		if err != nil {
			return nil, err
		}
		if ms, known := modifiedMs[seg]; ts < 0 && known {
			ts = ms
		} else if ts < 0 {
			info, err := l.store.fs.Stat(seg.Path + segment.LogSuffix)
			if err != nil {
				return nil, fmt.Errorf("find age of segment %s: %w", seg.Path, err)
			}
			ts = info.ModTime().UnixMilli()
			if seg != segs[len(segs)-1] {
				modifiedMs[seg] = ts
			}
		}
		out = append(out, piece{end: seg.End.Load(), bytes: seg.Size.Load(), maxTs: ts})
	}
	return out, nil
}

// viewPieces divides the records in the WAL where segments would end: at segment.bytes and segment.ms. A partition with
// little traffic may stay in the WAL for months. carried has the sizes of carried batches, if they matter.
func (l *Log) viewPieces(cfg *LogConfig, carried map[int64]int64) (out []piece) {
	firstTs := recordbatch.NoTimestamp // the first timestamp in the last piece
	l.eachView(max(l.Start(), l.segEnd.Load()), func(e *entry) bool {
		size := e.size()
		if e.carried() {
			size = carried[e.base]
		}
		late := cfg.SegmentMs > 0 && firstTs >= 0 && e.maxTs > firstTs && e.maxTs-firstTs > cfg.SegmentMs
		if len(out) == 0 || late || out[len(out)-1].bytes+size > cfg.SegmentBytes {
			out, firstTs = append(out, piece{maxTs: segment.NoMaxTs}), recordbatch.NoTimestamp
		}
		if firstTs < 0 {
			firstTs = e.maxTs
		}
		last := &out[len(out)-1]
		last.end, last.bytes, last.maxTs = e.last()+1, last.bytes+size, max(last.maxTs, e.maxTs)
		return true
	})
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range out {
		if out[i].maxTs < 0 {
			out[i].maxTs = l.untimedMs
		}
	}
	return out
}

// carriedSizes reads the batches that the last State carries, and returns their sizes by base offset. Store.maint is held.
func (l *Log) carriedSizes() (map[int64]int64, error) {
	l.mu.Lock()
	n := 0
	for n < len(l.view) && l.view[n].carried() {
		n++
	}
	entries := slices.Clone(l.view[:n])
	l.mu.Unlock()
	if n == 0 {
		return nil, nil
	}
	all, err := l.fetchCarried(nil, entries)
	if err != nil {
		return nil, err
	}
	sizes := make(map[int64]int64, n)
	for b, err := range recordbatch.Batches(all) {
		if err != nil {
			return nil, fmt.Errorf("read carried batches of %s: %w: %w", l.id, ErrCorrupt, err)
		}
		sizes[b.BaseOffset] = int64(b.Size())
	}
	return sizes, nil
}
