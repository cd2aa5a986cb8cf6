package controller

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// mirrored is a controller with the mirror "m".
type mirrored struct {
	*Controller
	t  *testing.T
	id uuid.UUID
}

func withMirror(t *testing.T, c *Controller) *mirrored {
	t.Helper()
	m, err := c.Mirrors.CreateMirror(t.Context(), metadata.Mirror{Name: "m", Bootstrap: []string{"kafka1:9092"}, SourceClusterID: "s", Topics: []string{"!local*"},
		ACLs: true, WriteDenies: []metadata.ACL{acl("old", "User:*", metadata.OpWrite, metadata.PermissionDeny)}}, false)
	if err != nil {
		t.Fatal(err)
	}
	return &mirrored{c, t, m.ID}
}

// mirrorCluster returns a cluster of the latest metadata.version with a mirror.
func mirrorCluster(t *testing.T, brokers int) (*mirrored, *memoryLog) {
	t.Helper()
	c, log := cluster(t, brokers, nil)
	found := &metadata.ClusterFounded{ClusterID: "c", MetadataVersion: metadata.LatestVersion, Founders: []metadata.Voter{{NodeID: 1, DiskID: uuid.UUID{1}}}}
	if err := c.propose(t.Context(), "found", func(d *draft) error { return d.add(found) }); err != nil {
		t.Fatal(err)
	}
	return withMirror(t, c), log
}

func acl(topic, principal string, op metadata.ACLOperation, p metadata.Permission) metadata.ACL {
	return metadata.ACL{ACLPattern: metadata.ACLPattern{Resource: metadata.ACLTopic, Type: metadata.PatternLiteral, Name: topic},
		ACLEntry: metadata.ACLEntry{Principal: principal, Host: "*", Operation: op, Permission: p}}
}

// joined returns the errors of a request and of its items as one.
func joined(items []error, err error) error { return errors.Join(append(items, err)...) }

func (m *mirrored) try(n NewMirrorTopic) MirrorTopicResult {
	m.t.Helper()
	results, err := m.Mirrors.CreateMirrorTopics(m.t.Context(), m.id, []NewMirrorTopic{n}, false)
	if err != nil {
		m.t.Fatal(err)
	}
	return results[0]
}

// copy creates a mirror topic with two partitions, and returns its id in a list.
func (m *mirrored) copy(name string, configs map[string]string) []uuid.UUID {
	m.t.Helper()
	r := m.try(NewMirrorTopic{Name: name, SourceID: uuid.UUID{9}, SourceEpochs: []int32{7, -1}, Configs: configs})
	if r.Err != nil {
		m.t.Fatal(r.Err)
	}
	return []uuid.UUID{r.ID}
}

// report reports a cut-over offset as the partition's leader.
func (m *mirrored) report(topic uuid.UUID, n int32, offset int64, reopen bool) error {
	_, p := m.Image().Partition(topic, n)
	return joined(m.Mirrors.CutOverPartitions(m.t.Context(), p.Leader, []metadata.CutOverReport{{TopicID: topic, Partition: n, LeaderEpoch: p.LeaderEpoch, Offset: offset, Reopen: reopen}}))
}

func (m *mirrored) failOver(ids []uuid.UUID) {
	m.t.Helper()
	expect(m.t, "step 1", joined(m.Mirrors.CloseMirrorTopics(m.t.Context(), ids, metadata.CutOverFailover)), nil)
	for n := range m.Image().TopicByID(ids[0]).Partitions {
		expect(m.t, "step 3", m.report(ids[0], int32(n), 10, false), nil)
	}
}

func (m *mirrored) set(topic, name, value string) error {
	return joined(m.IncrementalAlterConfigs(m.t.Context(), []ResourceChanges{{Resource: metadata.Resource{Type: metadata.ResourceTopic, Name: topic},
		Changes: []ConfigChange{{Name: name, Value: &value}}}}, false))
}

func (m *mirrored) delete(name string) {
	m.t.Helper()
	if results, err := m.DeleteTopics(m.t.Context(), []TopicRef{{Name: name}}); err != nil || results[0].Err != nil {
		m.t.Fatal(results, err)
	}
}

