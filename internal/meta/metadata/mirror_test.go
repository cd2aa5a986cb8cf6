package metadata

import (
	"errors"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/uuid"
)

func TestMirrorPatterns(t *testing.T) {
	for _, tt := range []struct {
		patterns, name string
		want           bool
	}{
		{"", "orders", true}, {"orders", "orders", true}, {"orders", "orders2", false}, {"a b*", "billing", true},
		{"!tmp-*", "orders", true}, {"!tmp-*", "tmp-1", false}, {"!*-dlq o*", "orders-dlq", false}, {"o* !*-dlq", "audit", false},
		{"team*", "team/a/b", true}, {"team/?", "team/a", true}, {`a\*`, "ab", false}, {"t[0-4]", "t3", true},
	} {
		m := Mirror{Topics: strings.Fields(tt.patterns), Groups: strings.Fields(tt.patterns)}
		if m.SelectsTopic(tt.name) != tt.want || m.SelectsGroup(tt.name) != tt.want {
			t.Errorf("%q selects %q: want %v", tt.patterns, tt.name, tt.want)
		}
	}
	if m := (Mirror{Topics: []string{"_*"}}); m.SelectsTopic(OffsetsTopic) || !m.SelectsTopic("_schemas") {
		t.Error("only the brokers' own topics are left out")
	}
}

func TestMirrorCheck(t *testing.T) {
	valid := Mirror{Name: "kafka-1.example", Bootstrap: []string{"kafka1:9092", "[::1]:9092"}}
	if err := valid.Check(); err != nil {
		t.Fatal(err)
	}
	for what, spoil := range map[string]func(m *Mirror){
		"no name":             func(m *Mirror) { m.Name = "" },
		"a path":              func(m *Mirror) { m.Name = "a/b" },
		"a flag":              func(m *Mirror) { m.Name = "-a" },
		"a long name":         func(m *Mirror) { m.Name = strings.Repeat("a", MaxMirrorName+1) },
		"no address":          func(m *Mirror) { m.Bootstrap = nil },
		"no port":             func(m *Mirror) { m.Bootstrap = []string{"kafka1"} },
		"a large port":        func(m *Mirror) { m.Bootstrap = []string{"kafka1:65536"} },
		"an open bracket":     func(m *Mirror) { m.Topics = []string{"a["} },
		"an empty pattern":    func(m *Mirror) { m.Groups = []string{"!"} },
		"a control character": func(m *Mirror) { m.SourceClusterID = "a\x1b[2J" },
		"a negative start":    func(m *Mirror) { m.StartMs = -1 },
	} {
		m := valid
		if spoil(&m); m.Check() == nil {
			t.Errorf("%s is accepted", what)
		}
	}
}

// TestMirrorEventsAreRefused applies events that a correct controller never proposes.
func TestMirrorEventsAreRefused(t *testing.T) {
	mirror, first := uuid.UUID{1}, MirrorEpochGap
	copied, ordinary := []PartitionState{{[]int32{1}, []int32{1}, 1, first}}, []PartitionState{{[]int32{1}, []int32{1}, 1, 0}}
	pattern, entries := ACLPattern{ACLTopic, PatternLiteral, "t"}, []ACLEntry{{"User:a", "*", OpRead, PermissionAllow}}
	created := &MirrorCreated{Mirror{Name: "m", ID: mirror, Bootstrap: []string{"h:1"}, ACLs: true}}
	var images []*Image
	im := Empty()
	for _, ev := range []Event{
		&ClusterFounded{ClusterID: "c", MetadataVersion: MirrorVersion - 1, Founders: []Voter{{1, idB}}},
		&VersionFinalized{MirrorVersion},
		&BrokerRegistered{BrokerID: 1, BrokerEpoch: 1, Incarnation: idA, DiskID: idB, Endpoints: []Endpoint{{ListenerKafka, "h", 1}}},
		created,
		&TopicCreated{Name: "t", TopicID: idA, Partitions: copied, Mirror: &MirrorOrigin{mirror, "m", "t", idB}},
		&ACLsChanged{ACLPattern: pattern, Add: entries},
	} {
		var err error
		if im, _, err = Apply(im, Entry{im.Offset() + 1, ev}); err != nil {
			t.Fatal(err)
		}
		images = append(images, im)
	}
	for _, ev := range []Event{created, &TopicCreated{Mirror: &MirrorOrigin{}}, &ACLsChanged{MirrorID: mirror}} {
		if _, _, err := Apply(images[0], Entry{9, ev}); !errors.Is(err, ErrVersion) {
			t.Errorf("%s before the version is finalized: %v", ev.Type(), err)
		}
	}
	for what, ev := range map[string]Event{
		"the mirror again":         created,
		"delete with a copy":       &MirrorDeleted{"m", mirror},
		"recopy without deletion":  &MirrorRecopyOrdered{"m", mirror, "t"},
		"a copy from epoch 0":      &TopicCreated{Name: "u", TopicID: idB, Partitions: ordinary, Mirror: &MirrorOrigin{mirror, "m", "u", idB}},
		"a copy of no mirror":      &TopicCreated{Name: "u", TopicID: idB, Partitions: copied, Mirror: &MirrorOrigin{idB, "m", "u", idB}},
		"a first epoch, no mirror": &TopicCreated{Name: "u", TopicID: idB, Partitions: copied},
		"a writable partition":     &PartitionsAdded{"t", idA, 1, ordinary},
		"step 3 before step 1":     &PartitionCutOver{"t", idA, 0, first, 5, false, 1},
		"reopen without cut-over":  &PartitionCutOver{"t", idA, 0, first, 5, true, 1},
		"a cut-over in one step":   &MirrorTopicChanged{Name: "t", TopicID: idA, State: MirrorCutOver},
		"a halt in another epoch":  &MirrorHalted{"t", idA, 0, first + 1, MirrorHalt{Code: HaltDiffers}},
		"a halt without a reason":  &MirrorHalted{"t", idA, 0, first, MirrorHalt{}},
		"removal of a user's ACL":  &ACLsChanged{ACLPattern: pattern, Remove: entries, MirrorID: mirror},
	} {
		if _, _, err := Apply(im, Entry{9, ev}); !errors.Is(err, ErrInvalid) {
			t.Errorf("%s: %v", what, err)
		}
	}
}
