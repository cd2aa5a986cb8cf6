package partition

import (
	"fmt"
	"math"
	"sort"
	"sync"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/segment"
)

var pushBuffers = sync.Pool{New: func() any { return new([]byte) }}

// fillGaps inserts an empty batch for each gap between offset from and the batches in dst[at:], which Read returned below
// end (K1). If there are none, the gap reaches up to end. Batches that no longer fit into maxBytes are dropped, except
// for the first batch.
func (l *Log) fillGaps(dst []byte, at int, from, end int64, maxBytes int) ([]byte, error) {
	buf := pushBuffers.Get().(*[]byte)
	defer pushBuffers.Put(buf)
	*buf = append((*buf)[:0], dst[at:]...)
	dst = dst[:at]
	if len(*buf) == 0 {
		return l.appendGaps(dst, from, end)
	}
	for b, err := range recordbatch.Batches(*buf) {
		if err != nil {
			return dst, fmt.Errorf("%w: %w", ErrCorrupt, err)
		}
		before := len(dst)
		if b.BaseOffset > from {
			if dst, err = l.appendGaps(dst, from, b.BaseOffset); err != nil {
				return dst, err
			}
		}
		if len(dst)-at+len(b.Bytes) > maxBytes && before > at {
			return dst[:before], nil
		}
		dst, from = append(dst, b.Bytes...), b.LastOffset()+1
	}
	return dst, nil
}

// appendGaps appends empty batches for the offsets in [from, to). They end where a leader epoch does, so that a follower
// gets the same lineage.
func (l *Log) appendGaps(dst []byte, from, to int64) ([]byte, error) {
	for from < to {
		epoch, end, err := l.gapEnd(from, to)
		if err != nil {
			return dst, err
		}
		dst = recordbatch.AppendGap(dst, from, end-1, epoch)
		from = end
	}
	return dst, nil
}

// gapEnd returns the leader epoch at offset from, and where an empty batch from there has to end, which is at most to. A
// batch covers less than 2^31 offsets. A longer gap is divided where a segment ends, or a batch that this log received,
// because a follower's log must end at the edge of a batch that was once written.
func (l *Log) gapEnd(from, to int64) (epoch int32, end int64, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	epoch, ok := l.epochAt(from)
	if !ok {
		return -1, from, fmt.Errorf("read %s at %d, log is %d to %d: %w", l.id, from, l.start.Load(), l.end.Load(), ErrOutOfRange)
	}
	i := sort.Search(len(l.epochs), func(i int) bool { return l.epochs[i].start > from })
	if i < len(l.epochs) {
		to = min(to, l.epochs[i].start)
	}
	if to-from <= math.MaxInt32 {
		return epoch, to, nil
	}
	if segs := l.segs.Load(); from < l.segEnd.Load() && segs != nil {
		return epoch, min(to, (*segs)[segment.Find(*segs, from)].End.Load()), nil
	}
	return epoch, min(to, l.view[l.find(from)].last()+1), nil
}
