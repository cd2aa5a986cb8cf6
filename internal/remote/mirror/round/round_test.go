package round

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/coordinator/group/copied"
	"github.com/chronik-io/chronik/internal/uuid"
)

const minute = 60_000

var (
	in, out = Name{"in", 0}, Name{"out", 0}
	errDown = errors.New("down")
)

// rig is a mirror of the topics in and out, which have offsets 10 to 100 on the source. Group g is at 50 in the first.
type rig struct {
	*testing.T
	m            *Machine
	nowMs, round int64
	local        []Partition
	starts, ends map[Name]int64
	groups       []Group
	listErr      error
	result       copied.Result

	steps []Step
	sent  *copied.Request
	moved []LogStart
}

func newRig(t *testing.T) *rig {
	r := &rig{T: t, m: New(uuid.UUID{9}, Options{}), starts: map[Name]int64{in: 10, out: 10}, ends: map[Name]int64{in: 100, out: 100},
		groups: []Group{{ID: "g", Offsets: []Offset{{Name: in, Offset: 50, Metadata: "m"}, {Name: Name{"other", 0}, Offset: 1}}}}}
	for i, n := range []Name{in, out} {
		r.local = append(r.local, Partition{Name: n, TopicID: uuid.UUID{byte(i + 1)}, Reported: true, Stable: 100, Committed: 100})
	}
	return r
}

func positions(offsets map[Name]int64) (all []Position, err error) {
	for n, o := range offsets {
		all = append(all, Position{n, o})
	}
	if len(all) < 2 {
		err = errDown
	}
	return all, err
}

// run begins a round, and continues until it has ended or waits.
func (r *rig) run() {
	r.round++
	r.m.Begin(r.nowMs, copied.Round{Term: 1, Sequence: r.round}, r.local)
	r.resume()
}

func (r *rig) resume() {
	r.steps, r.sent, r.moved = nil, nil, nil
	for step := r.m.Step(); step != Idle && !slices.Contains(r.steps, step); step = r.m.Step() {
		switch r.steps = append(r.steps, step); step {
		case ReadStarts:
			r.m.Starts(positions(r.starts))
		case ReadOffsets:
			r.m.AddGroups(r.groups)
			r.m.OffsetsRead(r.listErr)
		case ReadEnds:
			ends, err := positions(r.ends)
			r.m.Ends(r.nowMs, ends, err)
		case Wait:
			r.m.Progress(r.nowMs, r.local)
		case Write:
			r.sent = r.m.Request()
			r.m.Written(slices.Repeat([]copied.Result{r.result}, len(r.sent.Groups)))
		case MoveStarts:
			r.moved = r.m.LogStarts()
			r.m.Moved(nil)
		}
	}
}

// want checks what the round has written: offsets, then log starts.
func (r *rig) want(what, want string) {
	r.Helper()
	var got []string
	names := map[uuid.UUID]string{{1}: "in", {2}: "out"}
	if r.sent != nil {
		for _, g := range r.sent.Groups {
			for _, o := range g.Offsets {
				got = append(got, fmt.Sprintf("%s:%s=%d", g.ID, names[o.Topic], o.Offset))
			}
		}
	}
	for _, s := range r.moved {
		got = append(got, fmt.Sprintf("%s>%d", names[s.Topic], s.Offset))
	}
	if strings.Join(got, " ") != want {
		r.Errorf("%s: wrote %q, want %q (%v)", what, got, want, r.m.Outcome().Err)
	}
}

func (r *rig) wantState(what string, want GroupState) {
	r.Helper()
	if got := r.m.Status().Groups; len(got) != 1 || got[0].State != want {
		r.Errorf("%s: groups %+v, want one that is %s", what, got, want)
	}
}

const everything = "g:in=50 in>10 out>10"

func TestRoundWaitsForStableOffsets(t *testing.T) {
	r := newRig(t)
	r.local[1].Stable = 99
	r.run()
	r.want("a transaction is open", "")
	if !slices.Equal(r.steps, []Step{ReadStarts, ReadOffsets, ReadEnds, Wait}) || !slices.Equal(r.m.Status().Waiting, []Name{out}) {
		t.Errorf("steps %v, status %+v", r.steps, r.m.Status())
	}
	r.local[1].Stable, r.local[0].Stable, r.local[0].Committed = 100, 20, 20 // a new leader of in does not know its high watermark yet
	r.resume()
	r.want("it has ended", everything)
	if s := r.m.Status(); r.sent.Groups[0].Offsets[0].Metadata != "m" || len(r.sent.Complete) != 2 || !s.Written || s.Err != nil || s.Waiting != nil {
		t.Errorf("sent %+v, status %+v", r.sent, s)
	}
}

