package metadata

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/uuid"
)

var (
	idA = uuid.UUID{15: 0xa}
	idB = uuid.UUID{15: 0xb}
)

// samples returns one event of each type with every field set.
func samples() []Event {
	voters := []Voter{{1, idA}, {2, idB}}
	states := []PartitionState{{Replicas: []int32{1, 2}, ISR: []int32{1}, Leader: 1}}
	return append(storeSamples(),
		&ClusterFounded{ClusterID: "c", MetadataVersion: 1, Features: map[string]int16{"f": 2, "a": 1}, Founders: voters, TimestampMs: 5},
		&VotersChanged{Voters: voters},
		&BrokerRegistered{BrokerID: 1, BrokerEpoch: 2, Incarnation: idA, DiskID: idB, Endpoints: []Endpoint{{"kafka", "h", 1}}, Rack: "r", Fenced: true},
		&BrokerFenced{1, 2}, &BrokerUnfenced{1, 2}, &BrokerStopping{1, 2}, &BrokerUnregistered{1, 2},
		&TopicCreated{Name: "t", TopicID: idA, Internal: true, TimestampMs: 3, Partitions: states, Configs: map[string]string{"b": "\"\\\x01é", "a": ""}},
		&TopicDeleted{"t", idA, 4},
		&TombstonesPurged{[]uuid.UUID{idA, idB}},
		&PartitionsAdded{"t", idA, 1, states},
		&AssignPartition{"t", idA, 0, []int32{1, 2}, []int32{2}, []int32{1}, 7, false},
		&SetLeader{"t", idA, 0, 1, []int32{1}, []int32{2}, 5, 6, true},
		&UpdateISR{"t", idA, 0, []int32{1}, []int32{2}, []int64{9}, 5, 6},
		&ConfigChanged{ResourceTopic, "t", map[string]string{"k": "v"}, []string{"x"}},
		&ProducerIDsAllocated{1, 2, 0, 1000},
		&VersionFinalized{MetadataVersion: 1},
		&OperationStarted{1, OperationRemoveNode, 3, "User:a", "r", 7, 8}, &OperationEnded{1, OperationDone, "d", 9},
		&NodeAdded{4, idA, []Endpoint{{"wal", "h", 1}}, 5}, &NodeChanged{4, true, true, true}, &DiskReplaced{4, idB, []Endpoint{{"wal", "h", 1}}, 6},
		&NodeRemoved{4, idB},
		&TopicTrashed{"t", idA, TrashName(idA), 4}, &TopicRestored{idA, "u", 5},
		&ACLsChanged{ACLPattern{ACLTopic, PatternPrefixed, "t"}, []ACLEntry{{"User:a", "*", OpRead, PermissionAllow}}, []ACLEntry{{"User:b", "h", OpAll, PermissionDeny}}, uuid.UUID{}},
		&ACLsChanged{ACLPattern{ACLTopic, PatternLiteral, "t"}, []ACLEntry{{"User:a", "*", OpRead, PermissionAllow}}, []ACLEntry{}, idB},
		&MirrorCreated{Mirror{Name: "m", ID: idB, CreatedMs: 1, Bootstrap: []string{"h:1"}, SourceClusterID: "c", Login: true, Topics: []string{"t*"},
			Groups: []string{"é"}, StartMs: 2, ACLs: true, WriteDenies: []ACL{{ACLPattern{ACLTopic, PatternLiteral, "t"}, ACLEntry{"User:*", "*", OpWrite, PermissionDeny}}},
			CutOverMs: 3, Progress: MirrorProgress{4, 5, []LaggingTopic{{idA, 6}}}}},
		&TopicCreated{Name: "t", TopicID: idA, Partitions: []PartitionState{{[]int32{1}, []int32{1}, 1, MirrorEpochGap}}, Configs: map[string]string{},
			Mirror: &MirrorOrigin{idB, "m", "t", idA}},
		&MirrorDeleted{"m", idB}, &MirrorProgressRecorded{"m", idB, MirrorProgress{4, 5, []LaggingTopic{{idA, 6}}}}, &MirrorRecopyOrdered{"m", idB, "t"},
		&MirrorTopicChanged{"t", idA, MirrorClosing, CutOverPromote, true, 7}, &MirrorHalted{"t", idA, 1, 2, MirrorHalt{HaltDiffers, 3, "x", 4}},
		&PartitionCutOver{"t", idA, 1, 2, 3, true, 4},
		&MirrorLossRecorded{"t", idA, 1, MirrorLoss{3, 2, 4, 0, 0}}, &MirrorGrowthRecorded{"t", idA, MirrorGrowth{3, 2, idB, 1}},
		&MirrorDifferencesAccepted{"m", idB, []string{"a"}},
		&BackupRestoreStarted{Restore{From: "s3://b/p", Cluster: "c", Backup: 1, Random: 1 << 63, FirstProducerID: 2, SkipMissing: true}},
		&BackupRestoreChanged{1, RestoreRecords, true, "f", []string{"n"}, true}, &BackupRestoreEnded{1, 2},
		&TopicFromBackup{Topic: TopicCreated{Name: "t", TopicID: idA, Partitions: states}, FirstEpochs: []int32{1}, PausedMs: 2,
			Heads: []HeadChange{{TopicID: idB, LogStart: 3, End: 3}}, Mirror: &TopicMirror{State: MirrorCutOver}},
		&FillReported{"t", FillReport{idA, 1, 2, FillComplete, 3, "f", &HeadChange{TopicID: idA, Sequence: 1}, 2}},
		anna("x"), &DigestsReplaced{[]byte("n")},
		&UserChanged{"u", []Credential{{ScramSHA512, 4096, []byte("d"), DigestRandom}}, anna("x").Secrets, []byte("n")},
	)
}

