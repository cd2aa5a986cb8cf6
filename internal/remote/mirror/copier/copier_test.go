package copier

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/uuid"
)

func TestCopiesVerbatimInOneAppend(t *testing.T) {
	r := newRig(t, dataOf(0, "ab", -1, recordbatch.Zstd), inTransaction(2, "c", 7), commit(3, 7))
	r.expect("0a,1b 2c 3commit7 [0,4)", "")
	for i, b := range r.log.batches {
		if !bytes.Equal(b.Bytes[16:], r.batches[i][16:]) {
			t.Errorf("batch %d was changed", i)
		}
	}
	if s := r.Status(); r.log.appends != 1 || s.Records != 3 || s.Bytes != int64(len(slices.Concat(r.batches...))) || s.FirstCopy || s.Unverified {
		t.Errorf("%d appends, status %+v", r.log.appends, s)
	}
}

func TestGaps(t *testing.T) {
	other := commit(1, 7)
	other[bytes.Index(other[61:], []byte{0, 0, 0, 1})+61+3] = 2 // a control record that is no marker
	for want, batches := range map[string][][]byte{
		"2a 5b,7c [0,8)":   {data(2, "a"), data(5, "b.c")},
		"0a 3b [0,4)":      {data(0, "a"), data(1, ".."), data(3, "b")},
		"0a 3filler [0,4)": {data(0, "a"), data(2, "..")},
		"0a 2b [0,3)":      {data(0, "a"), resealed(other), data(2, "b")},
		"0a 1filler [0,2)": {data(0, "a"), resealed(other)},
	} {
		for _, maxBytes := range []int{20, 100, 1000} { // less than a header, about one batch, all
			r := newRig(t, batches...)
			r.maxBytes = maxBytes
			r.expect(want, "")
			r.elect()
			r.expect(want, "")
		}
	}
}

func TestEmptyResponseProvesNoGap(t *testing.T) {
	r := newRig(t, data(0, "a"))
	r.maxBytes = 0
	r.expect("[0,0)", "")
	if s := r.Status(); s.SourceEnd != 1 || s.CaughtUpMs != None || !s.FirstCopy {
		t.Errorf("status %+v", s)
	}
}

func TestSourceStartsAboveTheEnd(t *testing.T) {
	r := newRig(t, inTransaction(0, "a", 7), inTransaction(1, "b", 8))
	r.expect("0a 1b [0,2)", "")

	r.start = 3 // two markers do not fit into one offset
	r.has(data(3, "c"), data(4, "de"))
	r.expect("0a 1b [0,2)", "")
	if !r.Status().Blocked {
		t.Error("not blocked")
	}
	r.start, r.lazy = 5, true // inside a batch
	r.run()
	r.expect("0a 1b 2abort7 3abort8 4d,5e [0,6)", "")
	r.lazy = false
	r.expect("0a 1b 2abort7 3abort8 4d,5e [5,6)", "")

	r.start = 9
	r.has()
	r.expect("0a 1b 2abort7 3abort8 4d,5e [9,9)", "")
	if s := r.Status(); s.Blocked || s.Skipped != 5 {
		t.Errorf("status %+v", s)
	}
}

func TestStartInsideTheNextBatchMissesNothing(t *testing.T) {
	r := newRig(t, inTransaction(0, "a", 7))
	r.run()
	r.start = 2
	r.has(inTransaction(1, "bc", 7), commit(3, 7))
	r.expect("0a 1b,2c 3commit7 [0,4)", "")
}

func TestNextLeaderContinuesAfterAnyAppend(t *testing.T) {
	for room := range 6 {
		r := newRig(t, inTransaction(0, "a", 7))
		r.run()
		r.start, r.log.room = 5, room
		r.has(data(5, "b"), data(7, "c"), data(8, ".."))
		r.run()
		if !errors.Is(r.err, errFull) {
			t.Fatalf("room %d: %v", room, r.err)
		}
		r.log.room, r.log.start = -1, 0 // the next leader has not heard of a new start
		r.elect()
		r.run()
		r.log.start = 5 // the next round
		r.expect("0a 1abort7 5b 7c 9filler [5,10)", "")
	}
}

