package mirrorcheck

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// fakeLog answers each fetch with two batches and a part of the third.
type fakeLog struct {
	start, end int64
	batches    [][]byte
	open       map[int64]int64 // first offsets by producer
	aborts     []abort
	fetches    int
	before     func(*fakeLog) error // runs before each fetch
}

type abort struct{ producer, first, marker int64 }

// newLog reads words such as k=v (a record), k= (an empty value), k (a tombstone), k=v/h (with a header), k=v@5 (with a timestamp), a=1+b=2 (one
// batch), 7:k=v (in a transaction of producer 7), 7:commit, 7:abort, - (a missing offset) and | (the log start).
func newLog(t *testing.T, text string) *fakeLog {
	t.Helper()
	l := &fakeLog{open: map[int64]int64{}}
	l.write(t, text)
	return l
}

func (l *fakeLog) write(t *testing.T, text string) {
	t.Helper()
	for word := range strings.FieldsSeq(text) {
		producer := int64(-1)
		if len(word) > 2 && word[1] == ':' {
			producer, word = int64(word[0]-'0'), word[2:]
		}
		var b []byte
		var err error
		base := l.end
		switch word {
		case "|":
			l.start = l.end
			continue
		case "-":
			l.end++
			continue
		case "commit", "abort":
			b, err = recordbatch.BuildMarker(producer, 0, recordbatch.Marker{Commit: word == "commit", Started: -1}, 1)
			if word == "abort" {
				l.aborts = append(l.aborts, abort{producer, l.open[producer], base})
			}
			delete(l.open, producer)
			l.end++
		default:
			b, err = l.build(producer, strings.Split(word, "+"))
		}
		if err != nil {
			t.Fatal(err)
		}
		recordbatch.PatchBaseOffset(b, base)
		l.batches = append(l.batches, b)
	}
}

func (l *fakeLog) build(producer int64, records []string) ([]byte, error) {
	b := recordbatch.NewBuilder()
	if producer >= 0 {
		b.SetProducer(producer, 0, 0)
		b.SetTransactional()
		if _, ok := l.open[producer]; !ok {
			l.open[producer] = l.end
		}
	}
	for _, r := range records {
		r, stamp, _ := strings.Cut(r, "@")
		r, header, _ := strings.Cut(r, "/")
		key, text, has := strings.Cut(r, "=")
		var value []byte
		if has {
			value = append([]byte{}, text...)
		}
		b.Append(int64(1000+len(stamp)), []byte(key), value, recordbatch.RecordHeader{Key: "h", Value: []byte(header)})
		l.end++
	}
	return b.Build(recordbatch.Gzip)
}

func (l *fakeLog) bounds(context.Context) (bounds, error) {
	b := bounds{l.start, l.end, l.end}
	for _, first := range l.open {
		b.stable = min(b.stable, first)
	}
	return b, nil
}

func (l *fakeLog) fetch(ctx context.Context, offset int64, committed bool) (*kmsg.FetchResponseTopicPartition, error) {
	if l.fetches++; l.before != nil {
		if err := l.before(l); err != nil {
			return nil, err
		}
	}
	now, _ := l.bounds(ctx)
	if offset < l.start || offset > l.end {
		return nil, kerr.OffsetOutOfRange
	}
	resp, n := &kmsg.FetchResponseTopicPartition{}, 0
	for _, b := range l.batches {
		h, _ := recordbatch.ParseHeader(b)
		if h.LastOffset() < offset || committed && h.BaseOffset >= now.stable {
			continue
		}
		if n++; n == 3 {
			resp.RecordBatches = append(resp.RecordBatches, b[:len(b)/2]...)
			break
		}
		resp.RecordBatches = append(resp.RecordBatches, b...)
	}
	for _, a := range l.aborts {
		if committed && a.marker >= offset {
			resp.AbortedTransactions = append(resp.AbortedTransactions, kmsg.FetchResponseTopicPartitionAbortedTransaction{ProducerID: a.producer, FirstOffset: a.first})
		}
	}
	if n == 0 {
		return nil, errNoBatch
	}
	return resp, nil
}

