package replicacheck

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/datadir"
	"github.com/chronik-io/chronik/internal/tools/health"
)

// fakeLog is a node's log that returns the checksum of a few batches per request.
type fakeLog struct {
	batches  []datadir.Batch
	start    int64
	hw, end  int64
	err      error
	perAsk   int
	damaged  int64 // an offset above 0 that cannot be read
	deleting int64 // the log start offset becomes this after the first request

	clean, verbatim int64 // points of compaction
	digest          int32 // of the records below clean
}

func (l *fakeLog) answer(req *chronikapi.PartitionChecksumRequest) (*chronikapi.PartitionChecksumResponse, error) {
	if l.err != nil {
		return nil, l.err
	}
	resp := &chronikapi.PartitionChecksumResponse{Start: l.start, HighWatermark: l.hw, Durable: l.end, End: l.end, Next: chronikapi.None,
		Clean: max(l.clean, l.start), Verbatim: max(l.verbatim, l.start)}
	l.start = max(l.start, l.deleting)
	if req.From < 0 {
		return resp, nil
	}
	if req.From < l.start || req.To > l.end {
		return nil, kerr.OffsetOutOfRange
	}
	if l.damaged > 0 && req.From <= l.damaged && l.damaged < req.To {
		return nil, kerr.KafkaStorageError
	}
	if req.Digest {
		resp.CRC, resp.Batches, resp.Next = req.CRC+l.digest, 1, req.To
		return resp, nil
	}
	crc, at := uint32(req.CRC), req.From
	for _, b := range within(l.batches, req.From, req.To) {
		if resp.Batches == int64(l.perAsk) {
			break
		}
		crc, at = b.Extend(crc), b.Last+1
		resp.Batches++
	}
	if resp.Batches < int64(l.perAsk) {
		at = req.To
	}
	resp.CRC, resp.Next = int32(crc), at
	return resp, nil
}

// someLog returns batches from offset 0 on. Equal seeds return equal logs.
func someLog(seed uint64, n int) []datadir.Batch {
	r := rand.New(rand.NewPCG(seed, 1))
	var out []datadir.Batch
	for at := int64(0); len(out) < n; {
		b := datadir.Batch{Base: at, Last: at + r.Int64N(5), CRC: r.Uint32(), LeaderEpoch: 3}
		out = append(out, b)
		at = b.Last + 1
	}
	return out
}

func endOf(b []datadir.Batch) int64 { return b[len(b)-1].Last + 1 }

// partitionOf compares the logs of nodes 1, 2 and 3. Node 1 is the leader.
func partitionOf(t *testing.T, isr []int32, logs map[int32]*fakeLog) (map[int32]Replica, Partition, bool) {
	t.Helper()
	x := comparison{away: map[int32]health.NodeState{}, d: kadm.PartitionDetail{Topic: "orders", Leader: 1, Replicas: []int32{3, 1, 2}, ISR: isr}}
	x.ask = func(_ context.Context, node int32, req *chronikapi.PartitionChecksumRequest) (*chronikapi.PartitionChecksumResponse, error) {
		return logs[node].answer(req)
	}
	for id, l := range logs {
		if l == nil {
			x.away[id] = health.Fenced
		}
	}
	again := x.run(t.Context())
	r := Report{Verdict: Equal, Partitions: []Partition{x.out}}
	r.sum()
	by := map[int32]Replica{}
	for _, c := range r.Partitions[0].Replicas {
		by[c.Node] = c
	}
	return by, r.Partitions[0], again
}

