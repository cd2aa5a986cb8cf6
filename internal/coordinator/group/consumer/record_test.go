package consumer

import (
	"bytes"
	"encoding/hex"
	"errors"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/coordinator/group/assign"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
)

// kafkaRecords returns what Kafka's classes wrote, by name.
func kafkaRecords(t testing.TB) map[string]statelog.Record {
	text, err := os.ReadFile("testdata/records.txt")
	if err != nil {
		t.Fatal(err)
	}
	all := map[string]statelog.Record{}
	for line := range strings.Lines(string(text)) {
		f := strings.Fields(line)
		k, keyErr := hex.DecodeString(f[1])
		v, valueErr := hex.DecodeString(f[2])
		if err := errors.Join(keyErr, valueErr); err != nil {
			t.Fatal(err)
		}
		all[f[0]] = statelog.Record{Key: k, Value: v}
	}
	return all
}

func TestRecordsAreKafkas(t *testing.T) {
	a, b := topicID("a"), topicID("b")
	cases := map[string]struct {
		key   key
		value value
	}{
		"epoch":              {key{kind: groupEpochKey}, &groupEpoch{epoch: 7, topicsHash: -2}},
		"epoch-without-hash": {key{kind: groupEpochKey}, &groupEpoch{epoch: 7}},
		"assignment-epoch":   {key{kind: assignmentEpochKey}, &assignmentEpoch{epoch: 6, timeMs: 1800000000000}},
		"member": {key{metadataKey, "m"}, &metadata{instanceID: "i", rack: "r", client: Client{"c", "/127.0.0.1"}, topics: []string{"a", "b"},
			regex: "x.*", rebalanceTimeoutMs: 300000, assignor: "range"}},
		"classic-member": {key{metadataKey, "m"}, &metadata{rebalanceTimeoutMs: 1000,
			classic: &classicMetadata{45000, []Protocol{{"range", []byte{1, 2}}}}}},
		"target": {key{targetKey, "m"}, &target{partitions: assign.Assignment{a: {0, 2}, b: {1}}}},
		"current": {key{currentKey, "m"}, &current{epoch: 5, previous: 4, state: unrevoked,
			assigned: grants{{partition{a, 0}, 3}, {partition{a, 2}, 5}, {partition{b, 1}, 4}}, revoked: grants{{partition{b, 0}, 2}}}},
		"current-without-epochs": {key{currentKey, "m"}, &current{epoch: 5, previous: 4, assigned: grants{{partition{a, 1}, 5}}}},
		"regex":                  {key{matchesKey, "x.*"}, &matches{topics: []string{"x1", "x2"}, version: 9, timeMs: 1800000000000}},
	}
	records := kafkaRecords(t)
	for name, c := range cases {
		want := records[name]
		if got := New("g", nil).record(c.key, c.value); name != "current-without-epochs" && !reflect.DeepEqual(got, want) {
			t.Errorf("%s: wrote %x, Kafka writes %x", name, got, want)
		}
		if k, err := decodeKey(want.Key); err != nil || k != c.key {
			t.Errorf("%s: key %+v, %v", name, k, err)
		}
		if v, err := decodeValue(c.key.kind, want.Value); err != nil || !reflect.DeepEqual(v, c.value) {
			t.Errorf("%s: value %+v, %v", name, v, err)
		}
		for n := range want.Value {
			if err := New("g", nil).Replay(want.Key, want.Value[:n]); !errors.Is(err, statelog.ErrCorruptRecord) {
				t.Errorf("%s cut to %d bytes: %v", name, n, err)
			}
		}
	}
}

// FuzzReplay verifies that a record is refused, or survives the cleaner and leaves a group that works.
func FuzzReplay(f *testing.F) {
	for _, r := range kafkaRecords(f) {
		f.Add(r.Key, r.Value)
	}
	f.Fuzz(func(t *testing.T, k, v []byte) {
		r := newRig(t)
		r.join("m", "a")
		if err := r.g.Replay(k, v); err != nil {
			wantErr(t, "replay", err, statelog.ErrCorruptRecord)
			return
		}
		r.log = r.g.LiveRecords(nil)
		live := r.log
		if r.reload(); !reflect.DeepEqual(r.g.LiveRecords(nil), live) {
			t.Fatal("the live records change when they are replayed")
		}
		r.g.Describe()
		r.g.ToClassic()
		r.pass(2 * r.settings.SessionTimeout)
		wantErr(t, "remove", r.g.RemoveAll(), nil)
		if r.g.State() != Empty || len(r.g.members)+len(r.g.owners)+len(r.g.subscriptions)+len(r.g.matches) > 0 {
			t.Fatalf("left over: %+v", r.g)
		}
	})
}

// FuzzClassicMember verifies that the bytes of a classic client are refused, or give records that can be loaded.
func FuzzClassicMember(f *testing.F) {
	f.Add(classicSubscriptionOf("a", 0, 1), classicAssignmentOf("a", nil, 0))
	f.Add([]byte{0, 1, 127, 255, 255, 255}, []byte{})
	f.Fuzz(func(t *testing.T, subscription, assignment []byte) {
		r := newRig(t)
		g, err := FromClassic("g", r, ClassicGroup{Generation: 1, Members: []ClassicMember{
			{ID: "m", Protocols: []Protocol{{"p", subscription}}, Assignment: bytes.Clone(assignment)}}})
		if err != nil {
			wantErr(t, "convert", err, ErrNotConvertible)
			return
		}
		r.g, r.log = g, g.LiveRecords(nil)
		r.join("new", "a")
		r.checkReplay()
	})
}
