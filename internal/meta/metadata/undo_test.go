package metadata

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/rounds"
	"github.com/chronik-io/chronik/internal/uuid"
)

// stepEvents returns the events of a step as the controller would propose them, or nil for a step that is only reported.
func stepEvents(im *Image, s *UndoStep) []Event {
	switch s.Kind {
	case UndoDelete:
		return []Event{&TopicTrashed{s.Topic, s.TopicID, TrashName(s.TopicID), 1}}
	case UndoRename:
		return []Event{&TopicTrashed{*s.From, s.TopicID, TrashName(s.TopicID), 1}, &TopicRestored{s.TopicID, s.Topic, 1}}
	case UndoRestore:
		return []Event{&TopicRestored{s.TopicID, s.Topic, 1}}
	case UndoRecreate:
		var b int32
		for x := range im.Brokers() {
			b = x.ID
		}
		parts := make([]PartitionState, s.Lost.Partitions)
		for i := range parts {
			parts[i] = PartitionState{Replicas: []int32{b}, ISR: []int32{b}, Leader: b}
		}
		return []Event{&TopicCreated{Name: s.Topic, TopicID: uuid.New(), Partitions: parts, Configs: s.Lost.Configs}}
	case UndoSetting:
		ev := &ConfigChanged{Resource: s.Resource.Type, Name: s.Resource.Name, Set: map[string]string{}}
		if s.To == nil {
			ev.Remove = []string{s.Field}
		} else {
			ev.Set[s.Field] = *s.To
		}
		return []Event{ev}
	}
	return nil
}

// take applies the steps of a plan. Steps that the image refuses are left out, as B4 wants it; it returns the keys that they concern.
func take(im *Image, p *UndoPlan) (*Image, map[string]bool) {
	out := map[string]bool{}
	for i := range p.Steps {
		s := &p.Steps[i]
		next, done := im, false
		for _, ev := range stepEvents(im, s) {
			var err error
			if next, _, err = Apply(next, Entry{next.Offset() + 1, ev}); err != nil {
				done = false
				break
			}
			done = true
		}
		if done {
			im = next
			continue
		}
		out[s.Key], out[topicKey(s.Topic)] = true, true
		if s.From != nil {
			out[topicKey(*s.From)] = true
		}
	}
	return im, out
}

// history returns an image after each of n random events on a cluster with a trash.
func history(seed uint64, n int) []*Image {
	s := newSource(seed)
	im := Empty()
	all := []*Image{}
	for len(all) < n {
		ev := s.event(im)
		if f, ok := ev.(*ClusterFounded); ok {
			f.MetadataVersion = LatestVersion
		}
		if next, _, err := Apply(im, Entry{im.Offset() + 1, ev}); err == nil {
			im = next
			all = append(all, im)
		}
	}
	return all
}

// view lists what clients see of an image and can change: topics with their settings and numbers of partitions, and settings of brokers.
func view(im *Image) map[string]string {
	v := map[string]string{}
	for t := range im.ClientTopics() {
		v[topicKey(t.Name)] = fmt.Sprint(t.ID, len(t.Partitions))
		for name, x := range im.Config(ResourceTopic, t.Name) {
			v[Resource{ResourceTopic, t.Name}.Key()+" "+name] = x
		}
	}
	for r, values := range im.Configs() {
		for name, x := range values {
			if r.Type != ResourceTopic {
				v[r.Key()+" "+name] = x
			}
		}
	}
	return v
}

// differing returns the entries that differ between two views, without those of the given entities.
func differing(a, b map[string]string, except map[string]bool) []string {
	var out []string
	for k := range maps.Keys(a) {
		if b[k] != a[k] {
			out = append(out, k)
		}
	}
	for k := range maps.Keys(b) {
		if _, ok := a[k]; !ok {
			out = append(out, k)
		}
	}
	return slices.DeleteFunc(out, func(k string) bool {
		key, _, _ := strings.Cut(k, " ")
		topic, isTopic := strings.CutPrefix(key, "config/topic/")
		return except[key] || isTopic && except[topicKey(topic)]
	})
}