func TestReplicasAreCompared(t *testing.T) {
	all := []int32{1, 2, 3}
	for seed := range uint64(50) {
		r := rand.New(rand.NewPCG(seed, 2))
		base := someLog(seed, 60)
		end := endOf(base)
		fresh := func() map[int32]*fakeLog {
			m := map[int32]*fakeLog{}
			for _, id := range all {
				m[id] = &fakeLog{batches: slices.Clone(base), hw: end, end: end, perAsk: 1 + r.IntN(70)}
			}
			return m
		}
		logs := fresh()
		logs[2].hw = end / 2 // it receives the high watermark later
		by, p, again := partitionOf(t, all, logs)
		if p.Verdict != Equal || p.To != end || again || by[1].Checksum != by[2].Checksum || by[2].Checksum != by[3].Checksum || by[2].Batches != 60 {
			t.Fatalf("equal logs, seed %d: %+v", seed, p)
		}

		logs, at := fresh(), r.IntN(60)
		changed := &logs[3].batches[at]
		switch r.IntN(3) {
		case 0:
			changed.CRC++
		case 1:
			changed.LeaderEpoch--
		case 2: // different batch boundaries: two batches instead of one, or none
			if changed.Last > changed.Base {
				second := *changed
				second.Base = changed.Last
				changed.Last--
				logs[3].batches = slices.Insert(logs[3].batches, at+1, second)
			} else {
				changed.CRC ^= 4
			}
		}
		want := logs[3].batches[at].Last
		by, p, _ = partitionOf(t, all, logs)
		if p.Verdict != Differs || by[3].Verdict != Differs || by[1].Verdict != Equal || by[2].Verdict != Equal || by[3].DiffersAt != want {
			t.Fatalf("batch %d differs, up to offset %d, seed %d: %+v", at, want, seed, p)
		}
		// The same tail on a replica that is not in sync is no difference above the high watermark that the replica knows.
		logs[3].hw = logs[3].batches[at].Base
		if by, p, _ = partitionOf(t, []int32{1, 2}, logs); p.Verdict != Equal || by[3].ComparedTo != logs[3].hw || by[2].ComparedTo != end {
			t.Fatalf("not in sync, seed %d: %+v", seed, p)
		}
	}
}

// Below the clean point the records of a compacted topic are compared, and above it the batches. Replicas that were not cleaned equally far
// are compared from the highest verbatim point on.
func TestCompactedReplicasAreCompared(t *testing.T) {
	base := someLog(3, 60)
	end, clean := endOf(base), base[40].Base
	for _, tt := range []struct {
		name    string
		change  func(l *fakeLog)
		verdict Verdict
		from    int64
	}{
		{"equal", func(*fakeLog) {}, Equal, 0},
		{"other batches with the same records", func(l *fakeLog) { l.batches[20].CRC++ }, Equal, 0},
		{"other records", func(l *fakeLog) { l.digest++ }, Differs, 0},
		{"another batch above", func(l *fakeLog) { l.batches[50].CRC++ }, Differs, 0},
		{"cleaned less far", func(l *fakeLog) { l.clean, l.verbatim, l.digest = 1, 1, 9 }, Equal, clean},
		{"copied from a cleaned log", func(l *fakeLog) { l.clean, l.verbatim, l.digest = 0, base[45].Base, 9 }, Equal, base[45].Base},
		{"cleaned less far, with other batches", func(l *fakeLog) { l.clean, l.verbatim, l.batches[20].CRC = 1, 1, 9 }, Unchecked, clean},
		{"copied, and lacks a batch", func(l *fakeLog) { l.clean, l.batches = 0, l.batches[1:] }, Unchecked, clean},
		{"other batches below and above", func(l *fakeLog) { l.clean, l.batches[20].CRC, l.batches[50].CRC = 0, 9, 9 }, Differs, clean},
		{"copied, and another batch above", func(l *fakeLog) { l.clean, l.verbatim, l.batches[50].CRC = 0, base[45].Base, 9 }, Differs, base[45].Base},
	} {
		t.Run(tt.name, func(t *testing.T) {
			logs := map[int32]*fakeLog{}
			for id := int32(1); id <= 3; id++ {
				logs[id] = &fakeLog{batches: slices.Clone(base), hw: end, end: end, perAsk: 9, clean: clean, verbatim: clean, digest: 5}
			}
			tt.change(logs[3])
			if _, p, _ := partitionOf(t, []int32{1, 2, 3}, logs); p.Verdict != tt.verdict || p.From != tt.from || p.To != end {
				t.Fatalf("%+v", p)
			}
		})
	}
}

