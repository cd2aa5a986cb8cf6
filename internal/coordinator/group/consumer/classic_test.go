package consumer

import (
	"bytes"
	"testing"
	"time"
)

func classicMember(id string, assignment []byte, owned ...int32) ClassicMember {
	return ClassicMember{ID: id, SessionTimeout: 20 * time.Second, RebalanceTimeout: 5 * time.Second, Assignment: assignment,
		Protocols: []Protocol{{"sticky", classicSubscriptionOf("a", owned...)}}}
}

func classicJoin(id string, owned ...int32) *JoinRequest {
	m := classicMember(id, nil, owned...)
	return &JoinRequest{MemberID: id, ProtocolType: ProtocolType, Protocols: m.Protocols, SessionTimeout: m.SessionTimeout,
		RebalanceTimeout: m.RebalanceTimeout, RequireKnownMember: true}
}

// rejoin joins and syncs.
func (r *rig) rejoin(id string, owned ...int32) (Caller, []byte) {
	r.t.Helper()
	joined, err := r.g.JoinClassic(classicJoin(id, owned...))
	wantErr(r.t, "join", err, nil)
	c := Caller{MemberID: id, Generation: joined.Generation}
	synced, err := r.g.SyncClassic(c, new(ProtocolType), &joined.Protocol)
	wantErr(r.t, "sync", err, nil)
	return c, synced.Assignment
}

func TestMigrationAndBack(t *testing.T) {
	r := newRig(t)
	all := classicAssignmentOf("a", nil, 0, 1, 2, 3)
	g, err := FromClassic("g", r, ClassicGroup{Generation: 7, Members: []ClassicMember{classicMember("old", all)}})
	wantErr(t, "convert", err, nil)
	r.g, r.log = g, g.LiveRecords(nil)
	if size(r.join("new", "a").Assignment) != 0 {
		t.Fatalf("%+v", g.Describe())
	}
	wantErr(t, "heartbeat", g.HeartbeatClassic(Caller{MemberID: "old", Generation: 7}), ErrRebalanceInProgress)
	c, _ := r.rejoin("old", 0, 1, 2, 3)
	old := g.Describe().Members[1]
	if c.Generation != 7 || size(old.Assignment) != 2 || !old.Classic || old.Rack != "r" {
		t.Fatalf("%+v", old)
	}
	c, _ = r.rejoin("old", old.Assignment[topicID("a")]...)
	wantErr(t, "heartbeat", g.HeartbeatClassic(c), nil)
	wantErr(t, "old generation", g.HeartbeatClassic(Caller{MemberID: "old", Generation: 7}), ErrIllegalGeneration)
	wantErr(t, "not classic", g.HeartbeatClassic(Caller{MemberID: "new", Generation: c.Generation}), ErrUnknownMember)
	r.checkReplay()

	r.must(beating("new", LeaveEpoch, nil))
	if back, ok := r.g.ToClassic(); !ok || back.Generation != c.Generation {
		t.Fatalf("%+v, %v", back, ok)
	}
	wantErr(t, "heartbeat", r.g.HeartbeatClassic(c), ErrRebalanceInProgress) // a host that could not store the conversion
	if _, ok := r.g.ToClassic(); ok {
		t.Fatal("converted during a rebalance")
	}
	c, assignment := r.rejoin("old")
	back, ok := r.g.ToClassic()
	if !ok || back.Generation != c.Generation || back.Protocol != "sticky" || !bytes.Equal(back.Members[0].Assignment, all) ||
		!bytes.Equal(assignment, all) {
		t.Fatalf("%+v, %v", back, ok)
	}
	r.settings.Downgrade = false
	if _, ok := r.g.ToClassic(); ok {
		t.Error("the policy forbids the conversion")
	}
}

func TestGroupsThatCannotBeConverted(t *testing.T) {
	r := newRig(t)
	r.settings.MaxSize = 2
	first := classicAssignmentOf("a", nil, 0)
	for name, members := range map[string][]ClassicMember{
		"user data":              {classicMember("m", classicAssignmentOf("a", []byte{1}, 0))},
		"malformed assignment":   {classicMember("m", []byte{0})},
		"malformed subscription": {{ID: "m", Protocols: []Protocol{{"p", []byte{0}}}}},
		"shared partition":       {classicMember("m", first), classicMember("n", first)},
		"too large":              {classicMember("m", nil), classicMember("n", nil), classicMember("o", nil)},
	} {
		_, err := FromClassic("g", r, ClassicGroup{Generation: 1, Members: members})
		wantErr(t, name, err, ErrNotConvertible)
	}
}

func TestClassicJoinsThatAreRefused(t *testing.T) {
	r := newRig(t)
	r.must(static(joining("new", "a"), "i"))
	c, _ := r.rejoin("old")
	for name, c := range map[string]struct {
		change func(*JoinRequest)
		want   error
	}{
		"first join":       {func(j *JoinRequest) { j.MemberID = "" }, ErrMemberIDRequired},
		"protocol type":    {func(j *JoinRequest) { j.ProtocolType = "connect" }, ErrInconsistentProtocol},
		"no protocol":      {func(j *JoinRequest) { j.Protocols = nil }, ErrInconsistentProtocol},
		"other protocol":   {func(j *JoinRequest) { j.Protocols[0].Name = "range" }, ErrInconsistentProtocol},
		"many protocols":   {func(j *JoinRequest) { j.Protocols = make([]Protocol, maxProtocols+1) }, ErrInvalidRequest},
		"unknown instance": {func(j *JoinRequest) { j.InstanceID = "j" }, ErrUnknownMember},
		"other's instance": {func(j *JoinRequest) { j.InstanceID = "i" }, ErrFencedInstance},
	} {
		j := classicJoin("m")
		c.change(j)
		result, err := r.g.JoinClassic(j)
		if wantErr(t, name, err, c.want); result.MemberID == "" || r.g.Len() != 2 {
			t.Errorf("%s: %+v with %d members", name, result, r.g.Len())
		}
	}
	_, err := r.g.SyncClassic(c, nil, new("range"))
	wantErr(t, "sync with another protocol", err, ErrInconsistentProtocol)
	_, err = r.g.JoinClassic(classicJoin("old"))
	wantErr(t, "join", err, nil)
	if removed := r.pass(5 * time.Second); len(removed) != 1 || removed[0].MemberID != "old" {
		t.Errorf("without a sync: %v", removed)
	}
}