// TestUndoRandomHistories checks B2 on random histories: undoing everything since an image restores it, as far as the classes allow; undoing the
// undo restores the present; and undoing a part of the history leaves alone what was changed since.
func TestUndoRandomHistories(t *testing.T) {
	kinds, kept := map[UndoKind]int{}, 0
	for seed := range rounds.Of(uint64(300)) {
		all := history(seed, 200)
		s := newSource(seed + 1_000_000)
		a := s.pick(len(all) - 20)
		b := a + 1 + s.pick(min(60, len(all)-a-1))
		before, after, now := all[a], all[b], all[len(all)-1]

		plan := PlanUndo(after, before, after, UndoOptions{})
		if len(plan.Kept) > 0 {
			t.Fatalf("seed %d: nothing has changed since, but %+v is kept", seed, plan.Kept[0])
		}
		undone, except := take(after, plan)
		if d := differing(view(before), view(undone), except); len(d) > 0 {
			t.Fatalf("seed %d: after undoing %d to %d these differ: %v\n%s", seed, a, b, d, steps(plan))
		}
		for i := range plan.Steps {
			kinds[plan.Steps[i].Kind]++
		}

		redone, more := take(undone, PlanUndo(undone, after, undone, UndoOptions{}))
		maps.Copy(except, more)
		if d := differing(view(after), view(redone), except); len(d) > 0 {
			t.Fatalf("seed %d: after undoing the undo these differ: %v", seed, d)
		}

		part := PlanUndo(now, before, after, UndoOptions{})
		partly, _ := take(now, part)
		changed := map[string]bool{} // by the steps
		for i := range part.Steps {
			s := &part.Steps[i]
			changed[s.Key+" "+s.Field], changed[topicKey(s.Topic)] = true, true
			if s.From != nil {
				changed[topicKey(*s.From)] = true
			}
		}
		was, is := view(now), view(partly)
		for _, k := range differing(was, is, nil) {
			key, _, _ := strings.Cut(k, " ")
			topic, isTopic := strings.CutPrefix(key, "config/topic/")
			if whole := isTopic && changed[topicKey(topic)] && was[topicKey(topic)] != is[topicKey(topic)]; !changed[k] && !changed[key] && !whole {
				t.Fatalf("seed %d: undoing %d to %d changed %s, which no step names", seed, a, b, k)
			}
		}
		for _, s := range part.Kept {
			kept++
			if k := s.Key + " " + s.Field; was[k] != is[k] && was[topicKey(s.Topic)] == is[topicKey(s.Topic)] {
				t.Fatalf("seed %d: %s should be kept", seed, k)
			}
		}
	}
	for _, k := range []UndoKind{UndoDelete, UndoRestore, UndoRename, UndoSetting, UndoNothing} {
		if kinds[k] < 10 {
			t.Errorf("only %d steps %q: the test proves nothing about them", kinds[k], k)
		}
	}
	if kept < 10 {
		t.Errorf("only %d changes were kept", kept)
	}
}

// undoFixture is a cluster with one broker and the topics orders and logs.
func undoFixture(t *testing.T) *Image {
	one := []PartitionState{{Replicas: []int32{1}, ISR: []int32{1}, Leader: 1}}
	return mustApply(t, Empty(), &VotersChanged{[]Voter{{1, idA}}}, &ClusterFounded{ClusterID: "c", MetadataVersion: LatestVersion, Founders: []Voter{{1, idA}}},
		&BrokerRegistered{BrokerID: 1, BrokerEpoch: 2, Incarnation: uuid.UUID{3: 1}, DiskID: idA, Endpoints: []Endpoint{{ListenerKafka, "h", 9092}}},
		&TopicCreated{Name: "orders", TopicID: uuid.UUID{1}, Partitions: one, Configs: map[string]string{"retention.ms": "100"}},
		&TopicCreated{Name: "logs", TopicID: uuid.UUID{2}, Partitions: one})
}

