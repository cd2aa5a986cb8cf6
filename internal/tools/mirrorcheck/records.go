package mirrorcheck

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// side is one of the two clusters.
type side int

const (
	source side = iota
	here
)

func (s side) String() string { return [...]string{"on the source", "here"}[s] }

func (s side) wrap(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", s, err)
}

// partition is the comparison of one partition. Only one goroutine uses it.
type partition struct {
	subject   string
	logs      [2]log
	noted     [2]bounds // at the beginning
	compacted bool
	cutOver   int64 // -1: none
	// lateStart is why the log may start later here than on the source, or empty if it must not.
	lateStart string
	maxKeys   int
	advance   func(offsets, records int64) // reports progress

	from, end int64 // the offsets to compare; from grows when a log is trimmed
	records   int64 // that are equal
	open      bool  // some have an undecided fate
	notes     []Note
}

// difference ends the comparison of a partition.
type difference struct {
	offset int64
	text   string
}

func (d *difference) Error() string { return d.text }

// compare leaves its result in records and notes.
func (p *partition) compare(ctx context.Context) {
	src, own := p.noted[source], p.noted[here]
	p.plan()
	first := p.from
	var err error
	if p.compacted {
		err = p.compareKeys(ctx)
	} else {
		err = p.walk(ctx, nil)
	}
	if err == nil {
		err = p.checkEnd(ctx)
	}
	if d, ok := err.(*difference); ok {
		p.notes = append(p.notes, Note{Kind: Differs, Subject: p.subject, Offset: d.offset, Text: d.text})
	} else if err != nil {
		p.notes = append(p.notes, unread(p.subject, err))
	}
	if p.cutOver < 0 && own.end < src.end && src.start < src.end {
		p.notes = append(p.notes, note(NotCompared, p.subject, "offsets %d to %d are not copied yet", max(own.end, src.start), src.end-1))
	}
	for _, left := range []struct {
		applies bool
		text    string
	}{
		{own.start < min(src.start, p.end), "records that the source has already deleted"},
		{p.lateStart != "" && src.start < min(own.start, src.end), p.lateStart},
		{p.from > first, "records that were deleted during the comparison"},
		{p.open, "whether transactions that were open at the beginning are committed"},
		{p.cutOver >= 0 && own.end > p.cutOver, "records that were written here after the cut-over"},
	} {
		if left.applies {
			p.notes = append(p.notes, note(LeftOut, p.subject, "%s", left.text))
		}
	}
}

// plan chooses the offsets to compare.
func (p *partition) plan() {
	p.from, p.end = p.noted[source].start, p.noted[here].end
	if p.lateStart != "" {
		p.from = max(p.from, p.noted[here].start)
	}
	if p.cutOver >= 0 {
		p.end = p.cutOver
	}
}

func (p *partition) reader(s side) *reader {
	r := &reader{log: p.logs[s], bounds: p.noted[s]}
	r.end = min(r.end, p.end)
	return r
}

// checkEnd finds what the records below the end do not show.
func (p *partition) checkEnd(ctx context.Context) error {
	src, own := p.noted[source], p.noted[here]
	if p.cutOver < 0 {
		if own.end >= src.end && own.stable < src.stable {
			return &difference{own.stable, "read_committed consumers stop here, at a transaction that has ended on the source"}
		}
		return nil
	}
	late, err := (&reader{log: p.logs[source], bounds: src}).record(ctx, p.cutOver)
	if late != nil {
		return &difference{late.offset, fmt.Sprintf("the source has records from the cut-over at offset %d on, which were not copied", p.cutOver)}
	}
	return source.wrap(err)
}

// walk compares the logs offset by offset. With suspects, a record may be missing on one side, and the suspects judge that later.
func (p *partition) walk(ctx context.Context, keys *suspects) error {
	readers := [2]*reader{p.reader(source), p.reader(here)}
	for pos := p.from; pos < p.end; {
		before := p.records
		next, err := p.step(ctx, readers, pos, keys)
		if err != nil {
			return err
		}
		p.advance(next-pos, p.records-before)
		pos = next
	}
	return nil
}