// run compares two logs, and returns the number of equal records and the notes.
func run(t *testing.T, theirs, ours *fakeLog, prepare ...func(*partition)) string {
	t.Helper()
	p := &partition{logs: [2]log{theirs, ours}, cutOver: -1, maxKeys: 100, advance: func(int64, int64) {}}
	p.noted[source], _ = theirs.bounds(t.Context())
	p.noted[here], _ = ours.bounds(t.Context())
	for _, f := range prepare {
		if f != nil {
			f(p)
		}
	}
	p.allowGrowth(theirs.end)
	p.compare(t.Context())
	text := fmt.Sprint(p.records)
	for _, n := range p.notes {
		text += fmt.Sprintf("; %s %d: %s", n.Kind, n.Offset, n.Text)
	}
	return strings.ReplaceAll(text, " -1:", ":")
}

func compacted(p *partition) { p.compacted = true }

func cutOverAt(offset int64) func(*partition) {
	return func(p *partition) { p.cutOver, p.lateStart = offset, "late" }
}

func TestEachKindOfDifferenceIsFound(t *testing.T) {
	for _, c := range []struct {
		theirs, ours string
		prepare      func(*partition)
		want         string
	}{
		{"", "", nil, "0"},
		{"a=1+b=2 - c=3 7:d=4 7:abort 7:e=5 7:commit", "a=1+b=2 - c=3 7:d=4 7:abort 7:e=5 7:commit", nil, "5"},
		{"a=1+b=2 c=3", "a=1 b=2+c=3", nil, "3"},
		{"a=1 b=2+c=3", "a=1 b=2+x=3", nil, "2; differs 2: the keys differ"},
		{"a=1 b=2 c=3", "a=1 b=9 c=9", nil, "1; differs 1: the values differ"},
		{"a=", "a", nil, "0; differs 0: the values differ"},
		{"a=1/x", "a=1/y", nil, "0; differs 0: the headers differ"},
		{"a=1@x", "a=1", nil, "0; differs 0: the timestamp is 1001 on the source, but 1000 here"},
		{"a=1 b=2 c=3", "a=1 - c=3", nil, "1; differs 1: the source's record is missing here"},
		{"a=1 - c=3", "a=1 b=2 c=3", nil, "1; differs 1: there is a record here, but none on the source"},
		{"a=1", "a=1 b=2", nil, "1; differs 1: there is a record here, but none on the source"},
		{"a=1 b=2", "a=1", nil, "1; not compared: offsets 1 to 1 are not copied yet"},
		{"a=1 b=2", "- | b=2", nil, "0; differs 0: the source's record is missing here"},
		{"a=1 b=2", "- | b=2", func(p *partition) { p.lateStart = "late" }, "1; left out: late"},
		{"a=1+b=2 c=3", "a=1+b=2 c=3", func(p *partition) { p.noted[source].start = 1 }, "2; left out: records that the source has already deleted"},

		{"7:a=1 7:commit", "7:a=1 7:abort", nil, "0; differs 0: the record is committed on the source, but aborted here"},
		{"7:a=1 7:abort", "7:a=1 7:commit", nil, "0; differs 0: the record is aborted on the source, but committed here"},
		{"7:a=1 7:commit b=2", "7:a=1 - b=2", nil, "2; differs 0: read_committed consumers stop here, at a transaction that has ended on the source; " +
			"left out: whether transactions that were open at the beginning are committed"},
		{"a=1 7:b=2 c=3", "a=1 7:b=2 c=4", nil, "2; differs 2: the values differ; left out: whether transactions that were open at the beginning are committed"},

		{"a=1 b=2", "a=1 b=2 c=3", cutOverAt(2), "2; left out: records that were written here after the cut-over"},
		{"a=1 b=2 c=3", "a=1 b=2 c=3", cutOverAt(2), "2; differs 2: the source has records from the cut-over at offset 2 on, which were not copied; " +
			"left out: records that were written here after the cut-over"},
		{"7:a=1 b=2 7:commit", "7:a=1 b=2 7:abort", cutOverAt(3), "0; differs 0: the record is committed on the source, but aborted here"},

		{"- b=1 a=2", "a=1 b=1 a=2", compacted, "2"},
		{"a=1 - a=2 b=2", "- b=1 a=2 b=2", compacted, "2"},
		{"- - c=1", "a=1 a c=1", compacted, "1"},
		{"- a c=1", "- - c=1", compacted, "1"},
		{"- - c=1", "7:a=1 7:abort c=1", compacted, "1"},
		{"a=1 b=1 c=1", "- - c=1", compacted, "1; differs 0: the latest value of this record's key is missing here"},
		{"- - c=1", "a=1 - c=1", compacted, "1; differs 0: the latest value of this record's key is missing on the source"},
		{"a=1 a=2 c=1", "a=1 - c=1", compacted, "2; differs 1: the latest value of this record's key is missing here"},
		{"a=1 a c=1", "a=1 - c=1", compacted, "2; differs 1: this record deletes a key, which still has a value here"},
		{"a=1 7:a=2 7:abort", "- 7:a=2 7:abort", compacted, "1; differs 0: the latest value of this record's key is missing here"},
		{"a=1 a=2", "a=9 a=2", compacted, "0; differs 0: the values differ"},
		{"a=1 b=1", "- b=1 a=2", func(p *partition) { compacted(p); cutOverAt(2)(p) }, "1; left out: records that were written here after the cut-over"},
	} {
		if got := run(t, newLog(t, c.theirs), newLog(t, c.ours), c.prepare); got != c.want {
			t.Errorf("source %q, here %q:\n got %s\nwant %s", c.theirs, c.ours, got, c.want)
		}
	}
}

