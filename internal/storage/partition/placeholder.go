package partition

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// This file keeps a damaged batch of the WAL from holding its slot. The maintenance writes a placeholder
// wherever it would have written the batch. Readers get ErrCorrupt for it, and in a segment it is damage
// like any other.

// errNoPlaceholders is returned when a placeholder would have to go to the WAL. Earlier builds do not
// verify the batches that they read from there, and would serve it.
var errNoPlaceholders = fmt.Errorf("it stays in the WAL until metadata.version 6 is finalized: %w", ErrCorrupt)

// AllowPlaceholders lets placeholders go to the WAL from now on. Segments can take them in any version.
func (s *Store) AllowPlaceholders() { s.walDamage.placeholders.Store(true) }

// placeholderError returns the error for reading the placeholder of a batch.
func placeholderError(id ID, e *entry) error {
	return fmt.Errorf("read batch %d of %s: its records were damaged in the WAL: %w", e.base, id, ErrCorrupt)
}

// fetchForSegment appends some batches of the view to dst, with placeholders for the damaged ones, which
// it records in the log. Either there is one entry, or all are carried. None is placed.
func fetchForSegment(l *Log, dst []byte, entries []entry) (_ []byte, damaged bool, _ error) {
	out, err := l.fetchStored(dst, entries)
	if errors.Is(err, ErrCorrupt) {
		out, err = appendPlaceholders(dst, entries, carriedRest(l, entries)), nil
	}
	if err != nil {
		return dst, false, err
	}
	i := 0
	for b, err := range recordbatch.Batches(out[len(dst):]) {
		if err != nil {
			return dst, false, fmt.Errorf("read batch %d of %s: %w: %w", entries[i].base, l.id, ErrCorrupt, err)
		}
		if b.Placeholder() {
			damaged = true
			notePlaceholder(l, &entries[i])
		}
		i++
	}
	return out, damaged, nil
}

// fetchForWAL is fetchForSegment for batches that are written to the WAL again.
func fetchForWAL(l *Log, dst []byte, entries []entry) ([]byte, error) {
	out, damaged, err := fetchForSegment(l, dst, entries)
	if damaged && !l.store.walDamage.placeholders.Load() {
		return dst, errNoPlaceholders
	}
	return out, err
}

// appendPlaceholders appends what the view knows about batches whose record cannot be read at all. Each
// keeps its size, because the positions of placed batches depend on it. The view lacks the sizes of carried
// batches: the last one gets lastBytes.
func appendPlaceholders(dst []byte, entries []entry, lastBytes int64) []byte {
	for i := range entries {
		e := &entries[i]
		size := e.size()
		if e.carried() && i == len(entries)-1 {
			size = lastBytes
		}
		if e.gap() {
			dst = recordbatch.AppendGap(dst, e.base, e.last(), e.epoch)
		} else {
			dst = recordbatch.AppendPlaceholder(dst, e.base, e.last(), e.epoch, e.maxTs, int(size))
		}
	}
	return dst
}

// carriedRest returns the size that the last of some carried entries needs, so that the next placed batch
// keeps its position. It is 0 if none is placed, or if more carried entries follow.
func carriedRest(l *Log, entries []entry) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	position := l.active.bytes + int64(len(entries)-1)*recordbatch.HeaderSize
	for _, e := range l.view[l.find(entries[len(entries)-1].last()+1):] {
		switch {
		case e.carried():
			return 0
		case e.placed():
			return int64(e.off) - position
		}
		position += e.size()
	}
	return 0
}

// notePlaceholder adds the offsets of an entry to the log's known damage, if the view still has it.
// Beyond MaxDamage ranges, a recheck finds the others.
func notePlaceholder(l *Log, e *entry) {
	if !l.holds(e) {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	found := Damage{From: e.base, To: e.last() + 1, Err: placeholderError(l.id, e)}
	ranges := l.damage.view
	i := slices.IndexFunc(ranges, func(d Damage) bool { return d.To >= found.From })
	switch {
	case i < 0:
		ranges = append(ranges, found)
	case ranges[i].From <= found.To:
		ranges[i].From = min(ranges[i].From, found.From)
		ranges[i].To = max(ranges[i].To, found.To)
	default:
		ranges = slices.Insert(ranges, i, found)
	}
	l.damage.view = ranges[:min(len(ranges), MaxDamage)]
	l.damage.seen.Store(true)
}

// committedWALDamage returns the known damage of a log that is in the WAL and may go to a segment, from
// its first offset to its last. The span is empty if there is none.
func committedWALDamage(l *Log) (all Span) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, d := range l.damage.view {
		for _, e := range l.view[l.find(d.From):] {
			if e.base >= d.To || e.last() >= l.hw.Load() {
				break
			}
			if e.placed() {
				continue
			}
			if all.To == 0 {
				all.From = e.base
			}
			all.To = e.last() + 1
		}
	}
	return all
}

// moveWALDamageToSegments writes the committed placeholders of a log to its segments, where repairs and
// discards also see to the lists of aborted transactions. If no segment can be written, they stay in the
// view and are replaced there.
func moveWALDamageToSegments(ctx context.Context, l *Log) error {
	damage := committedWALDamage(l)
	if damage.To == 0 {
		return nil
	}
	s := l.store
	s.maint.Lock()
	err := s.materialize(l)
	s.maint.Unlock()
	s.stopIfFailed(err)
	if isDamage(err) || LacksSpace(err) {
		return nil
	}
	if err != nil {
		return err
	}
	_, err = l.FindDamage(ctx, damage.From, l.End()+1)
	return err
}
