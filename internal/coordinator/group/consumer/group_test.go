package consumer

import (
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/group/assign"
	"github.com/chronik-io/chronik/internal/uuid"
)

func TestValidate(t *testing.T) {
	long := strings.Repeat("x", maxName+1)
	for name, c := range map[string]struct {
		change func(*HeartbeatRequest)
		want   error
	}{
		"no member id":          {func(r *HeartbeatRequest) { r.MemberID = "" }, ErrInvalidRequest},
		"id from the server":    {func(r *HeartbeatRequest) { r.MemberID, r.AssignID = "", true }, nil},
		"no id after joining":   {func(r *HeartbeatRequest) { r.MemberID, r.AssignID, r.Epoch = "", true, 1 }, ErrInvalidRequest},
		"long member id":        {func(r *HeartbeatRequest) { r.MemberID = long }, ErrInvalidRequest},
		"long topic":            {func(r *HeartbeatRequest) { r.Topics = []string{long} }, ErrInvalidRequest},
		"too many topics":       {func(r *HeartbeatRequest) { r.Topics = make([]string, maxTopics+1) }, ErrInvalidRequest},
		"epoch -3":              {func(r *HeartbeatRequest) { r.Epoch = -3 }, ErrInvalidRequest},
		"epoch -2, not static":  {func(r *HeartbeatRequest) { r.Epoch = -2 }, ErrInvalidRequest},
		"no rebalance timeout":  {func(r *HeartbeatRequest) { r.RebalanceTimeoutMs = -1 }, ErrInvalidRequest},
		"no subscription":       {func(r *HeartbeatRequest) { r.Topics = nil }, ErrInvalidRequest},
		"only an expression":    {func(r *HeartbeatRequest) { r.Topics, r.Regex = nil, new("a.*") }, nil},
		"no list of partitions": {func(r *HeartbeatRequest) { r.Owned = nil }, ErrInvalidRequest},
		"owns partitions":       {func(r *HeartbeatRequest) { r.Owned[topicID("a")] = []int32{0} }, ErrInvalidRequest},
		"empty instance id":     {func(r *HeartbeatRequest) { r.InstanceID = new(" ") }, ErrInvalidRequest},
		"empty rack":            {func(r *HeartbeatRequest) { r.Rack = new("") }, ErrInvalidRequest},
		"unknown assignor":      {func(r *HeartbeatRequest) { r.Assignor = new("nonsense") }, ErrUnsupportedAssignor},
		"bad expression":        {func(r *HeartbeatRequest) { r.Regex = new("[") }, ErrInvalidRegex},
		"long expression":       {func(r *HeartbeatRequest) { r.Regex = new(long[:maxRegex+1]) }, ErrInvalidRegex},
	} {
		r := joining("m", "a")
		c.change(r)
		wantErr(t, name, r.Validate("g", []string{assign.UniformName}), c.want)
	}
	wantErr(t, "no group id", joining("m", "a").Validate("", nil), ErrInvalidRequest)
}

func TestRegexMatchesWholeNames(t *testing.T) {
	for regex, want := range map[string][]string{"a": {"a"}, "a|ab": {"a", "ab"}, "a.*?": {"a", "ab", "a.b"}, `\Qa.b`: {"a.b"}, "^b": nil} {
		match, err := Compile(regex)
		wantErr(t, regex, err, nil)
		if got := slices.DeleteFunc([]string{"a", "ab", "a.b", "ba"}, func(s string) bool { return !match(s) }); !slices.Equal(got, want) {
			t.Errorf("%s matches %v, want %v", regex, got, want)
		}
	}
}

func TestRevokeBeforeAssign(t *testing.T) {
	r := newRig(t)
	a, b := r.join("a", "a"), r.join("b", "a")
	if size(a.Assignment) != 4 || b.Assignment == nil || size(b.Assignment) != 0 || r.g.State() != Reconciling {
		t.Fatalf("%+v, %+v", a, b)
	}
	kept := r.must(beating("a", a.Epoch, nil))
	if kept.Epoch != a.Epoch || size(kept.Assignment) != 2 {
		t.Fatalf("told to revoke: %+v", kept)
	}
	r.must(beating("a", a.Epoch, a.Assignment))
	if got := r.must(beating("b", b.Epoch, nil)); got.Assignment != nil {
		t.Fatalf("before the revocation: %+v", got)
	}
	for range 3 { // the responses are lost
		if got := r.must(beating("a", a.Epoch, kept.Assignment)); got.Epoch != b.Epoch {
			t.Fatalf("after the revocation: %+v", got)
		}
	}
	if got := r.must(beating("b", b.Epoch, nil)); size(got.Assignment) != 2 || r.g.State() != Stable {
		t.Fatalf("%+v", got)
	}
	r.refused("previous epoch, partitions of another", beating("a", a.Epoch, a.Assignment), ErrFencedEpoch)
	r.refused("ahead", beating("a", b.Epoch+1, nil), ErrFencedEpoch)
	r.refused("never had", beating("b", a.Epoch, nil), ErrFencedEpoch)
	r.refused("unknown", beating("c", 1, nil), ErrUnknownMember)
	r.checkReplay()
}