// step compares the next batch or record, and returns the position after it.
func (p *partition) step(ctx context.Context, readers [2]*reader, pos int64, keys *suspects) (next int64, err error) {
	var batches [2]*batch
	for s, r := range readers {
		if batches[s], err = r.batch(ctx, pos); err != nil {
			return 0, side(s).wrap(err)
		}
	}
	if a, b := batches[source], batches[here]; sameBatch(a, b) && a.BaseOffset >= pos && a.LastOffset() < p.end && keys.none() {
		return a.LastOffset() + 1, p.equal(a.BaseOffset, int64(a.Count), a.fate, b.fate)
	}
	var records [2]*record
	for s, r := range readers {
		if records[s], err = r.record(ctx, pos); err != nil {
			return 0, side(s).wrap(err)
		}
	}
	switch a, b := records[source], records[here]; {
	case a == nil && b == nil:
		return p.end, nil
	case b == nil || a != nil && a.offset < b.offset:
		return p.missing(ctx, a, here, keys)
	case a == nil || b.offset < a.offset:
		return p.missing(ctx, b, source, keys)
	default:
		if text := unlike(a, b); text != "" {
			return 0, &difference{a.offset, text}
		}
		if a.fate == visible && b.fate == visible {
			keys.clear(a.key)
		}
		return a.offset + 1, p.equal(a.offset, 1, a.fate, b.fate)
	}
}

// afterEpoch is the position in a batch from which a copy keeps every byte (X2).
const afterEpoch = 16

func sameBatch(a, b *batch) bool {
	return a != nil && b != nil && a.BaseOffset == b.BaseOffset && bytes.Equal(a.Bytes[afterEpoch:], b.Bytes[afterEpoch:])
}

// equal counts records with equal content, unless read_committed consumers see them on one side only.
func (p *partition) equal(offset, count int64, onSource, own fate) error {
	switch {
	case onSource == undecided || own == undecided:
		p.open = true
	case onSource == visible && own == aborted:
		return &difference{offset, "the record is committed on the source, but aborted here"}
	case onSource == aborted && own == visible:
		return &difference{offset, "the record is aborted on the source, but committed here"}
	}
	p.records += count
	return nil
}

// unlike says how two records differ, or returns "".
func unlike(a, b *record) string {
	switch {
	case !sameBytes(a.key, b.key):
		return "the keys differ"
	case !sameBytes(a.value, b.value):
		return "the values differ"
	case !slices.EqualFunc(a.headers, b.headers, func(x, y recordbatch.RecordHeader) bool { return x.Key == y.Key && sameBytes(x.Value, y.Value) }):
		return "the headers differ"
	case a.timestamp != b.timestamp:
		return fmt.Sprintf("the timestamp is %d on the source, but %d here", a.timestamp, b.timestamp)
	}
	return ""
}

// sameBytes tells null from empty.
func sameBytes(a, b []byte) bool { return (a == nil) == (b == nil) && bytes.Equal(a, b) }

// missing handles a record that one side lacks, and returns the position at which to continue.
func (p *partition) missing(ctx context.Context, r *record, lacking side, keys *suspects) (int64, error) {
	if keys != nil {
		p.open = p.open || r.fate == undecided
		keys.add(r, lacking)
		return r.offset + 1, nil
	}
	if err := p.followStarts(ctx); err != nil {
		return 0, err
	}
	switch {
	case r.offset < p.from:
		return min(p.from, p.end), nil
	case lacking == source:
		return 0, &difference{r.offset, "there is a record here, but none on the source"}
	}
	return 0, &difference{r.offset, "the source's record is missing here"}
}

// followStarts leaves out what has been trimmed since the beginning. The start here follows the source's (X5), so it is read first.
func (p *partition) followStarts(ctx context.Context) error {
	for _, s := range []side{here, source} {
		if s == here && p.lateStart == "" {
			continue
		}
		now, err := p.logs[s].bounds(ctx)
		if err != nil {
			return s.wrap(err)
		}
		p.from = max(p.from, now.start)
	}
	return nil
}