func steps(p *UndoPlan) string {
	var b strings.Builder
	text := func(s *string) string {
		if s == nil {
			return "-"
		}
		return *s
	}
	line := func(lead string, all []UndoStep) {
		for i := range all {
			s := &all[i]
			fmt.Fprintf(&b, "%s%s %s %s %s: %s to %s\n", lead, s.Class, s.Kind, s.Key, s.Field, text(s.From), text(s.To))
		}
	}
	line("", p.Steps)
	line("kept ", p.Kept)
	return b.String()
}

func allow(user string, op ACLOperation) Event {
	return &ACLsChanged{ACLPattern{ACLTopic, PatternLiteral, "orders"}, []ACLEntry{{"User:" + user, Wildcard, op, PermissionAllow}}, nil, uuid.UUID{}}
}

func set(topic, name, value string) Event {
	return &ConfigChanged{Resource: ResourceTopic, Name: topic, Set: map[string]string{name: value}}
}

func TestUndoSteps(t *testing.T) {
	one := []PartitionState{{Replicas: []int32{1}, ISR: []int32{1}, Leader: 1}}
	week := func(Resource, string) (string, bool) { return "700", true }
	for _, tt := range []struct {
		name        string
		range_, now []Event // the changes to undo, and those since
		o           UndoOptions
		want        string
	}{
		{"setting", []Event{set("orders", "retention.ms", "1"), set("logs", "retention.ms", "1")}, nil, UndoOptions{Default: week},
			"safe setting config/topic/logs retention.ms: 1 to -\nsafe setting config/topic/orders retention.ms: 1 to 100\n"},
		{"shorter retention", []Event{set("orders", "retention.ms", "-1"), set("logs", "retention.ms", "9000")}, nil, UndoOptions{Default: week},
			"lossy setting config/topic/logs retention.ms: 9000 to -\nlossy setting config/topic/orders retention.ms: -1 to 100\n"},
		{"unknown default", []Event{set("logs", "retention.ms", "9000")}, nil, UndoOptions{}, "lossy setting config/topic/logs retention.ms: 9000 to -\n"},
		{"changed since", []Event{set("orders", "retention.ms", "1"), set("orders", "a", "1")}, []Event{set("orders", "retention.ms", "2")}, UndoOptions{},
			"safe setting config/topic/orders a: 1 to -\nkept safe setting config/topic/orders retention.ms: 2 to 100\n"},
		{"already undone", []Event{set("orders", "retention.ms", "1")}, []Event{set("orders", "retention.ms", "100")}, UndoOptions{}, ""},
		{"only one entity", []Event{set("orders", "a.b", "1"), set("logs", "a.b", "1")}, nil, UndoOptions{Only: []string{"topic/l*"}},
			"safe setting config/topic/logs a.b: 1 to -\n"},
		{"only one setting", []Event{set("orders", "a.b", "1"), set("logs", "c.d", "1")}, nil, UndoOptions{Only: []string{"a.b"}}, "safe setting config/topic/orders a.b: 1 to -\n"},
		{"deleted and created again", []Event{&TopicTrashed{"orders", uuid.UUID{1}, TrashName(uuid.UUID{1}), 5}, &TopicCreated{Name: "orders", TopicID: uuid.UUID{3}, Partitions: one}},
			nil, UndoOptions{}, "lossy delete-topic topic/orders name: orders to -\nsafe restore-topic topic/orders name: - to orders\n"},
		{"the new topic is not selected", []Event{&TopicTrashed{"orders", uuid.UUID{1}, TrashName(uuid.UUID{1}), 5}, &TopicCreated{Name: "orders", TopicID: uuid.UUID{3}, Partitions: one}},
			nil, UndoOptions{Only: []string{"safe"}}, ""},
		{"a similar name", []Event{&TopicTrashed{"orders", uuid.UUID{1}, TrashName(uuid.UUID{1}), 5}}, []Event{&TopicCreated{Name: "orders", TopicID: uuid.UUID{3}, Partitions: one}},
			UndoOptions{}, "impossible none topic/orders name: - to orders\n"},
		{"deleted permanently", []Event{&TopicDeleted{"orders", uuid.UUID{1}, 5}}, nil, UndoOptions{}, "impossible none topic/orders name: - to orders\n"},
		{"recreated", []Event{&TopicDeleted{"orders", uuid.UUID{1}, 5}}, nil, UndoOptions{RecreateEmpty: true}, "safe recreate-topic topic/orders name: - to orders\n"},
		{"restored under another name", []Event{&TopicTrashed{"orders", uuid.UUID{1}, TrashName(uuid.UUID{1}), 5}, &TopicRestored{uuid.UUID{1}, "other", 6}}, nil, UndoOptions{},
			"safe rename-topic topic/orders name: other to orders\n"},
		{"partitions", []Event{&PartitionsAdded{"orders", uuid.UUID{1}, 1, one}}, nil, UndoOptions{}, "impossible none topic/orders partitions: 2 to 1\n"},
		{"settings of a topic in the trash", []Event{set("orders", "a", "1"), &TopicTrashed{"orders", uuid.UUID{1}, TrashName(uuid.UUID{1}), 5}}, nil, UndoOptions{},
			"safe restore-topic topic/orders name: - to orders\nsafe setting config/topic/orders a: 1 to -\n"},
		{"user", []Event{anna("1")}, nil, UndoOptions{}, "never none user/anna password: password 65513b8c to -\n"},
		{"permissions", []Event{allow("anna", "read")}, nil, UndoOptions{}, "never none acl/topic/literal/orders acls: allow User:anna read to -\n"},
		{"permissions that are selected", []Event{allow("anna", "read")}, nil, UndoOptions{Only: []string{"acl/topic/*/*"}},
			"safe acls acl/topic/literal/orders acls: allow User:anna read to -\n"},
		{"permissions changed since", []Event{allow("anna", "read")}, []Event{allow("anna", "write")}, UndoOptions{Only: []string{"acls"}},
			"kept safe acls acl/topic/literal/orders acls: allow User:anna read, allow User:anna write to -\n"},
		{"node", []Event{&NodeAdded{2, idB, []Endpoint{{ListenerWAL, "h", 1}}, 1}}, nil, UndoOptions{}, "never none node/2 member: disk " + idB.String() + " to -\n"},
	} {
		before := undoFixture(t)
		after := mustApply(t, before, tt.range_...)
		now := mustApply(t, after, tt.now...)
		if got := steps(PlanUndo(now, before, after, tt.o)); got != tt.want {
			t.Errorf("%s:\n%swant:\n%s", tt.name, got, tt.want)
		}
	}
}