func TestStartAt(t *testing.T) {
	for _, c := range []struct {
		ms        int64
		compacted bool
		want      string
	}{{1, false, "0a,1b 2c,3d [0,4)"}, {101, false, "0a,1b 2c,3d [1,4)"}, {103, false, "2c,3d [3,4)"}, {999, false, "[4,4)"}, {103, true, "0a,1b 2c,3d [0,4)"}} {
		r := newRig(t, data(0, "ab"), data(2, "cd"))
		r.cfg.StartAtMs, r.cfg.Compacted = c.ms, c.compacted
		r.elect()
		r.expect(c.want, "")
		if r.Status().Skipped != 0 {
			t.Errorf("status %+v", r.Status())
		}
	}
	r := newRig(t, data(0, "ab"))
	r.cfg.StartAtMs, r.lazy = 999, true
	r.elect()
	r.expect("[0,2)", "")
	r.elect()
	r.lazy = false
	r.expect("[2,2)", "")
}

func TestComparison(t *testing.T) {
	horizon := data(1, "b") // as Kafka's cleaner writes it: a later base timestamp, and a negative delta
	horizon[22] |= 1 << 6
	binary.BigEndian.PutUint64(horizon[27:], 102)
	horizon[63] = 1
	const same, more = "0a 1b,2c [0,3)", "0a 1b,2c 3d [0,4)"
	for name, c := range map[string]struct {
		start      int64
		source     [][]byte
		want       string
		halt       metadata.HaltCode
		unverified bool
	}{
		"equal":          {source: [][]byte{data(1, "bc"), data(3, "d")}, want: more},
		"recompressed":   {source: [][]byte{dataOf(1, "bc", -1, recordbatch.Gzip), data(3, "d")}, want: more},
		"thinned":        {source: [][]byte{data(1, "b."), data(3, "d")}, want: more},
		"delete horizon": {source: [][]byte{resealed(slices.Replace(horizon, 26, 27, 1)), data(3, "d")}, want: more},
		"emptied":        {source: [][]byte{data(1, ".."), data(3, "d")}, want: more, unverified: true},
		"removed":        {source: [][]byte{data(3, "d")}, want: more, unverified: true},
		"deleted":        {start: 3, source: [][]byte{data(3, "d")}, want: more, unverified: true},
		"start inside":   {start: 2, source: [][]byte{data(1, "bc"), data(3, "d")}, want: more},
		"other batches":  {source: [][]byte{data(0, "abcd.e.")}, want: "0a 1b,2c 3d 5e 6filler [0,7)"},
		"other record":   {source: [][]byte{data(1, "xc"), data(3, "d")}, want: same, halt: metadata.HaltDiffers},
		"other earlier":  {source: [][]byte{data(0, "xbcd")}, want: same, halt: metadata.HaltDiffers},
		"other producer": {source: [][]byte{inTransaction(1, "bc", 7), data(3, "d")}, want: same, halt: metadata.HaltDiffers},
		"marker":         {source: [][]byte{commit(2, 7), data(3, "d")}, want: same, halt: metadata.HaltDiffers},
		"shorter":        {source: [][]byte{data(0, "a")}, want: same, halt: metadata.HaltShorter},
		"one shorter":    {source: [][]byte{data(0, "ab")}, want: same, halt: metadata.HaltShorter},
	} {
		for event, happen := range map[string]func(*rig){
			"reconnect":       func(r *rig) { r.conn++ },
			"error":           func(r *rig) { r.Failed() },
			"election":        (*rig).elect,
			"source election": func(r *rig) { r.source.LeaderEpoch++; r.err = r.Described(r.source, r.now) },
		} {
			t.Run(name+" after "+event, func(t *testing.T) {
				r := newRig(t, data(0, "a"), data(1, "bc"))
				r.run()
				r.start = c.start
				r.has(c.source...)
				happen(r)
				r.expect(c.want, c.halt)
				if r.Status().Unverified != c.unverified {
					t.Errorf("status %+v", r.Status())
				}
			})
		}
	}
}

