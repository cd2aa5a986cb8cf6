package logreader

import (
	"context"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// Point is a point in the history of the metadata: the offset of the last entry, or a time.
type Point struct {
	Offset int64
	Time   time.Time // zero if the offset is given
}

// ParsePoint parses an offset or @TIME. Relative times are relative to now.
func ParsePoint(s string, now time.Time) (Point, error) {
	if at, ok := strings.CutPrefix(s, "@"); ok {
		t, err := metaclient.ParseTime(at, now)
		return Point{Offset: -1, Time: t}, err
	}
	n, err := strconv.ParseInt(s, 10, 64)
	if err != nil || n < 0 || n == math.MaxInt64 { // callers compute the offset after it
		return Point{}, cli.Usagef("%q is neither an offset nor a time: use 1200, @-10m or @2026-01-02T15:04:05Z", s)
	}
	return Point{Offset: n}, nil
}

// Offset returns the offset of a point: for a time, that of the last entry which was appended by then (B13).
func Offset(ctx context.Context, c *metaclient.Client, p Point) (int64, error) {
	if p.Time.IsZero() {
		return p.Offset, nil
	}
	start, _, err := c.LogBounds(ctx)
	if err != nil {
		return 0, err
	}
	listed, err := c.Admin().ListOffsetsAfterMilli(ctx, p.Time.UnixMilli()+1, metaclient.MetadataTopic)
	if err == nil {
		err = listed.Error()
	}
	if err != nil {
		return 0, metaclient.Explain("look up the offset for a time", err)
	}
	first, _ := listed.Lookup(metaclient.MetadataTopic, 0) // or the end of the log, if all entries are older
	return pointBefore(first.Offset, start, p.Time)
}

// pointBefore returns the offset before the first entry after a time, unless the history begins later.
func pointBefore(first, start int64, t time.Time) (int64, error) {
	if first <= start {
		return 0, cli.Failf("the history of the metadata begins at offset %d, after %s", start, t.Format(time.RFC3339))
	}
	return first - 1, nil
}

// History calls each for the committed entries from an offset on, with the step of Fold.Advance. Entries before the oldest image
// that a broker has are applied to an incomplete one: Replay.Notes says so. Without heads it is much faster, and the heads in the images are outdated.
func History(ctx context.Context, c *metaclient.Client, from int64, heads bool, each func(Step)) (*Replay, error) {
	start, end, err := c.LogBounds(ctx)
	if err != nil {
		return nil, err
	}
	from = max(from, start)
	b, err := baseImage(ctx, c, from-1, start)
	r := newReplay(strings.Join(c.Target.Bootstrap, ","), metadata.Empty())
	switch {
	case err == nil:
		r.setBase(b.Image, b.Redacted == 0)
	case ctx.Err() != nil:
		return nil, err
	default:
		r.setBase(metadata.Empty().WithOffset(from-1), false)
		r.note("the metadata before offset %d is no longer kept, so some previous values are unknown", from)
	}
	r.Start, r.Commit, r.skipHeads = start, end, !heads
	r.each = func(s Step) {
		if s.Entry.Offset >= from {
			each(s)
		}
	}
	return r, read(ctx, c, r, end-1)
}

// FoldAt returns a Fold whose image is that at an offset, -1 for the empty one.
func FoldAt(ctx context.Context, c *metaclient.Client, offset int64) (*Fold, error) {
	if offset < 0 {
		return NewFold(0), nil
	}
	r, err := ImageAt(ctx, c, offset)
	if err != nil {
		return nil, err
	}
	return r.fold, nil
}