func TestEventRoundTrip(t *testing.T) {
	seen := map[string]bool{}
	for _, ev := range samples() {
		seen[ev.Type()] = true
		b := AppendEvent(nil, ev)
		back, err := DecodeEvent(b)
		if err != nil {
			t.Errorf("%s: %v", b, err)
			continue
		}
		if !reflect.DeepEqual(back, ev) {
			t.Errorf("%s came back as %+v", b, back)
		}
	}
	for name := range eventTypes {
		if !seen[name] {
			t.Errorf("no sample of %s", name)
		}
	}
}

// TestEventText pins the bytes in the log: every later version must be able to read them.
func TestEventText(t *testing.T) {
	tests := []struct {
		ev        Event
		key, text string
	}{
		{&TopicDeleted{"orders", idA, 4}, "topic/orders",
			`{"type":"TopicDeleted","v":1,"name":"orders","topicId":"AAAAAAAAAAAAAAAAAAAACg","timestampMs":4}`},
		{&SetLeader{"t", idA, 3, 1, []int32{1}, nil, 5, 6, false}, "partition/t/3",
			`{"type":"SetLeader","v":1,"name":"t","topicId":"AAAAAAAAAAAAAAAAAAAACg","partition":3,"leader":1,"isr":[1],"elr":[],"leaderEpoch":5,"partitionEpoch":6,"unclean":false}`},
		{&ACLsChanged{ACLPattern{ACLTopic, PatternPrefixed, "t"}, []ACLEntry{{"User:a", "*", OpRead, PermissionAllow}}, nil, uuid.UUID{}}, "acl/topic/prefixed/t",
			`{"type":"AclsChanged","v":1,"resource":"topic","pattern":"prefixed","name":"t",` +
				`"add":[{"principal":"User:a","host":"*","operation":"read","permission":"allow"}],"remove":[]}`},
		{&ConfigChanged{ResourceBroker, "", map[string]string{"b": "2", "a": "1"}, nil}, "config/broker/<default>",
			`{"type":"ConfigChanged","v":1,"resource":"broker","name":"","set":{"a":"1","b":"2"},"remove":[]}`},
	}
	for _, tt := range tests {
		if got := string(AppendEvent(nil, tt.ev)); got != tt.text {
			t.Errorf("got  %s\nwant %s", got, tt.text)
		}
		if got := tt.ev.Key(); got != tt.key {
			t.Errorf("key %q, want %q", got, tt.key)
		}
	}
}

// The time of an entry follows the version, does not change the event, and is optional.
func TestEventTime(t *testing.T) {
	ev := &BrokerFenced{1, 2}
	plain, timed := AppendEvent(nil, ev), AppendEventAt(nil, ev, 1767366245123, nil)
	if want := `{"type":"BrokerFenced","v":1,"at":1767366245123,"brokerId":1,"brokerEpoch":2}`; string(timed) != want {
		t.Errorf("written as %s, not %s", timed, want)
	}
	for text, want := range map[string]int64{string(plain): 0, string(timed): 1767366245123} {
		got, at, by, err := DecodeEventAt([]byte(text))
		if err != nil || at != want || !by.IsCluster() || string(AppendEvent(nil, got)) != string(plain) {
			t.Errorf("%s: %v at %d, %v", text, got, at, err)
		}
	}
}