func TestCreateMirror(t *testing.T) {
	m, log := mirrorCluster(t, 1)
	create := func(c *Controller, name, source string, id uuid.UUID, validateOnly bool) error {
		_, err := c.Mirrors.CreateMirror(t.Context(), metadata.Mirror{Name: name, ID: id, Bootstrap: []string{"h:1"}, SourceClusterID: source}, validateOnly)
		return err
	}
	events := len(log.events)
	expect(t, "repeated", create(m.Controller, "m", "s", m.id, false), nil)
	expect(t, "name in use", create(m.Controller, "m", "s", uuid.UUID{}, false), ErrMirrorExists)
	expect(t, "itself", create(m.Controller, "n", "c", uuid.UUID{}, false), ErrInvalidRequest)
	expect(t, "a path", create(m.Controller, "../n", "s", uuid.UUID{}, false), ErrInvalidRequest)
	expect(t, "validated", create(m.Controller, "n", "s", uuid.UUID{}, true), nil)
	if len(log.events) != events {
		t.Errorf("events: %v", log.events[events:])
	}
	for i := 1; i < metadata.MaxMirrors; i++ {
		expect(t, "another", create(m.Controller, fmt.Sprint("n", i), "s", uuid.UUID{}, false), nil)
	}
	expect(t, "too many", create(m.Controller, "n", "s", uuid.UUID{}, false), ErrInvalidRequest)
	old, _ := movers(t, 1)
	expect(t, "not finalized", create(old, "n", "s", uuid.UUID{}, false), metadata.ErrVersion)
}

func TestCreateMirrorTopics(t *testing.T) {
	m, log := mirrorCluster(t, 3)
	mustCreate(t, m.Controller, topic("taken", 1, 1))
	one := []int32{0}
	topics := []NewMirrorTopic{
		{Name: "a.b", SourceID: uuid.UUID{9}, SourceEpochs: []int32{7, -1}, Configs: map[string]string{"retention.ms": "5", "min.insync.replicas": "9",
			"remote.storage.enable": "true", "segment.bytes": "14", "x\x1b": "y", "min.compaction.lag.ms": "9", "max.compaction.lag.ms": "8"}},
		{Name: "a_b", SourceEpochs: one}, {Name: "taken", SourceEpochs: one}, {Name: metadata.OffsetsTopic, SourceEpochs: one}, {Name: "none"},
		{Name: "old", SourceEpochs: []int32{math.MaxInt32 - 5}}, {Name: "policy", SourceEpochs: one, Configs: map[string]string{"cleanup.policy": "x"}},
	}
	want := []error{nil, ErrInvalidTopic, ErrTopicExists, ErrInvalidRequest, ErrInvalidPartitions, ErrInvalidRequest, ErrInvalidConfig}
	before := log.proposals
	for i, mirror := range []uuid.UUID{{}, m.id, m.id} { // validated, created, repeated
		results, err := m.Mirrors.CreateMirrorTopics(t.Context(), mirror, topics, mirror.IsZero())
		if err != nil || log.proposals != before+min(i, 1) {
			t.Fatalf("call %d: %v, %d proposals", i, err, log.proposals-before)
		}
		for i, r := range results {
			expect(t, r.Name, r.Err, want[i])
		}
		if s := results[0].Skipped; len(s) != 4 || s[2].Name != "segment.bytes" || s[3].Name != "x?" || strings.Contains(s[3].Reason, "\x1b") {
			t.Errorf("skipped %q", s)
		}
	}
	a := m.Image().Topic("a.b")
	if p := a.Partitions; a.ID == a.Mirror.SourceID || p[0].LeaderEpoch != 7+1<<20 || p[1].Mirror.FirstEpoch != 1<<20 || len(p[0].Replicas) != 3 || !a.Copies(1) {
		t.Errorf("created %+v with %+v", a, p[0])
	}
	if got := m.Image().Config(metadata.ResourceTopic, "a.b"); !maps.Equal(got, map[string]string{"retention.ms": "5", "retention.bytes": "-1", "cleanup.policy": "delete"}) {
		t.Errorf("settings %v", got)
	}
	expect(t, "recreated on the source", m.try(NewMirrorTopic{Name: "a.b", SourceID: uuid.UUID{8}, SourceEpochs: one}).Err, ErrTopicExists)

	before = log.proposals
	for range 2 {
		expect(t, "partitions", m.Mirrors.AddMirrorPartitions(t.Context(), a.ID, []int32{7, 0, 3}), nil)
		_, err := m.Mirrors.ChangeMirrorSettings(t.Context(), a.ID, map[string]string{"retention.ms": "never", "cleanup.policy": "compact"})
		expect(t, "settings", err, nil)
	}
	_, p := m.Image().Partition(a.ID, 2)
	if got := m.Image().Config(metadata.ResourceTopic, "a.b"); log.proposals != before+2 || p.LeaderEpoch != 3+1<<20 || !p.ReadOnly() ||
		got["retention.ms"] != "5" || got["cleanup.policy"] != "compact" {
		t.Errorf("%d proposals, %+v, %v", log.proposals-before, p, got)
	}
}