func TestWhatARoundWrites(t *testing.T) {
	behind := func(p *Partition) *Partition { p.Stable, p.Committed = 5, 8; return p }
	for name, c := range map[string]struct {
		change func(r *rig)
		want   string
		state  GroupState
	}{
		"all is there":           {func(*rig) {}, everything, Equal},
		"changed":                {func(r *rig) { r.result.Changed = 1 }, everything, Following},
		"halted output":          {func(r *rig) { behind(&r.local[1]).Halted = true }, "g:in=50 in>10", Equal},
		"halted input":           {func(r *rig) { r.local[0].Halted = true }, "out>10", Behind},
		"paused input":           {func(r *rig) { r.local[0].Paused = true }, "out>10", Behind},
		"first copy":             {func(r *rig) { behind(&r.local[0]).FirstCopy = true }, "g:in=8 in>5 out>10", Behind},
		"beyond the end":         {func(r *rig) { r.groups[0].Offsets[0].Offset = 500 }, "g:in=100 in>10 out>10", Equal},
		"new partition":          {func(r *rig) { r.groups[0].Offsets[1].Name, r.ends[Name{"in", 1}] = Name{"in", 1}, 1 }, everything, Behind},
		"former partition":       {func(r *rig) { r.groups[0].Offsets[1].Name = Name{"in", 1} }, everything, Equal},
		"unstable":               {func(r *rig) { r.groups[0].Offsets[0] = Offset{in, 7, "", true} }, "g:in=7 in>7 out>10", Following},
		"unstable, no value":     {func(r *rig) { r.groups[0].Offsets[0] = Offset{in, -1, "", true} }, "g:in=-1 out>10", Following},
		"a start is missing":     {func(r *rig) { delete(r.starts, out) }, "g:in=50", Equal},
		"a listing is missing":   {func(r *rig) { r.listErr = errDown }, "g:in=50", Equal},
		"a group is missing":     {func(r *rig) { r.groups[0].Err = errDown }, "", Failed},
		"too many offsets":       {func(r *rig) { r.m.o.MaxBytes = 100 }, "", Failed},
		"a coordinator is down":  {func(r *rig) { r.result.Refusal = copied.Unavailable }, "g:in=50", Failed},
		"a later round is there": {func(r *rig) { r.result.Refusal = copied.OlderRound }, "g:in=50", Failed},
		"members here":           {func(r *rig) { r.result.Refusal = copied.HasMembers }, everything, MembersHere},
		"share group":            {func(r *rig) { r.result.Refusal = copied.ShareGroup }, everything, ShareGroupHere},
		"committed here":         {func(r *rig) { r.result.Own = 1 }, everything, CommittedHere},
	} {
		r := newRig(t)
		c.change(r)
		r.run()
		r.want(name, c.want)
		r.wantState(name, c.state)
		if complete := r.sent.Complete[r.local[0].ID()]; complete != (len(r.m.Status().Ignored) == 0 || r.local[1].Halted) {
			t.Errorf("%s: offsets of the input may be deleted: %v", name, complete)
		}
		if err := r.m.Status().Err; (err == nil) != (len(r.moved) > 0) {
			t.Errorf("%s: moved %v with error %v", name, r.moved, err)
		}
	}
}

func TestOffsetBelowTheLocalStartIsKeptAndReported(t *testing.T) {
	r := newRig(t)
	r.local[0].Start = 70
	r.run()
	r.want("round", "g:in=50 out>10")
	if g := r.m.Status().Groups[0]; g.BelowStart != 1 {
		t.Errorf("%+v", g)
	}
}

func TestLatePartitionIsIgnoredUntilItCatchesUp(t *testing.T) {
	for name, stall := range map[string]func(r *rig){
		"slow":                    func(r *rig) { r.local[1].Stable = 5 },
		"no leader here":          func(r *rig) { r.local[1].Reported = false },
		"no leader on the source": func(r *rig) { delete(r.ends, out) },
		"the source is shorter":   func(r *rig) { r.ends[out] = 99 },
	} {
		r := newRig(t)
		local, ends := slices.Clone(r.local), maps.Clone(r.ends)
		stall(r)
		for ; r.nowMs <= 15*minute; r.nowMs += minute {
			if r.m.Step() == Idle {
				r.run()
			} else {
				r.resume()
			}
			r.want(name+": delayed", "")
		}
		r.run()
		if s := r.m.Status(); r.sent == nil || len(r.moved) != 1+strings.Count(name, "slow") || !slices.Equal(s.Ignored, []Ignored{{out, Late}}) {
			t.Errorf("%s: sent %v, moved %v, status %+v", name, r.sent, r.moved, s)
		}
		r.local, r.ends = local, ends
		r.run()
		r.ends[out] = 101 // it is busy
		r.run()
		r.want(name+": caught up", "")
	}
}

