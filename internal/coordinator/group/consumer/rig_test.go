package consumer

import (
	"errors"
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/coordinator/group/assign"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/uuid"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// rig is the host of one group. Topic a has 4 partitions and b has 2.
type rig struct {
	t        testing.TB
	g        *Group
	now      time.Time
	settings config.ConsumerGroup
	topics   map[string]int32
	log      []statelog.Record
	refuse   error
	ids      int
}

func newRig(t testing.TB) *rig {
	r := &rig{t: t, now: time.UnixMilli(1_800_000_000_000), settings: config.GroupOf(config.Layers{}).Consumer,
		topics: map[string]int32{"a": 4, "b": 2}}
	r.settings.AssignmentInterval = 0
	r.g = New("g", r)
	return r
}

func topicID(name string) uuid.UUID { return uuid.UUID{name[0] - 'a' + 1} }

func (r *rig) Now() time.Time                 { return r.now }
func (r *rig) Settings() config.ConsumerGroup { return r.settings }

func (r *rig) Topic(name string) (uuid.UUID, int32) {
	if r.topics[name] == 0 {
		return uuid.UUID{}, 0
	}
	return topicID(name), r.topics[name]
}

func (r *rig) NewMemberID() string {
	r.ids++
	return fmt.Sprint("id-", r.ids)
}

func (r *rig) Append(records []statelog.Record) error {
	if r.refuse == nil {
		r.log = append(r.log, records...)
	}
	return r.refuse
}

func (r *rig) pass(d time.Duration) []Removal {
	r.t.Helper()
	r.now = r.now.Add(d)
	removed, err := r.g.Tick()
	wantErr(r.t, "tick", err, nil)
	return removed
}

func (r *rig) reload() {
	r.t.Helper()
	r.g = New("g", r)
	for _, record := range r.log {
		wantErr(r.t, "replay", r.g.Replay(record.Key, record.Value), nil)
	}
	r.g.Loaded()
}

func (r *rig) checkReplay() {
	r.t.Helper()
	before := r.g.LiveRecords(nil)
	if r.reload(); !reflect.DeepEqual(before, r.g.LiveRecords(nil)) {
		r.t.Fatal("memory differs from the log")
	}
}

func joining(id string, topics ...string) *HeartbeatRequest {
	return &HeartbeatRequest{MemberID: id, RebalanceTimeoutMs: 10_000, Topics: append([]string{}, topics...), Owned: assign.Assignment{}}
}

func beating(id string, epoch int32, owned assign.Assignment) *HeartbeatRequest {
	return &HeartbeatRequest{MemberID: id, Epoch: epoch, RebalanceTimeoutMs: -1, Owned: owned}
}

func static(r *HeartbeatRequest, instance string) *HeartbeatRequest {
	r.InstanceID = &instance
	return r
}

func (r *rig) must(request *HeartbeatRequest) HeartbeatResult {
	r.t.Helper()
	wantErr(r.t, "validate", request.Validate("g", r.settings.Assignors), nil)
	result, err := r.g.Heartbeat(request)
	wantErr(r.t, "heartbeat", err, nil)
	return result
}

func (r *rig) refused(what string, request *HeartbeatRequest, want error) {
	r.t.Helper()
	_, err := r.g.Heartbeat(request)
	wantErr(r.t, what, err, want)
}

func (r *rig) join(id string, topics ...string) HeartbeatResult {
	r.t.Helper()
	return r.must(joining(id, topics...))
}

// settle sends heartbeats of obedient members until the group is stable.
func (r *rig) settle() {
	r.t.Helper()
	for range 5 {
		for _, m := range r.g.Describe().Members {
			r.must(beating(m.ID, m.Epoch, m.Assignment))
		}
		if r.g.State() == Stable {
			return
		}
	}
	r.t.Fatalf("not stable: %+v", r.g.Describe())
}

func size(a assign.Assignment) int { return len(grantsOf(a, 0)) }

func wantErr(t testing.TB, what string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("%s: got error %v, want %v", what, got, want)
	}
}

func classicSubscriptionOf(topic string, owned ...int32) []byte {
	s := kmsg.ConsumerMemberMetadata{Version: 3, Topics: []string{topic}, Rack: new("r"),
		OwnedPartitions: []kmsg.ConsumerMemberMetadataOwnedPartition{{Topic: topic, Partitions: owned}}}
	return s.AppendTo(nil)
}

func classicAssignmentOf(topic string, userData []byte, partitions ...int32) []byte {
	a := kmsg.ConsumerMemberAssignment{Version: 3, UserData: userData,
		Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: topic, Partitions: partitions}}}
	return a.AppendTo(nil)
}