func TestMirrorTopicsAreReadOnly(t *testing.T) {
	m, log := mirrorCluster(t, 1)
	ids := m.copy("t", nil)
	grow := func() error {
		results, err := m.CreatePartitions(t.Context(), []NewPartitions{{Topic: "t", Count: 3}}, false)
		return errors.Join(err, results[0].Err)
	}
	auto := func(name string) error {
		results, err := m.AutoCreateTopics(t.Context(), []string{name})
		return errors.Join(err, results[0].Err)
	}
	expect(t, "partitions", grow(), ErrMirrorReadOnly)
	expect(t, "a copied setting", m.set("t", "retention.ms", "1"), ErrMirrorReadOnly)
	expect(t, "a local setting", m.set("t", "min.insync.replicas", "1"), nil)
	expect(t, "all settings", joined(m.AlterConfigs(t.Context(), []ResourceChanges{{Resource: metadata.Resource{Type: metadata.ResourceTopic, Name: "t"}}}, false)), ErrMirrorReadOnly)
	before := log.proposals
	if expect(t, "a selected name", auto("new"), ErrUnknownTopic); log.proposals != before {
		t.Error("the refusal was proposed")
	}
	expect(t, "a copy", auto("t"), nil)
	expect(t, "another name", auto("local"), nil)
	expect(t, "a coordinator's topic", auto(metadata.OffsetsTopic), nil)
	expect(t, "delete the mirror", m.Mirrors.DeleteMirror(t.Context(), m.id), ErrMirrorState)

	m.failOver(ids)
	expect(t, "partitions afterwards", grow(), nil)
	expect(t, "a setting afterwards", m.set("t", "retention.ms", "1"), nil)
	expect(t, "a selected name afterwards", auto("new"), nil)
	_, err := m.Mirrors.ChangeMirrorSettings(t.Context(), ids[0], map[string]string{"retention.ms": "2"})
	expect(t, "the mirror's settings afterwards", err, ErrMirrorState)
	expect(t, "the mirror's partitions afterwards", m.Mirrors.AddMirrorPartitions(t.Context(), ids[0], make([]int32, 4)), ErrMirrorState)
	expect(t, "recopy afterwards", joined(m.Mirrors.RecopyMirrorTopics(t.Context(), m.id, []string{"t"})), ErrMirrorState)
	expect(t, "delete the mirror afterwards", m.Mirrors.DeleteMirror(t.Context(), m.id), nil)
	if topic := m.Image().Topic("t"); topic.MirrorState() != metadata.MirrorCutOver || topic.Partitions[2].Mirror != nil {
		t.Errorf("%+v", topic.Mirror)
	}
}

