package controller

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
)

// anybody may do everything.
var anybody = Applier{
	Rights: func(*metadata.Image) Permit {
		return func(metadata.ACLOperation, metadata.ACLResource, string, bool) error { return nil }
	},
	Admit: func(int) error { return nil },
}

func listedValues(pairs ...string) (values []chronikapi.ApplyValue) {
	for p := range slices.Chunk(pairs, 2) {
		values = append(values, chronikapi.ApplyValue{Name: p[0], Value: p[1]})
	}
	return values
}

func listedTopic(name string, partitions, replicas int32, settings ...string) chronikapi.ApplyTopic {
	return chronikapi.ApplyTopic{Name: name, Partitions: partitions, ReplicationFactor: replicas, Settings: listedValues(settings...)}
}

func listedACL(topic, user string) chronikapi.ApplyACL {
	return chronikapi.ApplyACL{Resource: "topic", Pattern: "literal", Name: topic, Principal: "User:" + user, Host: "*", Operation: "read", Permission: "allow"}
}

// planApply returns a plan, and makes the request agree to it.
func planApply(t testing.TB, c *Controller, req *chronikapi.ApplyRequest) *chronikapi.ApplyResponse {
	t.Helper()
	req.ValidateOnly = true
	before := c.Image().Hash()
	plan, err := c.Applies.Apply(as(t.Context(), "deploy"), req, anybody)
	if err != nil || c.Image().Hash() != before {
		t.Fatalf("planning has failed or changed the metadata: %v", err)
	}
	req.ValidateOnly, req.Digest = false, plan.Digest
	return plan
}

func mustApply(t testing.TB, c *Controller, req *chronikapi.ApplyRequest) *chronikapi.ApplyResponse {
	t.Helper()
	planApply(t, c, req)
	done, err := c.Applies.Apply(as(t.Context(), "deploy"), req, anybody)
	if err != nil {
		t.Fatal(err)
	}
	return done
}