func TestComparisonIgnoresTheLocalCleanerAndOwnMarkers(t *testing.T) {
	r := newRig(t, inTransaction(0, "ab", 7), commit(2, 7), data(3, "c"))
	thinned := inTransaction(0, "a.", 7)
	recordbatch.ClearTransactional(thinned)
	r.err = errors.Join(r.log.Append(thinned), r.log.AppendAbort(9, 0, 5))
	r.expect("0a 2abort9 3c [0,4)", "")
	if r.Status().Unverified {
		t.Error("unverified")
	}
}

func TestLaggingHighWatermarkIsNoHalt(t *testing.T) {
	r := newRig(t, data(0, "a"), data(1, "b"))
	r.run()
	r.gets(data(2, "c"))
	r.lag = 3
	r.elect()
	r.expect("0a 1b [0,2)", "")
	if r.Status().CaughtUpMs != None {
		t.Error("caught up with a source that was not compared")
	}
	r.lag = 0
	r.expect("0a 1b 2c [0,3)", "")
}

func TestLateAnswerIsIgnored(t *testing.T) {
	r := newRig(t, data(0, "a"))
	r.run()
	q := r.Next(r.now)
	r.Failed()
	r.run()
	if err := r.Fetched(q, Response{Batches: data(1, "x"), HighWatermark: 2}, r.now); err != nil {
		t.Fatal(err)
	}
	r.expect("0a [0,1)", "")
}

func TestPinnedIDs(t *testing.T) {
	for halt, s := range map[metadata.HaltCode]Source{
		metadata.HaltOtherCluster: {ClusterID: "b", Missing: true},
		metadata.HaltRecreated:    {ClusterID: "a", TopicID: uuid.UUID{2}},
	} {
		r := newRig(t, data(0, "a"))
		r.source = s
		r.expect("[0,0)", halt)
		r.cfg.ClusterID, r.cfg.TopicID, r.source.Missing = "", uuid.UUID{}, false // a source that had no ids
		r.elect()
		r.expect("0a [0,1)", "")
	}
	r := newRig(t, data(0, "a"))
	r.source.Missing = true
	r.run()
	r.Failed() // the time in which the source does not answer does not count
	r.now += MissingMs
	r.expect("[0,0)", "")
	r.now += MissingMs
	r.expect("[0,0)", metadata.HaltMissing)
}

func TestBatchesThatCannotBeCopied(t *testing.T) {
	changed := func(at int, to byte) []byte { b := data(1, "b"); b[at] = to; return b }
	for name, c := range map[string]struct {
		batch []byte
		halt  metadata.HaltCode
	}{
		"format 0": {changed(16, 0), metadata.HaltOldFormat},
		"format 1": {changed(16, 1), metadata.HaltOldFormat},
		"format 3": {changed(16, 3), metadata.HaltCorrupt},
		"large":    {changed(9, 1), metadata.HaltTooLarge},
		"negative": {changed(8, 0xff), metadata.HaltCorrupt},
		"checksum": {changed(65, 0xff), metadata.HaltCorrupt},
		"count":    {resealed(changed(60, 2)), metadata.HaltCorrupt},
		"codec":    {resealed(changed(22, 7)), metadata.HaltCorrupt},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, data(0, "a"), c.batch, data(2, "c"))
			r.expect("0a [0,1)", c.halt)
			if r.Halted().Offset != 1 {
				t.Errorf("halt %+v", r.Halted())
			}
		})
	}
	newRig(t, data(0, "a"), data(0, "b"), data(2, "c")).expect("[0,0)", metadata.HaltCorrupt) // not a gap at offset 1
	newRig(t, data(1<<50, "a")).expect("[0,0)", metadata.HaltCorrupt)
}