func TestHaltAndResume(t *testing.T) {
	m, _ := mirrorCluster(t, 1)
	ids := m.copy("t", nil)
	first := m.Image().Topic("t").Partitions[0].LeaderEpoch
	halt := func(leader, epoch int32, code metadata.HaltCode) error {
		return joined(m.Mirrors.HaltMirrorPartitions(t.Context(), leader, []metadata.MirrorHaltReport{{TopicID: ids[0], LeaderEpoch: epoch, Code: code, Offset: 5,
			Text: "\n" + strings.Repeat("é", 400)}}))
	}
	resume := func(force bool) error { return joined(m.Mirrors.ResumeMirrorTopics(t.Context(), ids, force)) }
	promote := func() error { return joined(m.Mirrors.CloseMirrorTopics(t.Context(), ids, metadata.CutOverPromote)) }
	expect(t, "a follower", halt(2, first, metadata.HaltDiffers), ErrStaleLeaderEpoch)
	expect(t, "no reason", halt(1, first, "x"), ErrInvalidRequest)
	expect(t, "halt", halt(1, first, metadata.HaltTombstones), nil)
	expect(t, "again", halt(1, first, metadata.HaltDiffers), nil)
	if topic := m.Image().Topic("t"); topic.Copies(0) || !topic.Copies(1) || topic.Partitions[0].Halt().Code != metadata.HaltTombstones {
		t.Errorf("halted: %+v", topic.Partitions[0].Mirror)
	}
	expect(t, "promote while halted", promote(), ErrMirrorState)
	expect(t, "force", resume(true), nil)
	if p := m.Image().Topic("t").Partitions; !p[0].Mirror.Forced || p[1].Mirror.Forced || p[0].Halt() != nil {
		t.Errorf("resumed: %+v, %+v", p[0].Mirror, p[1].Mirror)
	}
	expect(t, "a late report", halt(1, first, metadata.HaltTombstones), ErrStaleLeaderEpoch)
	expect(t, "open transaction", halt(1, first+1, metadata.HaltMarker), nil)
	expect(t, "force with an open transaction", resume(true), ErrMirrorState)
	expect(t, "whole topic", m.Mirrors.HaltMirrorTopic(t.Context(), ids[0], metadata.HaltMissing, "gone"), nil)
	if m.Image().Topic("t").Copies(1) {
		t.Error("partition 1 continues")
	}
	expect(t, "resume", resume(false), nil)
	expect(t, "pause", joined(m.Mirrors.PauseMirrorTopics(t.Context(), slices.Repeat(ids, 2))), nil)
	expect(t, "promote while paused", promote(), ErrMirrorState)
	expect(t, "resume twice", errors.Join(resume(false), resume(false)), nil)
	expect(t, "promote", promote(), nil)
	expect(t, "pause while closing", joined(m.Mirrors.PauseMirrorTopics(t.Context(), ids)), ErrMirrorState)
}

func TestCutOver(t *testing.T) {
	m, log := mirrorCluster(t, 3)
	ids := m.copy("t", nil)
	state := func(want metadata.MirrorState) *metadata.Partition {
		t.Helper()
		topic := m.Image().Topic("t")
		if topic.MirrorState() != want {
			t.Fatalf("the state is %s, want %s", topic.MirrorState(), want)
		}
		return topic.Partitions[0]
	}
	send := func(p *metadata.Partition, offset int64) error {
		r := metadata.CutOverReport{TopicID: ids[0], LeaderEpoch: p.LeaderEpoch, Offset: offset}
		return joined(m.Mirrors.CutOverPartitions(t.Context(), p.Leader, []metadata.CutOverReport{r, r}))
	}
	copying := state(metadata.MirrorCopying)
	expect(t, "before step 1", send(copying, 9), ErrMirrorState)
	expect(t, "step 1", joined(m.Mirrors.CloseMirrorTopics(t.Context(), slices.Repeat(ids, 2), metadata.CutOverPromote)), nil)
	closing := state(metadata.MirrorClosing)
	if closing.LeaderEpoch != copying.LeaderEpoch+1 || closing.Leader != copying.Leader || !m.Image().Mirror("m").ACLsContinue {
		t.Errorf("step 1 gives %+v", closing)
	}
	expect(t, "fence", m.FenceBroker(t.Context(), closing.Leader, log.im.Broker(closing.Leader).Epoch), nil)
	expect(t, "the former leader", send(closing, 9), ErrStaleLeaderEpoch)
	closing = state(metadata.MirrorClosing)
	expect(t, "step 3", send(closing, 10), nil)
	if offset, epoch, ok := state(metadata.MirrorClosing).CutOver(); !ok || offset != 10 || epoch != closing.LeaderEpoch+1 {
		t.Errorf("cut-over at %d in epoch %d", offset, epoch)
	}
	expect(t, "another offset", m.report(ids[0], 0, 11, false), ErrMirrorState)
	expect(t, "the last partition", m.report(ids[0], 1, 0, false), nil)
	state(metadata.MirrorCutOver)

	expect(t, "delete the mirror", m.Mirrors.DeleteMirror(t.Context(), m.id), nil)
	expect(t, "reopen", m.report(ids[0], 0, 12, true), nil)
	if !state(metadata.MirrorClosing).ReadOnly() {
		t.Error("the reopened partition is writable")
	}
	expect(t, "step 3 again", m.report(ids[0], 0, 4, false), nil)
	if offset, _, _ := state(metadata.MirrorCutOver).CutOver(); offset != 4 {
		t.Errorf("the second cut-over is at %d", offset)
	}
}

