package metaclient

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// Position is a position in a partition as given by a user.
type Position struct {
	kind  positionKind
	delta int64
	time  time.Time
}

// Time returns the time of a position that was given as @T.
func (p Position) Time() time.Time { return p.time }

type positionKind uint8

const (
	atStart  positionKind = iota // start, +N, start+N
	atEnd                        // end, -N, end-N
	atOffset                     // N
	atTime                       // @T
)

// The positions of the first record, and after the last one.
var (
	AtStart = Position{kind: atStart}
	AtEnd   = Position{kind: atEnd}
)

// Range is a range of records to read: from a position up to another one, or without end.
type Range struct {
	From    Position
	To      Position
	Bounded bool
	// Committed makes the last stable offset the end of a partition: the first offset of its oldest open transaction, if it has one.
	Committed bool
}

// RangeHelp describes the syntax of ranges in the help of commands.
const RangeHelp = `start, end, N (offset), +N (after the start), -N (before the end), @TIME; FROM:TO stops at TO:
:end, 100:200, -10:end, @-1h:, @2026-01-02T15:04:05Z:@-5m. TIME is -1h, a date, RFC 3339 or Unix seconds or milliseconds.`

// ParseRange parses a range. Relative times are relative to now.
func ParseRange(s string, now time.Time) (Range, error) {
	r := Range{From: Position{kind: atStart}}
	from, to, ranged := cutRange(s)
	var err error
	if from != "" && (from != "@" || !ranged) {
		if r.From, err = ParsePosition(from, now); err != nil {
			return r, err
		}
	}
	if !ranged || to == "" {
		return r, nil
	}
	if strings.HasPrefix(from, "@") && !strings.HasPrefix(to, "@") && to != "end" && to != "start" {
		to = "@" + to
	}
	r.Bounded = true
	r.To, err = ParsePosition(to, now)
	return r, err
}

// cutRange splits a range at the colon between two positions. Colons within times do not count.
func cutRange(s string) (from, to string, ranged bool) {
	for i := range len(s) {
		if s[i] != ':' {
			continue
		}
		if isDigit(s, i-1) && isDigit(s, i+1) && strings.ContainsRune(s[:i], 'T') && strings.HasPrefix(s, "@") && !strings.HasPrefix(s[i+1:], "@") && len(s[:i]) > 11 && strings.Count(s[:i], ":") < 2 {
			continue // separates hours and minutes of an RFC 3339 time
		}
		return s[:i], s[i+1:], true
	}
	return s, "", false
}

func isDigit(s string, i int) bool { return i >= 0 && i < len(s) && s[i] >= '0' && s[i] <= '9' }

// ParsePosition parses one position.
func ParsePosition(s string, now time.Time) (Position, error) {
	switch {
	case s == "start" || s == "beginning" || s == "earliest":
		return Position{kind: atStart}, nil
	case s == "end" || s == "latest":
		return Position{kind: atEnd}, nil
	case strings.HasPrefix(s, "@"):
		t, err := ParseTime(s[1:], now)
		return Position{kind: atTime, time: t}, err
	}
	count := s
	for _, word := range []string{"start+", "end-"} {
		if strings.HasPrefix(s, word) {
			count = s[len(word)-1:]
		}
	}
	n, err := strconv.ParseInt(count, 10, 64)
	if err != nil {
		return Position{}, cli.Usagef("%q is not an offset: use start, end, N, +N, -N or @TIME", s)
	}
	switch count[0] {
	case '+':
		return Position{kind: atStart, delta: n}, nil
	case '-':
		return Position{kind: atEnd, delta: n}, nil
	}
	return Position{kind: atOffset, delta: n}, nil
}

// ParseTime parses -1h, 2026-01-02, RFC 3339, and Unix seconds or milliseconds.
func ParseTime(s string, now time.Time) (time.Time, error) {
	if strings.HasPrefix(s, "-") {
		if d, err := config.ParseSpan(s[1:]); err == nil {
			return now.Add(-d), nil
		}
	}
	for _, layout := range []string{time.RFC3339Nano, "2006-01-02T15:04:05", "2006-01-02T15:04", time.DateOnly} {
		if t, err := time.ParseInLocation(layout, s, now.Location()); err == nil {
			return t, nil
		}
	}
	if n, err := strconv.ParseInt(s, 10, 64); err == nil && n >= 0 {
		if len(s) <= 10 {
			return time.Unix(n, 0), nil
		}
		return time.UnixMilli(n), nil
	}
	return time.Time{}, cli.Usagef("%q is not a time: use -1h, 2026-01-02, 2026-01-02T15:04:05Z, Unix seconds or milliseconds", s)
}

