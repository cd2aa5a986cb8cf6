package partition

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/storage/segment"
	"github.com/twmb/franz-go/pkg/kbin"
)

// CleanPoints are the points of compaction that a log has reached on disk (K2).
type CleanPoints struct {
	Clean    int64 // below it only the latest record of each key is left
	Purge    int64 // at most Clean; below it tombstones are gone too
	Verbatim int64 // at least Clean; from it on every batch is as it was written
}

// CleanPoints returns the points of compaction, which are durable. None is below the log start. Only a Reset and
// ForgetProducers lower them.
func (l *Log) CleanPoints() CleanPoints {
	l.mu.Lock()
	defer l.mu.Unlock()
	start := l.start.Load()
	return CleanPoints{Clean: max(l.reached.clean, start), Purge: max(l.reached.purge, start), Verbatim: max(l.verbatim.Load(), start)}
}

// SetCleanGoal sets the points that the cleaner of the store works towards, in the background. clean must be the end of
// a batch. The leader decides both. The cleaner waits while clean is above the log's own high watermark.
func (l *Log) SetCleanGoal(clean, purge int64) {
	l.mu.Lock()
	l.goal = cleanPair{clean: clean, purge: min(purge, clean)}
	work := l.gone == nil && l.cleanWork()
	l.mu.Unlock()
	if work {
		l.store.needClean(l)
	}
}

// cleanPair is a clean point and a purge point.
type cleanPair struct{ clean, purge int64 }

// cleanWork reports whether the goal is not reached. The caller holds mu.
func (l *Log) cleanWork() bool {
	start := l.start.Load()
	return l.goal.clean > max(l.reached.clean, start) || l.goal.purge > max(l.reached.purge, start)
}

// RaiseVerbatim raises the verbatim point to v; lower values are ignored. A follower calls it before it appends batches
// that its leader has from below the leader's verbatim point (K1). The record is in the WAL before theirs.
func (l *Log) RaiseVerbatim(v int64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.usable(); err != nil {
		return err
	}
	return l.recordVerbatim(v)
}

// recordVerbatim implements RaiseVerbatim. The caller holds mu.
func (l *Log) recordVerbatim(v int64) error {
	if v <= l.verbatim.Load() {
		return nil
	}
	if _, err := l.store.appendSmall(kindVerbatim, prefix{id: l.id, epoch: l.leaderEpoch, offset: v}, nil, nil, 0); err != nil {
		return fmt.Errorf("raise verbatim point of %s: %w", l.id, mapWALError(err))
	}
	l.verbatim.Store(v)
	return nil
}

// sealedFile describes a sealed segment that may have gaps. Its end and size are recorded, so that a lost tail is not
// mistaken for a gap (K1).
type sealedFile struct {
	segment.Name
	end   int64 // exclusive
	bytes int64
	sum   uint32 // see segment.Segment.Sum
}

// sealedFiles returns the sealed segments that may have gaps, in order. The caller holds mu.
func (l *Log) sealedFiles() []sealedFile {
	segs := l.segs.Load()
	if segs == nil {
		return l.recorded
	}
	var out []sealedFile
	for _, s := range (*segs)[:max(len(*segs)-1, 0)] { // the last one is in the State's active mark
		if s.Gaps.Load() {
			out = append(out, sealedFile{s.Name, s.End.Load(), s.Size.Load(), s.Sum})
		}
	}
	return out
}

// sectionClean is the tag of the section of a State about compaction: the three points, the number of sealed files that
// may have gaps, and for each of them {base, end - base, bytes, generation, checksum}, all varints.
const sectionClean = 1

// encodeClean returns the content of the section about compaction, or nil for a log without gaps. The caller holds mu.
func (l *Log) encodeClean() []byte {
	files := l.sealedFiles()
	if l.points == (cleanPair{}) && l.verbatim.Load() == 0 && len(files) == 0 {
		return nil
	}
	b := binary.AppendVarint(nil, l.points.clean)
	b = binary.AppendVarint(b, l.points.purge)
	b = binary.AppendVarint(b, l.verbatim.Load())
	b = binary.AppendUvarint(b, uint64(len(files)))
	for _, f := range files {
		for _, v := range []int64{f.Base, f.end - f.Base, f.bytes, int64(f.Gen), int64(f.sum)} {
			b = binary.AppendVarint(b, v)
		}
	}
	return b
}

// applySections replaces the log's compaction state with the sections of a State.
func (l *Log) applySections(sections []section) error {
	l.forgetClean()
	for _, s := range sections {
		if s.tag == sectionTransactions { // decoded together with the producers
			continue
		}
		if s.tag == sectionWithdrawn {
			l.withdrawn.Store(true)
			continue
		}
		if s.tag == sectionLists {
			l.damage.lists = slices.Clone(s.content)
			l.store.RecordListSums()
			continue
		}
		if s.tag != sectionClean {
			return fmt.Errorf("read state of %s, section %d: %w", l.id, s.tag, ErrCorrupt)
		}
		d := kbin.Reader{Src: s.content}
		l.points = cleanPair{clean: d.Varlong(), purge: d.Varlong()}
		l.verbatim.Store(d.Varlong())
		next := int64(0)
		for n := d.Uvarint(); n > 0 && d.Ok(); n-- {
			f := sealedFile{Name: segment.Name{Base: d.Varlong()}}
			f.end, f.bytes, f.Gen, f.sum = f.Base+d.Varlong(), d.Varlong(), uint32(d.Varlong()), uint32(d.Varlong())
			if f.Base < next || f.end <= f.Base || f.bytes < 0 {
				return fmt.Errorf("read state of %s, cleaned segment %d: %w", l.id, f.Base, ErrCorrupt)
			}
			l.recorded, next = append(l.recorded, f), f.end
		}
		if !d.Ok() || len(d.Src) != 0 {
			return fmt.Errorf("read state of %s, section %d: %w", l.id, s.tag, ErrCorrupt)
		}
		l.reached = l.points
	}
	return nil
}

// forgetClean clears the compaction state of a log that was reset, the mark of Withdraw and the sums of lists. The caller holds mu.
func (l *Log) forgetClean() {
	l.points, l.reached, l.recorded = cleanPair{}, cleanPair{}, nil
	l.verbatim.Store(0)
	l.withdrawn.Store(false)
	l.damage.lists = nil
}