func TestMirrorTrash(t *testing.T) {
	m, _ := mirrorCluster(t, 1)
	restore := func(ids []uuid.UUID, name string) error {
		_, err := m.RestoreTopic(t.Context(), Restoration{ID: ids[0], Name: name}, false)
		return err
	}
	recopy := func(name string) error {
		return joined(m.Mirrors.RecopyMirrorTopics(t.Context(), m.id, []string{name}))
	}
	first := m.copy("t", nil)
	m.delete("t")
	expect(t, "excluded", m.try(NewMirrorTopic{Name: "t", SourceEpochs: []int32{0}}).Err, ErrMirrorState)
	expect(t, "restore", restore(first, ""), nil)
	if m.Image().Topic("t").MirrorState() != metadata.MirrorPaused || m.Image().MirrorExcludes(m.id, "t") {
		t.Error("the restored topic is not paused, or still excluded")
	}
	expect(t, "resume", joined(m.Mirrors.ResumeMirrorTopics(t.Context(), first, false)), nil)

	expect(t, "recopy twice", errors.Join(recopy("t"), recopy("t")), nil)
	expect(t, "recopy of nothing", recopy("u"), ErrUnknownTopic)
	results, err := m.CreateTopics(t.Context(), []NewTopic{topic("t", 1, 1)}, false)
	expect(t, "the reserved name", errors.Join(err, results[0].Err), ErrMirrorReadOnly)
	second := m.copy("t", nil)
	expect(t, "restore under another name", restore(first, "old"), nil)
	expect(t, "resume under another name", joined(m.Mirrors.ResumeMirrorTopics(t.Context(), first, false)), ErrMirrorState)
	m.failOver(first)
	if m.delete("old"); m.Image().MirrorMarkCount() != 0 || m.Image().Mirror("m").CutOverMs != 0 {
		t.Error("the renamed copy has affected the mirror")
	}

	m.delete("t")
	expect(t, "delete the mirror", m.Mirrors.DeleteMirror(t.Context(), m.id), nil)
	expect(t, "restore without a mirror", restore(second, ""), nil)
	expect(t, "resume without a mirror", joined(m.Mirrors.ResumeMirrorTopics(t.Context(), second, false)), ErrMirrorState)
	if m.failOver(second); m.Image().Topic("t").ReadOnly() || m.Image().MirrorMarkCount() != 0 {
		t.Error("the topic is read-only, or marks are left")
	}
}

func TestMirrorACLs(t *testing.T) {
	m, log := mirrorCluster(t, 1)
	allow := func(user string) metadata.ACL {
		return acl("t", "User:"+user, metadata.OpRead, metadata.PermissionAllow)
	}
	deny := func(topic, user string) metadata.ACL {
		return acl(topic, "User:"+user, metadata.OpWrite, metadata.PermissionDeny)
	}
	change := func(add, remove []metadata.ACL, wantSkipped int) {
		t.Helper()
		if skipped, err := m.Mirrors.ChangeMirrorACLs(t.Context(), m.id, add, remove); err != nil || len(skipped) != wantSkipped {
			t.Fatal(skipped, err)
		}
	}
	expect(t, "a user's ACL", joined(m.CreateACLs(t.Context(), []metadata.ACL{allow("own")})), nil)
	source := []metadata.ACL{allow("own"), allow("a"), allow("a"), allow("kept"), deny("d", "b"), deny("old", "*"), deny("new", "*"), allow("")}
	change(source, nil, 2)
	before := log.proposals
	if change(source, nil, 2); log.proposals != before || len(slices.Collect(m.Image().MirrorACLs(m.id))) != 4 {
		t.Errorf("%d more proposals; the mirror owns %v", log.proposals-before, slices.Collect(m.Image().MirrorACLs(m.id)))
	}
	expect(t, "a user takes one over", joined(m.CreateACLs(t.Context(), []metadata.ACL{allow("kept")})), nil)

	from := len(log.events)
	change([]metadata.ACL{allow("c"), deny("e", "c")}, []metadata.ACL{deny("d", "b"), allow("a"), allow("own"), allow("kept")}, 0)
	var order []string
	for _, ev := range log.events[from:] {
		order = append(order, ev.(*metadata.ACLsChanged).Name)
	}
	if im := m.Image(); !slices.Equal(order, []string{"e", "t", "d"}) || im.HasACL(allow("a")) || !im.HasACL(allow("own")) || !im.HasACL(allow("kept")) {
		t.Errorf("order %v, ACLs %v", order, slices.Collect(im.ACLs()))
	}
	m.failOver(m.copy("t", nil))
	_, err := m.Mirrors.ChangeMirrorACLs(t.Context(), m.id, nil, []metadata.ACL{allow("c")})
	expect(t, "a moved topic", err, ErrMirrorState)
	change([]metadata.ACL{deny("u", "c")}, []metadata.ACL{deny("e", "c")}, 0)
}