// The author of an entry follows the time, whatever the client has put into its names, and does not change the event.
func TestEventAuthor(t *testing.T) {
	for _, ev := range []Event{&BrokerFenced{1, 2}, &UpdateISR{Name: "a", ISR: []int32{1}}, &TombstonesPurged{}} {
		for _, by := range []Author{{Principal: Anonymous}, {Principal: "User:anna", ClientID: `}"{,` + "\n\xff", Address: "::1", Reason: "for <b> & \"c\" – ä"}} {
			text := AppendEventAt(nil, ev, 5, &by)
			got, at, author, err := DecodeEventAt(text)
			if by.ClientID != "" {
				by.ClientID = `}"{,` + "\n\ufffd"
			}
			if err != nil || at != 5 || author != by || EventAuthor(text) != by || EventTimeMs(text) != 5 || string(AppendEvent(nil, got)) != string(AppendEvent(nil, ev)) {
				t.Errorf("%s: %v at %d by %+v, %v", text, got, at, author, err)
			}
		}
	}
	if by := EventAuthor(AppendEventAt(nil, &BrokerFenced{1, 2}, 5, nil)); !by.IsCluster() {
		t.Errorf("an event without an author is by %v", by)
	}
	want := `{"type":"BrokerFenced","v":1,"at":5,"by":{"principal":"User:a","reason":"r"},"brokerId":1,"brokerEpoch":2}`
	if got := string(AppendEventAt(nil, &BrokerFenced{1, 2}, 5, &Author{Principal: "User:a", Reason: "r"})); got != want {
		t.Errorf("written as %s, not %s", got, want)
	}
	long := Author{Principal: strings.Repeat("ä", 500), Reason: strings.Repeat("x", 5000)}.Bounded()
	if len(long.Principal) != maxAuthorName || len(long.Reason) != maxAuthorReason {
		t.Errorf("bounded to %d and %d bytes", len(long.Principal), len(long.Reason))
	}
}

func TestDecodeRefuses(t *testing.T) {
	good := string(AppendEvent(nil, &BrokerFenced{1, 2}))
	tests := []struct {
		name, text string
		want       error
	}{
		{"unknown type", strings.Replace(good, "BrokerFenced", "BrokerFrozen", 1), ErrUnknownEvent},
		{"later version", strings.Replace(good, `"v":1`, `"v":2`, 1), ErrUnknownEvent},
		{"version 0", strings.Replace(good, `"v":1`, `"v":0`, 1), ErrUnknownEvent},
		{"time without digits", strings.Replace(good, `"v":1`, `"v":1,"at":`, 1), ErrMalformed},
		{"time too large", strings.Replace(good, `"v":1`, `"v":1,"at":99999999999999999999`, 1), ErrMalformed},
		{"time elsewhere", strings.Replace(good, "}", `,"at":1}`, 1), ErrMalformed},
		{"author cut", strings.Replace(good, `"v":1`, `"v":1,"by":{"principal":"a"`, 1), ErrMalformed},
		{"author with more", strings.Replace(good, `"v":1`, `"v":1,"by":{"principal":"a","x":1}`, 1), ErrMalformed},
		{"author without a name", strings.Replace(good, `"v":1`, `"v":1,"by":7`, 1), ErrMalformed},
		{"no version", strings.Replace(good, `"v":1,`, ``, 1), ErrMalformed},
		{"unknown field", strings.Replace(good, "}", `,"more":1}`, 1), ErrMalformed},
		{"wrong type", strings.Replace(good, `"brokerId":1`, `"brokerId":"x"`, 1), ErrMalformed},
		{"too large", strings.Replace(good, `"brokerId":1`, `"brokerId":4294967296`, 1), ErrMalformed},
		{"cut", good[:len(good)-1], ErrMalformed},
		{"trailing bytes", good + "{}", ErrMalformed},
		{"empty", "", ErrMalformed},
		{"type not first", `{"v":1,"type":"BrokerFenced"}`, ErrMalformed},
	}
	for _, tt := range tests {
		if ev, err := DecodeEvent([]byte(tt.text)); !errors.Is(err, tt.want) {
			t.Errorf("%s: got %v, %v; want %v", tt.name, ev, err, tt.want)
		}
	}
}

func FuzzDecodeEvent(f *testing.F) {
	for _, ev := range samples() {
		f.Add(AppendEvent(nil, ev))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		ev, err := DecodeEvent(b)
		if err != nil {
			return
		}
		text := AppendEvent(nil, ev)
		again, err := DecodeEvent(text)
		if err != nil {
			t.Fatalf("%s, written as %s: %v", b, text, err)
		}
		if s := string(AppendEvent(nil, again)); s != string(text) {
			t.Fatalf("%s is written as %s and then as %s", b, text, s)
		}
		_, _, _ = Apply(Empty(), Entry{0, ev}) // must not panic on anything that a log can contain
	})
}