// The source is lost while a round waits. Its offsets stand for output that will never arrive.
func TestRoundOfALostSourceIsNeverWritten(t *testing.T) {
	for name, drop := range map[string]func(r *rig){
		"late":     func(r *rig) { r.nowMs += 15 * minute },
		"halted":   func(r *rig) { r.local[1].Halted = true },
		"paused":   func(r *rig) { r.local[1].Paused = true },
		"closed":   func(r *rig) { r.local = r.local[:1] },
		"recopied": func(r *rig) { r.local[1].TopicID = uuid.UUID{7} },
	} {
		r := newRig(t)
		r.ends[out] = 120
		r.run()
		starts := r.starts
		r.starts = nil
		drop(r)
		r.resume()
		r.want(name, "")
		r.run()
		r.want(name+", next round", "")
		if r.starts = starts; name == "late" {
			r.run()
			r.want("the source is back", "")
		}
	}
}

// A delay that has ended while no round could see it does not count towards the next one.
func TestOldDelayIsForgotten(t *testing.T) {
	for _, first := range []bool{false, true} {
		r := newRig(t)
		r.ends[out] = 120
		r.run()
		if r.local[1].FirstCopy = first; !first {
			r.local[1].Stable, r.local[1].Committed = 120, 120
		}
		r.nowMs, r.ends[out] = 20*minute, 130
		r.run()
		r.local[1].FirstCopy = false
		r.run()
		if r.m.Step() != Wait {
			t.Errorf("first copy %v: status %+v", first, r.m.Status())
		}
	}
}

func TestEqualIsWithdrawn(t *testing.T) {
	for name, c := range map[string]struct {
		change func(r *rig)
		want   GroupState
	}{
		"while a round waits": {func(r *rig) { r.groups[0].Offsets[0].Offset, r.ends[out] = 51, 101 }, Following},
		"no source":           {func(r *rig) { r.starts = nil }, Unknown},
		"paused":              {func(r *rig) { r.local[0].Paused, r.local[1].Paused = true, true }, Unknown},
	} {
		r := newRig(t)
		r.run()
		before := r.m.Status()
		c.change(r)
		r.run()
		if r.wantState(name, c.want); before.Groups[0].State != Equal {
			t.Errorf("%s: an earlier status has become %+v", name, before)
		}
	}
}

func TestLastRoundLeavesNothingOut(t *testing.T) {
	r := newRig(t)
	r.local[0].FirstCopy, r.local[0].Stable = true, 99
	r.m.BeginLast(0, copied.Round{}, r.local[:1])
	r.resume()
	if r.want("behind", ""); r.m.Step() != Idle || r.m.Outcome().Err == nil {
		t.Errorf("step %v, outcome %+v", r.m.Step(), r.m.Outcome())
	}
	r.local[0].Stable = 100
	r.m.BeginLast(0, copied.Round{}, r.local[:1])
	r.resume()
	r.want("complete", "g:in=50 in>10")
	digest := r.groups[0].Digest(func(topic string) bool { return topic == "in" })
	if o := r.m.Outcome(); o.Err != nil || o.Digest != digest || !r.sent.Last || r.m.Status().Written {
		t.Errorf("outcome %+v, status %+v", o, r.m.Status())
	}
}

// A deposed controller, or a coordinator with old metadata, disagrees about whether a topic is being copied. The offsets are not stored then,
// and a log start that moved would pass them.
func TestNoStartMovesPastOffsetsThatWereLeft(t *testing.T) {
	r := newRig(t)
	r.result.Closed = 1
	r.run()
	r.want("the coordinator takes the topic for paused", "g:in=50")
}

func TestOffsetsAgeWhileGroupsAreLeftOut(t *testing.T) {
	for name, leaveOut := range map[string]func(r *rig){
		"no listing":     func(r *rig) { r.groups, r.listErr = nil, errDown },
		"not readable":   func(r *rig) { r.groups[0].Err = errDown },
		"no coordinator": func(r *rig) { r.result.Refusal = copied.Unavailable },
	} {
		r := newRig(t)
		r.nowMs = minute
		r.run()
		leaveOut(r)
		r.nowMs += minute
		r.run()
		if s := r.m.Status(); !s.Complete || s.ReadMs != minute || s.Err == nil {
			t.Errorf("%s: status %+v", name, s)
		}
	}
}

// X25.
func TestStatusSaysWhyARoundWaits(t *testing.T) {
	r := newRig(t)
	r.local[1].Stable = 90
	r.run()
	for want, change := range map[string]func(p *Partition){
		"has an open transaction from offset 90 on": func(p *Partition) { p.Reported, p.Committed = true, 100 },
		"lags by at least 7 offsets":                func(p *Partition) { p.Reported, p.Committed = true, 93 },
		"has no leader here that answers":           func(p *Partition) { p.Reported = false },
	} {
		change(&r.local[1])
		r.nowMs += 1000
		r.resume()
		if s := r.m.Status(); s.Cause != "partition 0 of out, which "+want || s.WaitedMs != r.nowMs {
			t.Errorf("%s: %+v", want, s)
		}
	}
}