func wantSteps(t *testing.T, plan *chronikapi.ApplyResponse, want ...string) {
	t.Helper()
	var got []string
	for _, s := range plan.Steps {
		got = append(got, fmt.Sprintf("%s %s %s %s>%s %s/%s", s.Kind, s.Entity, s.Field, s.Now.Text, s.After.Text, s.Class, s.Undo))
	}
	if !slices.Equal(got, want) {
		t.Errorf("steps:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// Steps of every kind are one proposal, a second apply changes nothing, and one rollback undoes what the plan has promised.
func TestApplyAndRollBack(t *testing.T) {
	c, log := recorded(t, nil)
	before := &chronikapi.ApplyRequest{
		Topics: []chronikapi.ApplyTopic{listedTopic("a-old", 1, 1), listedTopic("other", 1, 1), listedTopic("a-wide", 3, 1),
			listedTopic("a-orders", 1, 1, "retention.ms", "5000", "segment.ms", "70000", config.LeaderThrottledReplicas, "*")},
		Settings: []chronikapi.ApplyResource{{Type: "quota", Name: "users/old", Settings: listedValues("producer_byte_rate", "1e3")},
			{Type: "broker", Settings: listedValues("log.retention.bytes", "9000000")}},
		ACLs:      []chronikapi.ApplyACL{listedACL("a-orders", "old"), listedACL("other", "old")},
		AllowLoss: true,
	}
	mustApply(t, c, before)
	req := &chronikapi.ApplyRequest{
		Topics: []chronikapi.ApplyTopic{listedTopic("a-new", 0, 0, "retention.ms", "9"), listedTopic("a-orders", 2, 3, "retention.ms", "4000"), listedTopic("a-wide", 2, 0)},
		Settings: []chronikapi.ApplyResource{{Type: "quota", Name: "users/anna", Settings: listedValues("producer_byte_rate", "2e3")},
			{Type: "broker", Settings: listedValues("message.max.bytes", "2000000")}},
		ACLs:  []chronikapi.ApplyACL{listedACL("a-orders", "anna"), listedACL("a-orders", "anna")},
		Prune: []chronikapi.ApplyScope{{Kind: "topics", Prefix: "a-"}, {Kind: "acls", Prefix: "a-"}, {Kind: "quotas"}},
	}
	reported := []string{"none topic/a-orders replication-factor 1>3 impossible/", "none topic/a-wide partitions 3>2 impossible/"}
	wantSteps(t, planApply(t, c, req),
		"setting config/quota/users/anna producer_byte_rate >2000 safe/safe",
		"setting "+metadata.Resource{Type: metadata.ResourceBroker}.Key()+" message.max.bytes >2000000 safe/safe",
		"setting config/quota/users/old producer_byte_rate 1000> safe/safe",
		"delete-topic topic/a-old name a-old> lossy/safe",
		"create-topic topic/a-new name >1 partition, replication factor 1, retention.ms=9 safe/lossy",
		"setting config/topic/a-orders retention.ms 5000>4000 lossy/safe",
		"setting config/topic/a-orders segment.ms 70000> safe/safe",
		reported[0],
		"add-partitions topic/a-orders partitions 1>2 safe/impossible",
		reported[1],
		"create-acl acl/topic/literal/a-orders acls >allow User:anna read safe/safe",
		"delete-acl acl/topic/literal/a-orders acls allow User:old read> safe/safe")
	hash := c.Image().Hash()
	_, err := c.Applies.Apply(t.Context(), req, anybody)
	if expect(t, "without consent", err, ErrRollbackLossy); c.Image().Hash() != hash {
		t.Fatal("a refused apply has changed the metadata")
	}
	req.AllowLoss = true
	done := mustApply(t, c, req)
	entries, _, err := log.ReadEntries(done.First, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries[:done.Last-done.First+1] {
		if by := metadata.EventAuthor(e.Payload); e.More != (e.Offset < done.Last) || by.Principal != "User:deploy" {
			t.Errorf("entry %d of %d..%d: more %t, by %v", e.Offset, done.First, done.Last, e.More, by)
		}
	}
	hash = c.Image().Hash()
	again, err := c.Applies.Apply(t.Context(), req, anybody)
	if err != nil || again.First != -1 || c.Image().Hash() != hash {
		t.Fatalf("second apply: %+v, %v", again, err)
	}
	wantSteps(t, again, reported...)

	rollBack(t, c, Rollback{From: done.First, To: done.Last, Only: []string{"topics", "settings", "acls"}, AllowLoss: true})
	before.Prune = []chronikapi.ApplyScope{{Kind: "topics"}, {Kind: "acls"}, {Kind: "quotas"}}
	wantSteps(t, planApply(t, c, before), "none topic/a-orders partitions 2>1 impossible/")
}

// One bad item refuses all, and the error says which it is.
func TestApplyIsAllOrNothing(t *testing.T) {
	c, _ := recorded(t, nil)
	good := listedTopic("go.od", 1, 1)
	topic := func(bad chronikapi.ApplyTopic) chronikapi.ApplyRequest {
		return chronikapi.ApplyRequest{Topics: []chronikapi.ApplyTopic{good, bad}}
	}
	setting := func(kind, name string, values ...string) chronikapi.ApplyRequest {
		return chronikapi.ApplyRequest{Topics: []chronikapi.ApplyTopic{good}, Settings: []chronikapi.ApplyResource{{Type: kind, Name: name, Settings: listedValues(values...)}}}
	}
	for _, tt := range []struct {
		req   chronikapi.ApplyRequest
		want  error
		where string
	}{
		{topic(good), ErrInvalidRequest, "topics 1 "},
		{topic(listedTopic("go_od", 1, 1)), ErrInvalidTopic, "topics 1 "},
		{topic(listedTopic("a b", 1, 1)), ErrInvalidTopic, "topics 1 "},
		{topic(listedTopic("a", -1, 1)), ErrInvalidRequest, "topics 1 "},
		{topic(listedTopic("a", 1, 2)), ErrInvalidReplicationFactor, "topics 1 "},
		{topic(listedTopic(metadata.OffsetsTopic, 1, 1)), ErrInvalidRequest, "topics 1 "},
		{topic(listedTopic("a", 1, 1, "retention.ms", "soon")), ErrInvalidConfig, "topics 1 retention.ms"},
		{topic(listedTopic("a", 1, 1, config.RemoteStorageEnable, "true")), ErrInvalidConfig, "topics 1 "},
		{setting("broker", "", config.SuperUsers, ""), ErrInvalidRequest, "settings 0 super.users"},
		{setting("broker", "", "ssl.key.password", "x"), ErrInvalidRequest, "settings 0 ssl.key.password"},
		{setting("topic", "go.od"), ErrInvalidRequest, "settings 0 "},
		{setting("quota", "users/a", "producer_byte_rate", "-1"), ErrInvalidRequest, "settings 0 producer_byte_rate"},
		{chronikapi.ApplyRequest{Topics: []chronikapi.ApplyTopic{good}, ACLs: []chronikapi.ApplyACL{listedACL("a", "b"), listedACL("", "b")}}, ErrInvalidRequest, "acls 1 "},
	} {
		hash := c.Image().Hash()
		for _, tt.req.ValidateOnly = range []bool{true, false} {
			_, err := c.Applies.Apply(t.Context(), &tt.req, anybody)
			var item *ItemError
			if !errors.Is(err, tt.want) || !errors.As(err, &item) || fmt.Sprintf("%s %d %s", item.List, item.Index, item.Field) != tt.where || c.Image().Hash() != hash {
				t.Errorf("%+v: %v at %+v", tt.req, err, item)
			}
		}
	}
}

// A change counts whether it comes before the request, or between its plan and its proposal.
func TestApplyRefusesOnlyStalePlans(t *testing.T) {
	for _, late := range []bool{false, true} {
		for name, tt := range map[string]struct {
			change func(c *Controller)
			want   error
		}{
			"other topic": {func(c *Controller) { mustCreate(t, c, topic("other", 1, 1)) }, nil},
			"leaders": {func(c *Controller) {
				x := c.Image().Topic("a")
				err := c.propose(t.Context(), "test", func(d *draft) error {
					return d.add(&metadata.SetLeader{Name: "a", TopicID: x.ID, Leader: x.Partitions[0].Replicas[1], LeaderEpoch: x.Partitions[0].LeaderEpoch + 1,
						PartitionEpoch: x.Partitions[0].PartitionEpoch + 1, ISR: x.Partitions[0].ISR})
				})
				expect(t, "new leader", err, nil)
			}, nil},
			"same setting":   {func(c *Controller) { alter(t, c, "anna", "segment.ms", str("80000"), "a") }, ErrRollbackOutdated},
			"topic in scope": {func(c *Controller) { mustCreate(t, c, topic("old-2", 1, 1)) }, ErrRollbackOutdated},
			"namesake": {func(c *Controller) {
				_, err := c.DeleteTopics(t.Context(), []TopicRef{{Name: "old"}})
				expect(t, "delete", err, nil)
				mustCreate(t, c, topic("old", 1, 1))
			}, ErrRollbackOutdated},
		} {
			c, _ := cluster(t, 3, nil)
			mustCreate(t, c, topic("a", 1, 3), topic("old", 1, 1))
			req := &chronikapi.ApplyRequest{Topics: []chronikapi.ApplyTopic{listedTopic("a", 2, 3, "segment.ms", "70000"), listedTopic("b", 1, 3)},
				Prune: []chronikapi.ApplyScope{{Kind: "topics", Prefix: "old"}}, AllowLoss: true}
			planApply(t, c, req)
			user := anybody
			if late {
				user.Admit = func(int) error { tt.change(c); return nil }
			} else {
				tt.change(c)
			}
			_, err := c.Applies.Apply(t.Context(), req, user)
			if !errors.Is(err, tt.want) || (c.Image().Topic("b") != nil) != (tt.want == nil) {
				t.Errorf("%s, late: %t: %v", name, late, err)
			}
		}
	}
}

func TestApplySaysWhatIsFinal(t *testing.T) {
	c, _ := recorded(t, map[string]string{config.TopicDeleteDelayMs: "0"})
	mustCreate(t, c, topic("old", 1, 1))
	plan := planApply(t, c, &chronikapi.ApplyRequest{Topics: []chronikapi.ApplyTopic{listedTopic("new", 1, 1)}, Prune: []chronikapi.ApplyScope{{Kind: "topics"}}})
	wantSteps(t, plan, "delete-topic topic/old name old> lossy/impossible", "create-topic topic/new name >1 partition, replication factor 1 safe/impossible")
	if !strings.HasPrefix(plan.Steps[0].Reason, "this is final") {
		t.Errorf("reason: %s", plan.Steps[0].Reason)
	}
}

// The most topics fit one batch with usual names, partitions and settings, and so does their rollback. Other sizes are refused by the plan.
func TestApplyLimits(t *testing.T) {
	c, _ := recorded(t, nil)
	many := func(n int, settings ...string) *chronikapi.ApplyRequest {
		req := &chronikapi.ApplyRequest{}
		for i := range n {
			req.Topics = append(req.Topics, listedTopic(fmt.Sprintf("payments.orders.created.%05d", i), 3, 1, settings...))
		}
		return req
	}
	for text, req := range map[string]*chronikapi.ApplyRequest{"at most 10000": many(chronikapi.MaxApplyTopics + 1),
		"one batch": many(8, config.LeaderThrottledReplicas, "0:1"+strings.Repeat(",0:1", metalog.MaxLargeGroupBytes/32))} {
		req.ValidateOnly = true
		if _, err := c.Applies.Apply(t.Context(), req, anybody); !errors.Is(err, ErrInvalidRequest) || !strings.Contains(err.Error(), text) {
			t.Errorf("%s: %v", text, err)
		}
	}
	if testing.Short() {
		t.Skip("creating and deleting the most topics takes 10 s")
	}
	done := mustApply(t, c, many(chronikapi.MaxApplyTopics, "retention.ms", "604800000", "cleanup.policy", "delete", "min.insync.replicas", "1"))
	if n := c.Image().PartitionCount(); n != 3*chronikapi.MaxApplyTopics {
		t.Fatalf("%d partitions", n)
	}
	rollBack(t, c, Rollback{From: done.First, To: done.Last, AllowLoss: true})
	if n := clientPartitions(c.Image()); n != 0 {
		t.Errorf("%d partitions after the rollback", n)
	}
}

// A description of a mirror's source lacks what the topics inherit there, which the copies store.
func TestApplyBesideAMirror(t *testing.T) {
	m, _ := mirrorCluster(t, 1)
	m.copy("orders", map[string]string{config.RetentionMs: "5000", config.SegmentMs: "70000"})
	expect(t, "local setting", m.set("orders", config.MinInsyncReplicas, "1"), nil)
	req := &chronikapi.ApplyRequest{Topics: []chronikapi.ApplyTopic{listedTopic("orders", 2, 1, config.RetentionMs, "5000")}}
	wantSteps(t, planApply(t, m.Controller, req), "setting config/topic/orders min.insync.replicas 1> safe/safe")
	req.Topics[0] = listedTopic("orders", 2, 1, config.RetentionMs, "6000")
	_, err := m.Applies.Apply(t.Context(), req, anybody)
	expect(t, "another value", err, ErrMirrorReadOnly)
}
