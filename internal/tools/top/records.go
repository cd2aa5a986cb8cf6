package top

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

// Bounds of the records that are kept.
const (
	maxRecords = 200
	valueBytes = 2048
	keyBytes   = 256 // also of the name and the value of a header
	maxHeaders = 8
)

// record is the beginning of a record, as text that is safe to show.
type record struct {
	partition  int32
	offset     int64
	time       time.Time
	key, value string
	headers    []string
	size       int // of the value, in bytes

	// Records are ordered by the round in which they arrived, because the clocks of producers may be wrong. Those that were there at the
	// beginning have round 0. Within a round they are ordered by latest, the latest time of their partition so far.
	round  int
	latest time.Time
}

// recordsMsg carries the newest records of a topic to the program. It is immutable. It is no Input, so that it cannot be recorded.
type recordsMsg struct {
	watch   int      // the visit of the screen that it answers
	records []record // the newest first
	skipped int64
	waiting int
	trouble string
}

func newerFirst(a, b record) int {
	return cmp.Or(cmp.Compare(b.round, a.round), b.latest.Compare(a.latest), cmp.Compare(b.offset, a.offset), cmp.Compare(a.partition, b.partition))
}

// withRecords returns the newest of the kept records and those of one partition. Offsets from live on are new.
func withRecords(kept []record, read []*kgo.Record, round int, live int64, decode decodeFunc) []record {
	var fresh []record
	var latest time.Time
	for _, r := range read[max(0, len(read)-maxRecords):] {
		if r.Timestamp.After(latest) {
			latest = r.Timestamp
		}
		x := record{partition: r.Partition, offset: r.Offset, time: r.Timestamp, latest: latest}
		if r.Offset >= live {
			x.round = round
		}
		if len(kept) < maxRecords || newerFirst(x, kept[maxRecords-1]) < 0 {
			x.copyContent(r, decode)
			fresh = append(fresh, x)
		}
	}
	return merged(kept, fresh)
}

// merged returns the newest records of two lists, in a new one.
func merged(a, b []record) []record {
	all := slices.Concat(a, b)
	slices.SortFunc(all, newerFirst)
	return slices.Clone(all[:min(len(all), maxRecords)])
}

func (x *record) copyContent(r *kgo.Record, decode decodeFunc) {
	x.key, x.value, x.size = escaped(decode(r, "key", r.Key), keyBytes), escaped(decode(r, "value", r.Value), valueBytes), len(r.Value)
	for _, h := range r.Headers[:min(len(r.Headers), maxHeaders)] {
		x.headers = append(x.headers, escaped([]byte(h.Key), keyBytes)+"="+escaped(h.Value, keyBytes))
	}
	if more := len(r.Headers) - maxHeaders; more > 0 {
		x.headers = append(x.headers, "and "+cli.Plural(more, "other"))
	}
}

// escaped returns the first bytes of b as one line. Whatever is not a printable character becomes an escape such as \x1b.
func escaped(b []byte, limit int) string {
	if b == nil {
		return "(null)"
	}
	var out strings.Builder
	for at := 0; at < len(b); {
		if at >= limit {
			return out.String() + "…"
		}
		r, size := utf8.DecodeRune(b[at:])
		switch i := strings.IndexRune("\n\r\t", r); {
		case i >= 0:
			out.WriteString(`\` + "nrt"[i:i+1])
		case size == 1 && (r == utf8.RuneError || !unicode.IsPrint(r)):
			fmt.Fprintf(&out, `\x%02x`, b[at])
		case !unicode.IsPrint(r):
			fmt.Fprintf(&out, `\u{%x}`, r)
		default:
			out.WriteRune(r)
		}
		at += size
	}
	return out.String()
}