func TestRecordMirrorProgress(t *testing.T) {
	m, log := mirrorCluster(t, 1)
	const hour = 3_600_000
	record := func(times map[uuid.UUID]int64) {
		expect(t, "record", m.Mirrors.RecordMirrorProgress(t.Context(), m.id, times), nil)
	}
	plain := m.copy("plain", nil)[0]
	compact := map[string]string{"cleanup.policy": "compact"}
	a, b, paused := m.copy("a", compact)[0], m.copy("b", compact)[0], m.copy("paused", compact)[0]
	m.now = func() time.Time { return time.UnixMilli(9 * hour) }
	before := log.proposals
	if record(map[uuid.UUID]int64{plain: 9 * hour}); log.proposals != before {
		t.Error("a record without news of compacted topics")
	}
	record(map[uuid.UUID]int64{a: 2 * hour, b: 2 * hour, paused: 2 * hour})
	record(map[uuid.UUID]int64{a: 99 * hour, b: 5 * hour})
	for id, want := range map[uuid.UUID]int64{a: 9 * hour, b: 5 * hour, paused: 2 * hour} {
		if topic := m.Image().TopicByID(id); m.Image().MirrorCaughtUpMs(topic) != want {
			t.Errorf("%s caught up at %d, want %d", topic.Name, m.Image().MirrorCaughtUpMs(topic), want)
		}
	}
	many := make([]metadata.LaggingTopic, 3*metadata.MaxMirrorLagging)
	for i := range many {
		many[i].CaughtUpMs = int64(len(many)-i) * hour
	}
	if p := summarize(many, 0); len(p.Lagging) != metadata.MaxMirrorLagging || p.CaughtUpMs != (metadata.MaxMirrorLagging+1)*hour {
		t.Errorf("%d lagging, the others at %d", len(p.Lagging), p.CaughtUpMs)
	}
}

// A rollback of everything reports what the mirror did, and undoes only what users did (X17).
func TestRollbackLeavesMirrorsAlone(t *testing.T) {
	c, _ := recorded(t, nil)
	undo := func(from int64) (taken []string) {
		t.Helper()
		for _, s := range rollBack(t, c, Rollback{From: from, To: -1, AllowLoss: true, RecreateEmpty: true, Only: []string{"*/*", "settings", "acls"}}).Steps {
			if s.Kind != metadata.UndoNothing {
				taken = append(taken, s.Key+" "+s.Field)
			}
		}
		return taken
	}
	want := func(from int64, steps ...string) {
		t.Helper()
		if got := undo(from); !slices.Equal(got, steps) {
			t.Errorf("undone %q, want %q", got, steps)
		}
	}
	user := func(name string) []metadata.ACL {
		return []metadata.ACL{acl("t", "User:"+name, metadata.OpRead, metadata.PermissionAllow)}
	}
	start := c.Image().Offset() + 1
	m := withMirror(t, c)
	ids, purged := m.copy("t", nil), m.copy("purged", nil)
	m.copy("deleted", nil)
	_, err := m.Mirrors.ChangeMirrorACLs(t.Context(), m.id, user("gone"), nil)
	expect(t, "copy an ACL", err, nil)
	want(start)

	start = c.Image().Offset() + 1
	_, err = m.Mirrors.ChangeMirrorSettings(t.Context(), ids[0], map[string]string{"retention.ms": "5"})
	_, err2 := m.Mirrors.ChangeMirrorACLs(t.Context(), m.id, user("copied"), user("gone"))
	_, err3 := c.PurgeTopics(t.Context(), purged)
	expect(t, "changes", errors.Join(err, err2, err3, m.set("t", "min.insync.replicas", "3"), joined(c.CreateACLs(t.Context(), user("own")))), nil)
	m.delete("deleted")
	m.failOver(ids)
	want(start, "topic/deleted name", "config/topic/t min.insync.replicas", "acl/topic/literal/t acls")
	if im := c.Image(); im.Topic("t").ReadOnly() || !im.HasACL(user("copied")[0]) || im.HasACL(user("gone")[0]) || im.HasACL(user("own")[0]) {
		t.Errorf("state %s, ACLs %v", im.Topic("t").MirrorState(), slices.Collect(im.ACLs()))
	}

	start = c.Image().Offset() + 1 // after the cut-over, settings and ACLs belong to the users
	_, err = c.DeleteACLs(t.Context(), []metadata.ACLFilter{{}})
	expect(t, "later changes", errors.Join(err, m.set("t", "retention.ms", "1")), nil)
	want(start, "config/topic/t retention.ms", "acl/topic/literal/t acls")
}