func TestTheSourceMayBeTrimmedAndCleanedMeanwhile(t *testing.T) {
	const text = "a=1 b=1 c=1 d=1 e=1 f=1"
	theirs := newLog(t, text)
	theirs.before = func(l *fakeLog) error {
		if l.fetches == 2 {
			l.start = 4
		}
		return nil
	}
	if got := run(t, theirs, newLog(t, text)); got != "4; left out: records that were deleted during the comparison" {
		t.Errorf("trimmed: %s", got)
	}
	theirs = newLog(t, text)
	theirs.before = func(l *fakeLog) error {
		if l.fetches == 1 {
			l.write(t, "c=2")
			l.batches = slices.Delete(l.batches, 2, 3)
		}
		return nil
	}
	if got := run(t, theirs, newLog(t, text), compacted); got != "5" {
		t.Errorf("cleaned: %s", got)
	}
}

func TestWhatCannotBeReadIsNotEqual(t *testing.T) {
	const text = "a=1 b=1 c=1"
	theirs := newLog(t, text)
	theirs.before = func(l *fakeLog) error { return map[int]error{2: errors.New("gone")}[l.fetches] }
	if got := run(t, theirs, newLog(t, text)); got != "2; not compared: on the source: cannot read offset 2: gone" {
		t.Error(got)
	}
	ours := newLog(t, text)
	ours.batches[0][70]++
	if got := run(t, ours, ours); !strings.HasPrefix(got, "0; not compared: on the source: the batch at offset 0 is damaged") {
		t.Error(got)
	}
}

// The records are no gzip stream, so the comparison would fail if it looked inside.
func TestEqualBatchesAreNotDecompressed(t *testing.T) {
	l := newLog(t, "a=1+b=2")
	clear(l.batches[0][61:])
	recordbatch.SetLogAppendTime(l.batches[0], 5) // for its new checksum
	other := newLog(t, "a=1+b=2")
	other.batches[0] = slices.Clone(l.batches[0])
	recordbatch.PatchLeaderEpoch(other.batches[0], 1<<20)
	for _, prepare := range []func(*partition){nil, compacted} {
		if got := run(t, l, other, prepare); got != "2" {
			t.Error(got)
		}
	}
}

func TestMoreKeysThanFitAreComparedInSeveralWalks(t *testing.T) {
	var all []string
	for i := range 40 {
		all = append(all, fmt.Sprintf("k%d=1", i))
	}
	few := func(p *partition) { p.compacted, p.maxKeys = true, 4 }
	whole := newLog(t, strings.Join(slices.Concat(all, all), " ")+" z=1")
	for _, lost := range []int{-1, 0, 17, 39} {
		cleaned, want := newLog(t, strings.Repeat("- ", 40)+strings.Join(all, " ")+" z=1"), "41"
		if lost >= 0 {
			cleaned.batches, want = slices.Delete(cleaned.batches, lost, lost+1), fmt.Sprintf("40; differs %d: the latest value of this record's key is missing here", 40+lost)
		}
		if got := run(t, whole, cleaned, few); got != want || cleaned.fetches < 4*20 {
			t.Errorf("got %s after %d fetches, want %s", got, cleaned.fetches, want)
		}
	}
}

func TestValuesOfSettingsAreComparedByMeaning(t *testing.T) {
	for _, c := range []struct {
		a, b string
		same bool
	}{{"0.5", "0.50", true}, {"compact,delete", "delete, compact", true}, {"delete", "compact,delete", false}, {"9223372036854775807", "9223372036854775806", false}} {
		if sameValue(c.a, c.b) != c.same {
			t.Errorf("%+v", c)
		}
	}
}