func TestReplicasThatCannotBeCompared(t *testing.T) {
	base := someLog(7, 40)
	end := endOf(base)
	logs := func() map[int32]*fakeLog {
		m := map[int32]*fakeLog{}
		for id := int32(1); id <= 3; id++ {
			m[id] = &fakeLog{batches: base, hw: end, end: end, perAsk: 9}
		}
		return m
	}
	all := []int32{1, 2, 3}
	cases := []struct {
		name    string
		change  func(m map[int32]*fakeLog)
		isr     []int32
		verdict Verdict
		again   bool
	}{
		{"a node is down", func(m map[int32]*fakeLog) { m[2] = nil }, []int32{1, 3}, Unchecked, false},
		{"the leader is down, so the others are compared", func(m map[int32]*fakeLog) { m[1] = nil }, all, Unchecked, false},
		{"in sync but ends early", func(m map[int32]*fakeLog) { m[2].batches, m[2].end = base[:30], base[29].Last+1 }, all, Short, true},
		{"not in sync and ends early", func(m map[int32]*fakeLog) {
			m[2].batches, m[2].end, m[2].hw = base[:30], base[29].Last+1, base[29].Last+1
		}, []int32{1, 3}, Equal, false},
		{"a log that cannot be read", func(m map[int32]*fakeLog) { m[3].err = kerr.KafkaStorageError }, all, Damaged, false},
		{"no such request", func(m map[int32]*fakeLog) { m[3].err = errors.New("broker too old") }, all, Unchecked, false},
		{"records are deleted meanwhile", func(m map[int32]*fakeLog) { m[2].deleting = base[5].Base }, all, Unchecked, true},
		{"empty logs", func(m map[int32]*fakeLog) {
			for _, l := range m {
				l.batches, l.hw, l.end = nil, 0, 0
			}
		}, all, Equal, false},
	}
	for _, c := range cases {
		m := logs()
		c.change(m)
		_, p, again := partitionOf(t, c.isr, m)
		if p.Verdict != c.verdict || again != c.again {
			t.Errorf("%s: %s, again %v: %+v", c.name, p.Verdict, again, p)
		}
	}
}

// stopped compares logs in the way in which logs of data directories are compared.
func stopped(logs ...*datadir.Log) Partition {
	out := Partition{From: -1, To: -1}
	for i, l := range logs {
		c := Replica{Node: int32(i + 1), InSync: l.Partition == 1, StartOffset: l.Start, EndOffset: l.End, HighWatermark: l.Committed, ComparedTo: -1, DiffersAt: -1, Verdict: Equal}
		c.clean, c.verbatim = l.Points.Clean, l.Points.Verbatim
		out.Replicas = append(out.Replicas, c)
	}
	compareStopped(&out, logs)
	r := Report{Verdict: Equal, Partitions: []Partition{out}}
	r.sum()
	return r.Partitions[0]
}

func TestDirectoriesAreCompared(t *testing.T) {
	base := someLog(9, 50)
	// The field Partition is used for the flag inSync: 1 in sync, 0 not.
	log := func(batches []datadir.Batch, inSync int32, committed int64) *datadir.Log {
		return &datadir.Log{Batches: slices.Clone(batches), End: endOf(batches), Partition: inSync, Committed: committed}
	}
	other := slices.Clone(base)
	other[20].CRC++
	longer := append(slices.Clone(base[:20]), someOther(base[20:])...)
	cases := []struct {
		name    string
		logs    []*datadir.Log
		verdict Verdict
		to      int64 // end of the comparison of the last log
	}{
		{"equal", []*datadir.Log{log(base, 1, 0), log(base, 1, 9), log(base, 1, 0)}, Equal, endOf(base)},
		{"one ends earlier", []*datadir.Log{log(base, 1, 0), log(base[:45], 1, 0), log(base, 1, 0)}, Equal, base[44].Last + 1},
		{"another batch", []*datadir.Log{log(base, 1, 0), log(base, 1, 9), log(other, 1, 0)}, Differs, endOf(base)},
		{"another batch that is not known to be committed", []*datadir.Log{log(base, 1, 0), log(other, 1, 0)}, Differs, endOf(base)},
		{"not in sync with a different tail", []*datadir.Log{log(base, 1, 0), log(base, 1, 0), log(longer, 0, base[10].Base)}, Equal, base[20].Base},
		{"not in sync, different below its high watermark", []*datadir.Log{log(base, 1, 0), log(longer, 0, base[30].Base)}, Differs, endOf(base)},
		{"one alone", []*datadir.Log{log(base, 0, 3)}, Equal, endOf(base)},
	}
	for _, c := range cases {
		p := stopped(c.logs...)
		last := p.Replicas[len(p.Replicas)-1]
		if p.Verdict != c.verdict || last.ComparedTo != c.to {
			t.Errorf("%s: %s up to %d, want %s up to %d: %+v", c.name, p.Verdict, last.ComparedTo, c.verdict, c.to, p.Replicas)
		}
		if c.verdict == Differs && (last.DiffersAt != base[20].Last || !strings.Contains(last.Detail, "node 1")) {
			t.Errorf("%s: %+v", c.name, last)
		}
	}
}