// Replicas move only if placement is selected, and not to those that were still being added (B5).
func TestUndoPlacement(t *testing.T) {
	im := mustApply(t, undoFixture(t), &NodeAdded{2, idB, []Endpoint{{ListenerWAL, "h", 1}}, 1},
		&BrokerRegistered{BrokerID: 2, BrokerEpoch: 100, Incarnation: uuid.UUID{3: 2}, DiskID: idB, Endpoints: []Endpoint{{ListenerKafka, "h", 9093}}})
	before := mustApply(t, im, &AssignPartition{"orders", uuid.UUID{1}, 0, []int32{1, 2}, []int32{2}, nil, 1, false})
	after := mustApply(t, before, &AssignPartition{"orders", uuid.UUID{1}, 0, []int32{1, 2}, nil, nil, 2, false})
	if got := steps(PlanUndo(after, before, after, UndoOptions{})); got != "" {
		t.Errorf("without being selected: %s", got)
	}
	p := PlanUndo(after, before, after, UndoOptions{Only: []string{"placement"}})
	if got := steps(p); got != "lossy replicas partition/orders/0 replicas: 1,2 to 1\n" || !slices.Equal(p.Steps[0].Replicas, []int32{1}) {
		t.Errorf("%s %v", got, p.Steps)
	}
}

