package core

import (
	"math"
	"testing"
)

// epochLog is a lineage with one leader epoch for each offset from start on.
type epochLog struct {
	start  int64
	epochs []int32
}

func (l epochLog) Start() int64                  { return l.start }
func (l epochLog) End() int64                    { return l.start + int64(len(l.epochs)) }
func (l epochLog) EpochEnd(int32) (int32, int64) { return -1, -1 }

func (l epochLog) EpochAt(offset int64) (int32, bool) {
	if offset < l.start || offset >= l.End() {
		return -1, false
	}
	return l.epochs[offset-l.start], true
}

// X14, X15
func TestCutOverOfLogs(t *testing.T) {
	m := &Mirror{FirstEpoch: 5, CutOver: &CutOver{Offset: 2, Epoch: 7}}
	for _, c := range []struct {
		name           string
		log            epochLog
		firstOpen      int64
		stale, forgets bool
		phase          MirrorPhase
	}{
		{"behind", epochLog{0, []int32{5}}, -1, false, false, Reopening},
		{"at the offset", epochLog{0, []int32{5, 6}}, -1, false, true, Writable},
		{"empty at the offset", epochLog{2, nil}, -1, false, true, Writable},
		{"without the marker", epochLog{0, []int32{5, 5}}, 1, false, true, Reopening},
		{"stale tail", epochLog{0, []int32{5, 5, 6}}, -1, true, false, Reopening},
		{"stale from its start", epochLog{3, []int32{5}}, -1, true, false, Reopening},
		{"with a client's transaction", epochLog{0, []int32{5, 6, 7}}, 2, false, false, Writable},
		{"copy deleted", epochLog{9, []int32{8}}, -1, false, false, Writable},
	} {
		stale, forgets, phase := m.CutOver.Stale(c.log), m.CutOver.Forgets(c.log.End()), m.Phase(c.log, c.firstOpen)
		if stale != c.stale || forgets != c.forgets || phase != c.phase {
			t.Errorf("%s: stale %v, forgets %v, phase %d", c.name, stale, forgets, phase)
		}
	}
	for m, want := range map[*Mirror]MirrorPhase{nil: Writable, {}: Copying, {Closing: true}: Closing, {Closing: true, CutOver: &CutOver{}}: Writable} {
		if got := m.Phase(epochLog{}, -1); got != want {
			t.Errorf("%+v: phase %d, want %d", m, got, want)
		}
	}
}

// K6: a follower keeps the leader's producers while a mirror appends gaps, or it could not join the ISR.
func TestMirroredGapsKeepProducers(t *testing.T) {
	for m, keeps := range map[*Mirror]bool{nil: false, {}: true, {CutOver: &CutOver{}}: false} {
		c := NewLeader(1, &View{Leader: 1, ISR: []int32{1}, Members: []Member{{ID: 1}, {ID: 2}}, Mirror: m}, epochLog{}, 0, 0, 0)
		c.Connected(2, 0, 0, 0)
		c.Sent(2, &Push{Producers: []byte{0}}, 0, 1)
		c.Sent(2, &Push{Points: Points{Verbatim: 5}}, 6, 2)
		if c.AckedProducers(2, 1); c.follower(2).producers != keeps {
			t.Errorf("%+v: the follower has the producers: %v", m, !keeps)
		}
	}
}

// X9
func TestForeignEpochs(t *testing.T) {
	copying, cut := &Mirror{FirstEpoch: 5}, &Mirror{FirstEpoch: 5, CutOver: &CutOver{Offset: 40, Epoch: 7}}
	for _, c := range []struct {
		m     *Mirror
		epoch int32
		end   int64
	}{{nil, 0, -1}, {copying, -1, -1}, {copying, 0, math.MaxInt64}, {copying, 4, math.MaxInt64}, {copying, 5, -1}, {cut, 4, 40}, {cut, 6, -1}} {
		if end, foreign := c.m.ForeignEnd(c.epoch); end != c.end || foreign != (c.end >= 0) {
			t.Errorf("%+v, epoch %d: end %d, foreign %v", c.m, c.epoch, end, foreign)
		}
	}
}