func TestRemoveNodeWithMirrorTopics(t *testing.T) {
	w := newWorld(t, 4)
	if w.c.Image().Cluster().MetadataVersion < metadata.MirrorVersion {
		w.commit(&metadata.VersionFinalized{MetadataVersion: metadata.MirrorVersion})
	}
	m := withMirror(t, w.c)
	halted, closing := m.copy("halted", nil), m.copy("closing", nil)
	expect(t, "halt", m.Mirrors.HaltMirrorTopic(t.Context(), halted[0], metadata.HaltMissing, ""), nil)
	expect(t, "step 1", joined(m.Mirrors.CloseMirrorTopics(t.Context(), closing, metadata.CutOverFailover)), nil)
	expect(t, "step 3", m.report(closing[0], 0, 10, false), nil)
	before := m.Image()
	if w.replicas(4) == 0 {
		t.Fatal("node 4 has no replica")
	}
	w.start(metadata.OperationRemoveNode, 4)
	w.until("node 4 is empty", func(*metadata.Image) bool { return w.replicas(4) == 0 })
	for was := range before.Topics() {
		for n, p := range m.Image().TopicByID(was.ID).Partitions {
			if p.Mirror != was.Partitions[n].Mirror {
				t.Errorf("%s-%d has %+v", was.Name, n, p.Mirror)
			}
		}
	}
}

// Requests of any size fit into the proposals of the real log.
func TestLargeMirror(t *testing.T) {
	c, _ := recorded(t, nil)
	m := withMirror(t, c)
	topics := []NewMirrorTopic{{Name: "wide", SourceEpochs: make([]int32, 2000)}}
	var acls []metadata.ACL
	for i := range 600 {
		topics = append(topics, NewMirrorTopic{Name: fmt.Sprintf("%0249d", i), SourceEpochs: []int32{0}})
		acls = append(acls, acl(topics[i].Name, "User:"+strings.Repeat("a", 8000), metadata.OpRead, metadata.PermissionAllow))
	}
	results, err := m.Mirrors.CreateMirrorTopics(t.Context(), m.id, topics, false)
	if err != nil {
		t.Fatal(err)
	}
	var ids []uuid.UUID
	for _, r := range results {
		ids = append(ids, r.ID)
	}
	_, err = m.Mirrors.ChangeMirrorACLs(t.Context(), m.id, acls, nil)
	expect(t, "ACLs", err, nil)
	expect(t, "halt", m.Mirrors.HaltMirrorTopic(t.Context(), ids[0], metadata.HaltMissing, strings.Repeat("x", 999)), nil)
	if p := m.Image().Topic("wide").Partitions[1999]; p.Halt() == nil {
		t.Error("the last partition has not halted")
	}
	expect(t, "step 1", joined(m.Mirrors.CloseMirrorTopics(t.Context(), ids, metadata.CutOverFailover)), nil)
	var reports []metadata.CutOverReport
	for topic := range m.Image().Topics() {
		for n, p := range topic.Partitions {
			reports = append(reports, metadata.CutOverReport{TopicID: topic.ID, Partition: int32(n), LeaderEpoch: p.LeaderEpoch})
		}
	}
	expect(t, "step 3", joined(m.Mirrors.CutOverPartitions(t.Context(), 1, reports)), nil)
	expect(t, "delete", m.Mirrors.DeleteMirror(t.Context(), m.id), nil)
}