// Changes by one author are undone to what others had set in between.
func TestUndoOfOneAuthor(t *testing.T) {
	a := undoFixture(t)
	b := mustApply(t, a, set("orders", "x", "1"), set("logs", "x", "1")) // anna
	c := mustApply(t, b, set("orders", "x", "2"))                        // bob
	d := mustApply(t, c, set("orders", "x", "3"), set("logs", "x", "2")) // anna
	anna := ChangesBetween(a, b)
	anna.Then(ChangesBetween(c, d))
	want := "safe setting config/topic/logs x: 2 to -\nsafe setting config/topic/orders x: 3 to 2\n"
	if got := steps(anna.Undo(d, UndoOptions{})); got != want {
		t.Errorf("anna:\n%swant:\n%s", got, want)
	}
	want = "kept safe setting config/topic/orders x: 3 to 1\n"
	if got := steps(ChangesBetween(b, c).Undo(d, UndoOptions{})); got != want {
		t.Errorf("bob:\n%swant:\n%s", got, want)
	}
	for key, want := range map[string]bool{"config/topic/orders": true, "topic/logs": true, "config/topic/other": false, "broker/1": false} {
		if anna.Concerns(key) != want {
			t.Errorf("Concerns(%s) is %t", key, !want)
		}
	}
}

func TestShorterDelayOfTheTrashLosesTopics(t *testing.T) {
	loses := func(from, to value) bool {
		s := UndoStep{Field: "topic.delete.delay.ms"}
		(&undoing{o: &UndoOptions{}}).classify(&s, from, to)
		return s.Class == UndoLossy
	}
	day, none := value{text: "86400000", set: true}, value{text: "0", set: true}
	if !loses(day, none) || loses(none, day) {
		t.Error("only a shorter delay deletes topics")
	}
}

func TestCheckUndoSelector(t *testing.T) {
	for term, ok := range map[string]bool{"settings": true, "placement": true, "topic/orders": true, "retention.ms": true, "setings": false, "": false, "topic/[": false} {
		if err := CheckUndoSelector(term); (err == nil) != ok {
			t.Errorf("%q: %v", term, err)
		}
	}
}

// An undo that lets compaction erase records always has a reason, and needs consent from LossVersion on (F12).
func TestUndoOfACompactionLag(t *testing.T) {
	for version, class := range map[int32]UndoClass{LossVersion - 1: UndoSafe, LossVersion: UndoLossy} {
		before := mustApply(t, trashing(t), &VersionFinalized{version})
		now := mustApply(t, before, &ConfigChanged{Resource: ResourceTopic, Name: "t", Set: map[string]string{"min.compaction.lag.ms": "9"}},
			&ConfigChanged{Resource: ResourceBroker, Set: map[string]string{"log.cleaner.delete.retention.ms": "9"}})
		o := UndoOptions{Default: func(Resource, string) (string, bool) { return "5", true }}
		steps := PlanUndo(now, before, now, o).Steps
		if len(steps) != 2 || slices.ContainsFunc(steps, func(s UndoStep) bool { return s.Class != class || s.Reason == "" }) {
			t.Errorf("version %d: %+v", version, steps)
		}
		o.Only = []string{onlySafe}
		if lowers, raises := PlanUndo(now, before, now, o).Steps, PlanUndo(before, now, before, o).Steps; len(lowers) != 0 || len(raises) != 2 {
			t.Errorf("version %d: safe are %+v and %+v", version, lowers, raises)
		}
	}
}