func TestSteadyHeartbeatIsFree(t *testing.T) {
	r := newRig(t)
	first := r.join("m", "a")
	r.pass(r.settings.HeartbeatInterval)
	written, request := len(r.log), beating("m", first.Epoch, nil)
	var last HeartbeatResult
	allocations := testing.AllocsPerRun(100, func() { last, _ = r.g.Heartbeat(request) })
	if allocations > 0 || len(r.log) != written || last.Assignment != nil {
		t.Errorf("%v allocations, %d records, %+v", allocations, len(r.log)-written, last)
	}
	if first.Interval != shortInterval || last.Interval != r.settings.HeartbeatInterval {
		t.Errorf("intervals %v and %v", first.Interval, last.Interval)
	}
}

func TestStaticMembers(t *testing.T) {
	r := newRig(t)
	r.settings.MaxSize = 1
	old := r.must(static(joining("old", "a"), "i"))
	r.must(static(joining("old", "a"), "i")) // its response was lost
	r.refused("full", joining("other", "a"), ErrGroupFull)
	r.refused("in use", static(joining("new", "a"), "i"), ErrUnreleasedInstance)
	r.refused("unknown instance", static(beating("old", old.Epoch, nil), "j"), ErrUnknownMember)
	if left := r.must(static(beating("old", StaticLeaveEpoch, nil), "i")); left.Epoch != StaticLeaveEpoch {
		t.Fatalf("%+v", left)
	}
	r.refused("has left", static(beating("old", old.Epoch, nil), "i"), ErrFencedEpoch)
	if got := r.must(static(joining("new", "a"), "i")); got.Epoch != old.Epoch || !assign.Equal(got.Assignment, old.Assignment) {
		t.Fatalf("%+v replaces %+v", got, old)
	}
	r.refused("replaced", static(beating("old", old.Epoch, nil), "i"), ErrFencedInstance)
	r.refused("replaced, leaving", static(beating("old", LeaveEpoch, nil), "i"), ErrFencedInstance)
	results, err := r.g.Leave([]Leaver{{"old", "i"}, {"", "j"}, {"", "i"}, {"new", ""}})
	for i, want := range []error{ErrFencedInstance, ErrUnknownMember, nil, nil} {
		wantErr(t, "administrator", errors.Join(err, results[i]), want)
	}
	if records, _, _ := r.g.Size(); r.g.State() != Empty || records != 2 {
		t.Fatalf("%d records, %+v", records, r.g.Describe())
	}
}

func TestRegularExpression(t *testing.T) {
	r := newRig(t)
	r.settings.AssignmentInterval = time.Second
	request := joining("m")
	request.Regex = new("a|b")
	joined := r.must(request)
	wantErr(t, "unused", r.g.SetResolved("x", []string{"a"}, 5), nil)
	wantErr(t, "resolve", r.g.SetResolved(joined.Regex, []string{"b", "a"}, 5), nil)
	wantErr(t, "older", r.g.SetResolved(joined.Regex, nil, 4), nil)
	got := r.must(beating("m", joined.Epoch, nil))
	if size(got.Assignment) != 6 || !r.g.Subscribes("b") || r.g.Subscribes("c") || !slices.Equal(r.g.Regexes(), []string{"a|b"}) {
		t.Fatalf("%+v", got)
	}
	request = beating("m", got.Epoch, nil)
	request.Regex, request.Topics = new(""), []string{"b"}
	if got := r.must(request); size(got.Assignment) != 2 || r.g.State() != Assigning || r.g.Subscribes("a") {
		t.Fatalf("%+v in state %s", got, r.g.State())
	}
	r.checkReplay()
}