func TestCompactedWhileBehind(t *testing.T) {
	begin := func(first []byte) *rig {
		r := newRig(t, first)
		r.cfg.Compacted, r.cfg.SinceMs = true, 0 // the topic is older than delete.retention.ms
		r.elect()
		r.run()
		r.cfg.SinceMs = r.Status().SinceMs
		return r
	}
	for want, next := range map[string][]byte{"1a 4b [0,5)": data(4, "b"), "1a 3b [0,4)": data(2, ".b"), "1a 2filler [0,3)": data(2, ".")} {
		r := begin(data(1, "a"))
		r.gets(next)
		r.expect(want, "")

		r = begin(data(1, "a"))
		r.now += r.cfg.DeleteRetentionMs
		r.gets(next)
		r.expect("1a [0,2)", metadata.HaltTombstones)
		r.elect() // resume
		r.expect("1a [0,2)", metadata.HaltTombstones)
		r.cfg.Forced = true
		r.elect()
		r.expect(want, "")
	}

	r := begin(inTransaction(0, "a", 7))
	r.now += r.cfg.DeleteRetentionMs
	r.gets(inTransaction(2, "b", 7), commit(3, 7)) // offset 1 may have been an ABORT
	r.cfg.Forced = true
	r.elect()
	r.expect("0a [0,1)", metadata.HaltMarker)

	r.has(inTransaction(0, "a", 7), commit(1, 7), inTransaction(2, "b", 7), commit(4, 7)) // the source still has that transaction's marker
	r.elect()
	r.expect("0a 1commit7 2b 4commit7 [0,5)", "")
}

func TestSourceBecameCompactedWhileBehind(t *testing.T) {
	r := newRig(t, data(0, "a"))
	r.run()
	r.now += r.cfg.DeleteRetentionMs + 1
	r.gets(data(4, "b"))
	r.expect("0a [0,1)", metadata.HaltTombstones)
}

func TestBehindCountsOnlyCommittedEnds(t *testing.T) {
	r := newRig(t, data(0, "a"))
	r.run()
	caughtUp := r.now
	r.lazy = true
	var times []int64
	for i := range int64(3 * maxEnds) {
		r.gets(data(1+i, "b"))
		r.run()
		times = append(times, r.now)
	}
	if r.Status().CaughtUpMs != caughtUp || len(r.behind.ends) > maxEnds {
		t.Fatalf("status %+v, %d ends", r.Status(), len(r.behind.ends))
	}
	r.log.hw = 1 + maxEnds
	r.run()
	if got := r.Status().CaughtUpMs; got > times[maxEnds-1] || got < times[maxEnds-8] {
		t.Errorf("caught up at %d, want shortly before %d", got, times[maxEnds-1])
	}
}

func TestClose(t *testing.T) {
	for want, prepare := range map[string]func(*fakeLog) error{
		"[0,0)":    func(*fakeLog) error { return nil },
		"0a [0,1)": func(l *fakeLog) error { return l.Append(data(0, "a")) },
		"0a 1b 2abort7 3abort8 [0,4)": func(l *fakeLog) error {
			return l.Append(slices.Concat(inTransaction(0, "a", 7), inTransaction(1, "b", 8)))
		},
		"0a 5filler [0,6)": func(l *fakeLog) error { return errors.Join(l.Append(data(0, "a")), l.AppendGap(5)) },
	} {
		log := &fakeLog{room: -1}
		if err := prepare(log); err != nil {
			t.Fatal(err)
		}
		for range 2 {
			if offset, err := Close(log, 1); err != nil || offset != None && log.end > 0 {
				t.Errorf("%s: %d, %v before the commit", want, offset, err)
			}
		}
		log.hw = log.end
		if offset, err := Close(log, 1); err != nil || offset != log.end || log.String() != want {
			t.Errorf("%s: %d, %v, want %s", log, offset, err, want)
		}
	}
}

// FuzzResponse checks that no response makes the copier panic or append anything but consecutive batches, which fakeLog checks.
func FuzzResponse(f *testing.F) {
	f.Add(slices.Concat(data(0, "ab"), data(2, "c.d"), commit(7, 1), data(8, "..")), int64(10))
	f.Add(data(1, "bc.d"), int64(5))
	f.Fuzz(func(t *testing.T, batches []byte, hw int64) {
		for b, err := range recordbatch.Batches(batches) {
			if err == nil {
				resealed(b.Bytes)
			}
		}
		r := newRig(t, data(0, "ab"))
		r.run()
		for range 2 {
			err := r.Fetched(r.Next(r.now), Response{Batches: slices.Clone(batches), HighWatermark: hw}, r.now)
			if err != nil && !errors.Is(err, ErrDamaged) {
				t.Fatal(err)
			}
			r.Failed()
			r.err = r.Described(r.source, r.now)
		}
	})
}