// Span is a range of offsets in one partition. End is exclusive, or -1 if the range has no end.
type Span struct{ Start, End int64 }

// ListOffsets calls a function of the admin client that lists offsets, and retries until every partition has one. A new leader returns
// OFFSET_NOT_AVAILABLE until its followers have caught up. what describes the action in errors.
func ListOffsets(ctx context.Context, what string, list func(context.Context, ...string) (kadm.ListedOffsets, error), topics ...string) (kadm.ListedOffsets, error) {
	var listed kadm.ListedOffsets
	err := Retry(ctx, func() (err error) {
		if listed, err = list(ctx, topics...); err == nil {
			err = listed.Error()
		}
		return err
	})
	if failed := failedPartitions(listed, err); Temporary(err) && failed != "" {
		return listed, &cli.Error{Code: cli.ExitUnreachable, What: what + " of " + failed, Err: errors.Unwrap(Explain(what, err)), Next: cli.Ctl("status").String()}
	}
	return listed, Explain(what, err)
}

// failedPartitions names the first few partitions whose offsets could not be listed.
func failedPartitions(listed kadm.ListedOffsets, err error) string {
	failed := kadm.TopicsSet{}
	listed.Each(func(l kadm.ListedOffset) {
		if l.Err != nil && l.Partition >= 0 {
			failed.Add(l.Topic, l.Partition)
		}
	})
	if shards := new(kadm.ShardErrors); errors.As(err, &shards) {
		for _, s := range shards.Errs {
			if req, ok := s.Req.(*kmsg.ListOffsetsRequest); ok {
				for _, t := range req.Topics {
					for _, p := range t.Partitions {
						failed.Add(t.Topic, p.Partition)
					}
				}
			}
		}
	}
	var names []string
	for _, t := range failed.Sorted() {
		for _, p := range t.Partitions {
			names = append(names, fmt.Sprintf("%s-%d", t.Topic, p))
		}
	}
	const shown = 5
	if len(names) > shown {
		names = append(names[:shown], fmt.Sprintf("%d more", len(names)-shown))
	}
	return strings.Join(names, ", ")
}

// Resolve returns the offsets of a range in every partition of the topics.
func (c *Client) Resolve(ctx context.Context, r Range, topics ...string) (map[string]map[int32]Span, error) {
	starts, err := ListOffsets(ctx, "read start offsets", c.admin.ListStartOffsets, topics...)
	if err != nil {
		return nil, err
	}
	listEnds := c.admin.ListEndOffsets
	if r.Committed {
		listEnds = c.admin.ListCommittedOffsets
	}
	ends, err := ListOffsets(ctx, "read end offsets", listEnds, topics...)
	if err != nil {
		return nil, err
	}
	place := func(p Position) (func(t string, n int32) int64, error) {
		var at kadm.ListedOffsets
		if p.kind == atTime {
			byTime := func(ctx context.Context, topics ...string) (kadm.ListedOffsets, error) {
				return c.admin.ListOffsetsAfterMilli(ctx, p.time.UnixMilli(), topics...)
			}
			if at, err = ListOffsets(ctx, "look up offsets by time", byTime, topics...); err != nil {
				return nil, err
			}
		}
		return func(t string, n int32) int64 {
			start, _ := starts.Lookup(t, n)
			end, _ := ends.Lookup(t, n)
			var o int64
			switch p.kind {
			case atStart:
				o = start.Offset + min(p.delta, end.Offset)
			case atEnd:
				o = end.Offset + min(p.delta, 0)
			case atOffset:
				return max(p.delta, start.Offset) // an offset beyond the end is allowed: the reader waits for it
			case atTime:
				l, _ := at.Lookup(t, n)
				if o = l.Offset; o < 0 {
					o = end.Offset
				}
			}
			return min(max(o, start.Offset), end.Offset)
		}, nil
	}
	from, err := place(r.From)
	if err != nil {
		return nil, err
	}
	to := func(string, int32) int64 { return -1 }
	if r.Bounded {
		if to, err = place(r.To); err != nil {
			return nil, err
		}
	}
	out := map[string]map[int32]Span{}
	ends.Each(func(l kadm.ListedOffset) {
		if out[l.Topic] == nil {
			out[l.Topic] = map[int32]Span{}
		}
		out[l.Topic][l.Partition] = Span{from(l.Topic, l.Partition), to(l.Topic, l.Partition)}
	})
	return out, nil
}
