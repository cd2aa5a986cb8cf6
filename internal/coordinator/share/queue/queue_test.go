package queue

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
)

var defaults = Settings{LockMs: 100, DeliveryLimit: 5, MaxInFlight: 20, Renew: true}

func load(t testing.TB, s Settings, start int64, ranges ...Range) *Partition {
	t.Helper()
	p, err := New(s, start, ranges)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// evenLog returns n batches of the given size from offset 0 on.
func evenLog(n int, size int64) (log []Batch) {
	for i := range int64(n) {
		log = append(log, Batch{First: i * size, Last: (i+1)*size - 1})
	}
	return log
}

// fetch reads the whole log from the next offset on and acquires at time 0.
func fetch(p *Partition, f Fetch, log []Batch, aborted ...Aborted) Grant {
	from, _, ok := p.Next()
	if !ok {
		return Grant{}
	}
	for len(log) > 0 && log[0].Last < from {
		log = log[1:]
	}
	return p.Acquire(f, Read{From: from, Batches: log, Aborted: aborted, Confirmed: true}, 0)
}

func upTo(member string, n int64) Fetch { return Fetch{Member: member, MaxRecords: n} }

func exactly(member string, n int64) Fetch {
	return Fetch{Member: member, MaxRecords: n, RecordLimit: true}
}

func ack(t testing.TB, p *Partition, member string, first, last int64, types ...int8) Ticket {
	t.Helper()
	ticket, err := p.Acknowledge(member, []Ack{{first, last, types}}, 0)
	if err != nil {
		t.Fatal(err)
	}
	return ticket
}

// wantRanges compares ranges with a text like "0-4 locked 1, 7-7 accepted 2".
func wantRanges(t *testing.T, got []Range, want string) {
	t.Helper()
	names := map[State]string{Available: "free", Acquired: "locked", Acknowledged: "accepted", Archived: "archived"}
	var parts []string
	for _, r := range got {
		parts = append(parts, fmt.Sprintf("%d-%d %s %d", r.First, r.Last, names[r.State], r.Deliveries))
	}
	if text := strings.Join(parts, ", "); text != want {
		t.Fatalf("got %q, want %q", text, want)
	}
}

func TestWhatAFetchAcquires(t *testing.T) {
	const far = 1 << 40
	for _, c := range []struct {
		name    string
		start   int64
		log     []Batch
		aborted []Aborted
		fetch   Fetch
		want    string
		batches string
	}{
		{"whole batches", 0, evenLog(5, 3), nil, upTo("a", 4), "0-5 locked 1", "[0 1]"},
		{"record limit", 0, evenLog(5, 3), nil, exactly("a", 4), "0-3 locked 1", "[0 1]"},
		{"no records asked for", 0, evenLog(5, 3), nil, upTo("a", 0), "", "[]"},
		{"batch size", 0, evenLog(5, 3), nil, Fetch{Member: "a", MaxRecords: 99, BatchSize: 5, RecordLimit: false}, "0-5 locked 1, 6-11 locked 1, 12-14 locked 1", "[0 1 2 3 4]"},
		{"record limit ignores the batch size", 0, evenLog(2, 3), nil, Fetch{Member: "a", MaxRecords: 99, BatchSize: 1, RecordLimit: true}, "0-5 locked 1", "[0 1]"},
		{"batch begins below the start", 4, evenLog(2, 3), nil, upTo("a", 9), "4-5 locked 1", "[0]"},
		{"window ends in a batch", 0, evenLog(5, 15), nil, upTo("a", 99), "0-29 locked 1", "[0 1]"},
		{"window with a record limit", 0, evenLog(5, 15), nil, exactly("a", 99), "0-19 locked 1", "[0 1]"},
		{"batch far larger than the window", 0, evenLog(1, 1000), nil, upTo("a", 1), "0-79 locked 1", "[0]"},
		{"huge gap", 0, []Batch{{First: 2, Last: 3}, {First: far, Last: far}}, nil, upTo("a", 9),
			"2-3 locked 1, 1099511627776-1099511627776 locked 1", "[0 1]"},
		{"empty and control batches", 0, []Batch{{Last: 99, Empty: true}, {First: 100, Last: 100}, {First: 101, Last: 101, Control: true}, {First: 102, Last: 102}},
			nil, upTo("a", 9), "100-100 locked 1, 102-102 locked 1", "[1 3]"},
		{"aborted, then committed by the same producer", 0, []Batch{
			{First: 0, Last: 1, Producer: 7, Transactional: true}, {First: 2, Last: 2, Producer: 8, Transactional: true},
			{First: 3, Last: 3, Producer: 7, Transactional: true, Control: true}, {First: 4, Last: 4, Producer: 7, Transactional: true},
		}, []Aborted{{7, 0}}, upTo("a", 9), "2-2 locked 1, 4-4 locked 1", "[1 3]"},
	} {
		t.Run(c.name, func(t *testing.T) {
			g := fetch(load(t, defaults, c.start), c.fetch, c.log, c.aborted...)
			wantRanges(t, g.Ranges, c.want)
			if got := fmt.Sprint(g.Batches); got != c.batches {
				t.Errorf("batches %s, want %s", got, c.batches)
			}
		})
	}
}

func TestFullWindowStillRedelivers(t *testing.T) {
	p, log := load(t, defaults, 0), evenLog(9, 10)
	fetch(p, upTo("a", 99), log)
	ack(t, p, "a", 1, 18, Accept)
	if _, _, ok := p.Next(); ok {
		t.Fatal("the window is not full behind a locked record")
	}
	ack(t, p, "a", 19, 19, Release)
	wantRanges(t, fetch(p, upTo("b", 99), log).Ranges, "19-19 locked 2")
	ack(t, p, "a", 0, 0, Accept)
	if first, last, _ := p.Next(); first != 20 || last != 38 {
		t.Errorf("next is %d to %d, want 20 to 38", first, last)
	}
}

func TestGapAtTheEndOfARead(t *testing.T) {
	p := load(t, defaults, 0)
	p.Acquire(upTo("a", 1), Read{End: 500, Confirmed: true}, 0)
	if w, _ := p.TakeWrite(); w.Start != 500 {
		t.Errorf("start offset %d, want 500", w.Start)
	}
}

func TestRefusedAcknowledgementsChangeNothing(t *testing.T) {
	one := func(first, last int64, types ...int8) Ack { return Ack{first, last, types} }
	for name, c := range map[string]struct {
		second Ack
		want   error
	}{
		"unknown type":      {one(1, 1, 5), ErrInvalidAck},
		"negative type":     {one(1, 1, -1), ErrInvalidAck},
		"no type":           {one(1, 1), ErrInvalidAck},
		"too few types":     {one(1, 3, Accept, Accept), ErrInvalidAck},
		"backwards":         {one(2, 1, Accept), ErrInvalidAck},
		"overlap":           {one(0, 1, Accept), ErrInvalidAck},
		"beyond the end":    {one(1, math.MaxInt64, Accept), ErrInvalidAck},
		"another's records": {one(1, 5, Accept), ErrRecordState},
		"accepted already":  {one(4, 4, Accept), ErrRecordState},
		"renewal disabled":  {one(1, 1, Renew), ErrRecordState},
	} {
		t.Run(name, func(t *testing.T) {
			p, log := load(t, Settings{LockMs: 100, DeliveryLimit: 5, MaxInFlight: 20}, 0), evenLog(2, 5)
			fetch(p, upTo("a", 5), log)
			fetch(p, upTo("b", 5), log)
			ack(t, p, "a", 4, 4, Accept)
			before := p.Count()
			if _, err := p.Acknowledge("a", []Ack{one(0, 0, Accept), c.second}, 0); !errors.Is(err, c.want) {
				t.Errorf("got %v, want %v", err, c.want)
			}
			if p.Count() != before {
				t.Errorf("%+v became %+v", before, p.Count())
			}
		})
	}
	if Validate([]Ack{one(0, 0, Renew)}, false) == nil {
		t.Error("a request without IsRenewAck may renew")
	}
	if _, err := load(t, defaults, 0).Acknowledge("a", []Ack{one(0, 0, Accept)}, 0); !errors.Is(err, ErrRecordState) {
		t.Errorf("with nothing in flight: %v", err)
	}
}

func TestRenewalMovesTheDeadlineAndStoresNothing(t *testing.T) {
	p := load(t, defaults, 0)
	fetch(p, upTo("a", 4), evenLog(1, 4))
	if ticket, err := p.Acknowledge("a", []Ack{{0, 1, []int8{Renew}}}, 60); err != nil || !p.Stored(ticket) {
		t.Fatalf("ticket %d, error %v", ticket, err)
	}
	if _, ok := p.TakeWrite(); ok {
		t.Error("a lock is stored")
	}
	if early, due := p.Expire(99), p.Expire(100); early != 0 || due != 2 {
		t.Errorf("%d locks ended early and %d on time, want 0 and 2", early, due)
	}
	if at, _ := p.Deadline(); at != 160 {
		t.Errorf("deadline %d, want 160", at)
	}
}

func TestPoisonRecordSparesItsNeighbours(t *testing.T) {
	const poison = 5
	p, log := load(t, defaults, 0), evenLog(4, 4)
	var got []Range
	accepted := int64(0)
	for g := fetch(p, upTo("a", 99), log); g.Records > 0; g = fetch(p, upTo("a", 99), log) {
		got = append(got, g.Ranges...)
		if r := g.Ranges[0]; r.First <= poison && poison <= r.Last {
			p.ReleaseMember("a")
		} else {
			ack(t, p, "a", r.First, r.Last, Accept)
			accepted += g.Records
		}
	}
	wantRanges(t, got[:6], "0-15 locked 1, 0-15 locked 2, 0-15 locked 3, 0-7 locked 4, 0-0 locked 5, 1-1 locked 5")
	if accepted != 15 || p.Start() != 16 {
		t.Errorf("%d records accepted, start offset %d; want 15 and 16", accepted, p.Start())
	}
}

func TestWritesAreCoalescedAndRepeated(t *testing.T) {
	p, log := load(t, defaults, 0), evenLog(3, 6)
	fetch(p, upTo("a", 6), log)
	first := ack(t, p, "a", 0, 0, Accept)
	if w, _ := p.TakeWrite(); w.Start != 1 || len(w.Ranges) != 0 {
		t.Fatalf("first write: %+v", w)
	}
	if again := ack(t, p, "a", 0, 0, Accept); again != first {
		t.Errorf("a repeated acknowledgement has ticket %d, want %d", again, first)
	}
	ack(t, p, "a", 2, 3, Release, Reject)
	second := ack(t, p, "a", 5, 5, Accept)
	fetch(p, exactly("b", 1), log)
	if _, ok := p.TakeWrite(); ok {
		t.Fatal("two writes are in flight")
	}
	p.Finish(Written)
	const want = "2-2 free 1, 3-3 archived 1, 5-5 accepted 1"
	w, _ := p.TakeWrite()
	wantRanges(t, w.Ranges, want)
	p.Finish(Unknown)
	if _, _, ok := p.Next(); ok || !p.Stored(first) || p.Stored(second) {
		t.Fatal("after an unknown outcome, records are acquired or the wrong tickets are stored")
	}
	w, _ = p.TakeWrite()
	wantRanges(t, w.Ranges, want)
	if p.Finish(Written); !p.Stored(second) || w.Done != 2 {
		t.Errorf("stored: %v, %d done; want true and 2", p.Stored(second), w.Done)
	}
	wantRanges(t, fetch(load(t, defaults, w.Start, w.Ranges...), upTo("c", 1), log).Ranges, "1-1 locked 1, 2-2 locked 2, 4-4 locked 1")
}

func TestFencedWhileAWriteIsInFlight(t *testing.T) {
	p := load(t, defaults, 0)
	fetch(p, upTo("a", 2), evenLog(2, 2))
	ticket := ack(t, p, "a", 0, 0, Accept)
	p.TakeWrite()
	p.Finish(Fenced)
	p.Finish(Written)
	_, err := p.Acknowledge("a", []Ack{{1, 1, []int8{Accept}}}, 0)
	if _, _, ok := p.Next(); ok || p.Stored(ticket) || !errors.Is(err, ErrFenced) {
		t.Errorf("next %v, stored %v, error %v", ok, p.Stored(ticket), err)
	}
}

func TestLogStartPassesLockedRecords(t *testing.T) {
	p := load(t, defaults, 0)
	fetch(p, upTo("a", 10), evenLog(1, 10))
	p.AdvanceStart(4)
	ack(t, p, "a", 0, 5, Release, Release, Release, Release, Accept, Release)
	wantRanges(t, fetch(p, upTo("b", 10), evenLog(1, 10)).Ranges, "5-5 locked 2")
	if p.AdvanceStart(1 << 40); p.Start() != 1<<40 || p.Count() != (Counts{}) {
		t.Errorf("start offset %d, %+v", p.Start(), p.Count())
	}
}

func TestImpossibleStoredStateIsRefused(t *testing.T) {
	for _, ranges := range [][]Range{
		{{First: 3, Last: 2}}, {{Last: 2}, {First: 2, Last: 3}}, {{State: Acquired}}, {{State: 3}}, {{Deliveries: -1}}, {{Last: math.MaxInt64}},
	} {
		if _, err := New(defaults, 0, ranges); !errors.Is(err, ErrStored) {
			t.Errorf("%+v: %v", ranges, err)
		}
	}
}

// BenchmarkDelivery acquires, accepts and writes, while all members hold records. The newest
// records are accepted first in every second round, so that writes carry ranges.
func BenchmarkDelivery(b *testing.B) {
	for _, c := range []struct{ members, records, batch int64 }{{1, 500, 500}, {1, 500, 1}, {32, 50, 50}, {32, 1, 1}} {
		b.Run(fmt.Sprintf("members=%d/fetch=%d/batch=%d", c.members, c.records, c.batch), func(b *testing.B) {
			p := load(b, Settings{LockMs: 30000, DeliveryLimit: 5, MaxInFlight: 2000}, 0)
			log, held, names := make([]Batch, c.records/c.batch), make([]Range, c.members), make([]string, c.members)
			for i := range names {
				names[i] = fmt.Sprintf("member-%015d", i)
			}
			b.ReportAllocs()
			for round := int64(0); b.Loop(); round++ {
				for m, name := range names {
					from, _, _ := p.Next()
					for i := range log {
						log[i].First = from + int64(i)*c.batch
						log[i].Last = log[i].First + c.batch - 1
					}
					held[m] = p.Acquire(upTo(name, c.records), Read{From: from, Batches: log, Confirmed: true}, round).Ranges[0]
				}
				for m := range names {
					if round%2 == 1 {
						m = len(names) - 1 - m
					}
					if _, err := p.Acknowledge(names[m], []Ack{{held[m].First, held[m].Last, []int8{Accept}}}, round); err != nil {
						b.Fatal(err)
					}
					p.TakeWrite()
					p.Finish(Written)
				}
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(p.Start()), "ns/record")
		})
	}
}