func TestCommitsAndFetches(t *testing.T) {
	r := newRig(t)
	wantErr(t, "empty group", r.g.CheckCommit(Commit{Epoch: -1}), nil)
	first := r.join("m", "a").Epoch
	r.join("n", "a")
	r.settle()
	d := r.g.Describe()
	mine, theirs, now := d.Members[0].Assignment[topicID("a")][0], d.Members[1].Assignment[topicID("a")][0], d.Epoch
	for name, c := range map[string]struct {
		commit    Commit
		partition int32
		want      error
	}{
		"current":                  {Commit{MemberID: "m", Epoch: now}, mine, nil},
		"current, not its own":     {Commit{MemberID: "m", Epoch: now}, theirs, nil},
		"older, kept":              {Commit{MemberID: "m", Epoch: first}, mine, nil},
		"older, given up":          {Commit{MemberID: "m", Epoch: first}, theirs, ErrStaleEpoch},
		"before it was granted":    {Commit{MemberID: "n", Epoch: first}, theirs, ErrStaleEpoch},
		"ahead":                    {Commit{MemberID: "m", Epoch: now + 1}, mine, ErrStaleEpoch},
		"old version":              {Commit{MemberID: "m", Epoch: now, OldVersion: true}, mine, ErrOldCommitVersion},
		"unknown":                  {Commit{MemberID: "x", Epoch: now, OldVersion: true}, mine, ErrUnknownMember},
		"administrator":            {Commit{Epoch: -1}, mine, ErrUnknownMember},
		"transaction, anonymous":   {Commit{Epoch: -1, Transactional: true}, mine, nil},
		"transaction, older, kept": {Commit{MemberID: "m", Epoch: first, Transactional: true}, mine, nil},
		"transaction, given up":    {Commit{MemberID: "m", Epoch: first, Transactional: true}, theirs, ErrIllegalGeneration},
	} {
		c.commit.Partitions = func(yield func(uuid.UUID, int32) bool) { yield(topicID("a"), c.partition) }
		wantErr(t, name, r.g.CheckCommit(c.commit), c.want)
	}
	wantErr(t, "fetch", errors.Join(r.g.CheckFetch("", -1), r.g.CheckFetch("m", now)), nil)
	wantErr(t, "fetch, older", r.g.CheckFetch("m", first), ErrStaleEpoch)
	wantErr(t, "fetch, unknown", r.g.CheckFetch("x", now), ErrUnknownMember)
}

func TestRefusedRemovalIsRetried(t *testing.T) {
	r := newRig(t)
	r.join("m", "a")
	before := r.g.Describe()
	r.refuse, r.now = errors.New("no replicas"), r.now.Add(r.settings.SessionTimeout)
	_, err := r.g.Tick()
	if wantErr(t, "tick", err, r.refuse); !reflect.DeepEqual(before, r.g.Describe()) {
		t.Fatalf("%+v", r.g.Describe())
	}
	r.refuse = nil
	if removed := r.pass(tickRetry); !slices.Equal(removed, []Removal{{"m", "session timeout"}}) {
		t.Fatalf("%v", removed)
	}
	if at, ok := r.g.Deadline(); ok {
		t.Errorf("an empty group has the deadline %v", at)
	}
}

func TestRefusedTargetIsNotComputedForEveryHeartbeat(t *testing.T) {
	r := newRig(t)
	r.join("m", "a")
	r.join("n", "a")
	r.settle()
	epoch := r.g.Epoch()
	r.must(beating("n", LeaveEpoch, nil))
	r.refuse = errors.New("no replicas")
	r.refused("new target", beating("m", epoch, nil), r.refuse)
	r.must(beating("m", epoch, nil))
	r.refuse = nil
	r.pass(time.Millisecond)
	if got := r.must(beating("m", epoch, nil)); size(got.Assignment) != 4 {
		t.Fatalf("%+v", got)
	}
}

// TestEveryPrefixRecovers cuts a history behind each record. The same members join again, at once or after the repair (C19).
func TestEveryPrefixRecovers(t *testing.T) {
	history := newRig(t)
	history.must(static(joining("old", "a"), "i"))
	history.join("m", "a", "b")
	history.settle()
	history.must(static(beating("old", StaticLeaveEpoch, nil), "i"))
	history.must(static(joining("new", "a", "b"), "i"))
	history.settle()
	history.must(beating("m", LeaveEpoch, nil))
	history.settle()
	for n := range 2 * len(history.log) {
		r := newRig(t)
		r.log = slices.Clone(history.log[:n/2])
		if r.reload(); n%2 == 0 {
			r.pass(0)
		}
		r.join("m", "a", "b")
		if old := r.g.instances["i"]; old != nil {
			r.must(static(joining(old.id, "a"), "i"))
		}
		r.settle()
		held := 0
		for _, m := range r.g.Describe().Members {
			held += size(m.Assignment)
		}
		if held != 6 || len(r.g.owners) != 6 {
			t.Fatalf("%d records: %+v", n/2, r.g.Describe())
		}
		r.checkReplay()
	}
}