// someOther returns batches at the same offsets with different contents.
func someOther(b []datadir.Batch) []datadir.Batch {
	out := slices.Clone(b)
	for i := range out {
		out[i].CRC ^= 1
	}
	slices.SortFunc(out, func(a, b datadir.Batch) int { return cmp.Compare(a.Base, b.Base) })
	return out
}

// After a discard there is no clean point. In a compacted topic, the replicas may have different ones.
func TestUncomparedOffsetsAreRead(t *testing.T) {
	base := someLog(3, 60)
	for _, step := range []int64{0, 10} {
		for damaged := int32(1); damaged <= 3; damaged++ {
			logs := map[int32]*fakeLog{}
			for id := int32(1); id <= 3; id++ {
				logs[id] = &fakeLog{batches: base, hw: endOf(base), end: endOf(base), perAsk: 9, clean: step * int64(id), verbatim: 30}
			}
			logs[damaged].damaged = 5
			by, p, _ := partitionOf(t, []int32{1, 2, 3}, logs)
			r := Report{Partitions: []Partition{p}}
			if r.sum(); by[damaged].Verdict != Damaged || by[damaged%3+1].Verdict != Equal || len(r.Notes) != 1 || !strings.Contains(r.Notes[0], "offsets 0 to 29") {
				t.Errorf("node %d: %+v", damaged, r)
			}
		}
	}
}

// A replica that ends among the gaps is compared as far as it reaches.
func TestShortReplicaIsComparedAmongGaps(t *testing.T) {
	base := someLog(3, 60)
	for want, batches := range map[Verdict][]datadir.Batch{Equal: base[:10], Unchecked: base[1:10]} {
		logs := map[int32]*fakeLog{3: {batches: batches, hw: endOf(batches), end: endOf(batches), perAsk: 9}}
		for id := int32(1); id <= 2; id++ {
			logs[id] = &fakeLog{batches: base, hw: endOf(base), end: endOf(base), perAsk: 9, verbatim: base[40].Base}
		}
		if by, p, again := partitionOf(t, []int32{1, 2}, logs); by[3].Verdict != want || by[2].Verdict != Equal || again {
			t.Errorf("want %s: %+v, again %v", want, p, again)
		}
	}
}

func TestDirectoriesAreComparedAmongGaps(t *testing.T) {
	base := someLog(9, 50)
	gapsTo := base[30].Base
	for _, c := range []struct {
		name         string
		start, clean int64 // of the second log
		lacks        bool
		want         Verdict
	}{
		{"another clean point", 0, 0, false, Equal},
		{"another clean point, and other batches", 0, 0, true, Unchecked},
		{"another start", base[5].Base, gapsTo, false, Equal},
		{"another start, and other batches", base[5].Base, gapsTo, true, Unchecked},
	} {
		first := datadir.Log{Batches: base, End: endOf(base), Partition: 1}
		first.Points.Clean, first.Points.Verbatim = gapsTo, gapsTo
		second := first
		second.Start, second.Points.Clean = c.start, c.clean
		if c.lacks {
			second.Batches = slices.Delete(slices.Clone(base), 20, 21)
		}
		if p := stopped(&first, &second); p.Verdict != c.want {
			t.Errorf("%s: %+v", c.name, p)
		}
	}
}
