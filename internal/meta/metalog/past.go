package metalog

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// BeyondHistoryError is returned for an offset whose image can no longer be built. It wraps ErrOffsetOutOfRange.
type BeyondHistoryError struct {
	Offset int64
	Oldest int64 // the first offset whose image can be built
}

func (e *BeyondHistoryError) Error() string {
	return fmt.Sprintf("the metadata at offset %d is no longer kept; the oldest is at offset %d", e.Offset, e.Oldest)
}

// Unwrap returns ErrOffsetOutOfRange.
func (e *BeyondHistoryError) Unwrap() error { return ErrOffsetOutOfRange }

// ImageAt returns the newest stored image at or below an offset: the one in memory, an image file, or the empty image before the first
// entry. To get a later image, apply the entries after it. It returns a *BeyondHistoryError if all images are newer.
func (l *Log) ImageAt(offset int64) (*metadata.Image, error) {
	im := l.Image()
	if im.Offset() <= offset {
		return im, nil
	}
	s := l.storage
	s.imageMu.Lock()
	defer s.imageMu.Unlock()
	ends, err := listImages(s.fs, s.dir)
	if err != nil {
		return nil, err
	}
	oldest := im.Offset()
	for _, end := range ends {
		if end-1 > offset {
			oldest = min(oldest, end-1)
			continue
		}
		_, im, err := loadImage(s.fs, s.dir, end)
		if err != nil {
			l.o.Logger.Error("metadata image unreadable, using the previous one", "end", end, "error", err)
			continue
		}
		return im, nil
	}
	if l.StartOffset() == 0 && offset >= -1 {
		return metadata.Empty(), nil
	}
	return nil, &BeyondHistoryError{Offset: offset, Oldest: oldest}
}

// pastReadBytes is the size of the entries that PastImage and OffsetForTime read at once.
const pastReadBytes = 4 << 20

// PastImage returns the image at an offset. It applies the entries since the last stored image, which takes up to about a second, and
// does not delay the log. It returns an error that wraps ErrOffsetOutOfRange if the entry is not committed yet or the image is not kept.
func (l *Log) PastImage(ctx context.Context, offset int64) (*metadata.Image, error) {
	if end := l.Commit(); offset >= end {
		return nil, fmt.Errorf("the metadata log ends at offset %d: %w", end-1, ErrOffsetOutOfRange)
	}
	im, err := l.ImageAt(offset)
	if err != nil {
		return nil, err
	}
	return l.Advance(ctx, im, offset)
}

// farEntries is the number of entries above which reading a stored image is faster than applying them.
const farEntries = 10_000

// Advance returns a later image, given one of this log. It applies the committed entries in between, or those since a stored image.
func (l *Log) Advance(ctx context.Context, im *metadata.Image, offset int64) (*metadata.Image, error) {
	if offset-im.Offset() > farEntries {
		if stored, err := l.ImageAt(offset); err == nil && stored.Offset() > im.Offset() {
			im = stored
		}
	}
	for im.Offset() < offset {
		entries, _, err := l.ReadEntries(im.Offset()+1, pastReadBytes)
		if err == nil && len(entries) == 0 {
			err = ErrOffsetOutOfRange
		}
		if err == nil {
			im, err = applyEntries(im, entries[:min(int64(len(entries)), offset-im.Offset())], nil)
		}
		if err == nil {
			err = ctx.Err()
		}
		if err != nil {
			return nil, fmt.Errorf("build image at offset %d: %w", offset, err)
		}
	}
	return im, nil
}

// clockMargin is the difference between the clocks of two members that OffsetForTime tolerates.
const clockMargin = 2 * time.Minute

// OffsetForTime returns the first committed entry that a controller appended at a time or later, both in Unix milliseconds. Entries without
// a time, which the log itself writes, do not count. The offset is -1 if there is none.
func (l *Log) OffsetForTime(ms int64) (offset, atMs int64, err error) {
	from := max(l.storage.index.before(ms-clockMargin.Milliseconds()), l.StartOffset())
	for {
		entries, next, err := l.ReadEntries(from, pastReadBytes)
		if err != nil || len(entries) == 0 {
			return -1, -1, err
		}
		for i := range entries {
			if e := &entries[i]; e.Type == EntryEvent {
				if at := metadata.EventTimeMs(e.Payload); at >= ms {
					return e.Offset, at, nil
				}
			}
		}
		from = next
	}
}

// before returns the first offset of the last record that was written before a time, or 0.
func (x *index) before(ms int64) int64 {
	x.mu.Lock()
	defer x.mu.Unlock()
	i := slices.IndexFunc(x.recs, func(r indexed) bool { return r.ms >= ms })
	if i < 0 {
		i = len(x.recs)
	}
	if i == 0 {
		return 0
	}
	return x.recs[i-1].first
}
