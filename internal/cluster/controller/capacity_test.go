package controller

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/budget"
	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/uuid"
)

// leaveRoom reports limits for a broker that leave it this many bytes in each budget.
func leaveRoom(c *Controller, broker int32, room int64) {
	im := c.Image()
	c.Capacity.Report(im, broker, MemoryLimits{
		Partitions: max(1, im.Footprint().Topics+ReplicaBytes*int64(im.ReplicaCount(broker))+room),
		ACLs:       max(1, im.Footprint().Access+room),
	}, 0)
}

func tryCreate(t *testing.T, c *Controller, n NewTopic) error {
	results, err := c.CreateTopics(t.Context(), []NewTopic{n}, false)
	if err != nil {
		return err
	}
	return results[0].Err
}

func onBrokers(name string, replicas ...int32) NewTopic {
	return NewTopic{Name: name, Partitions: Default, ReplicationFactor: Default, Assignment: []Assignment{{0, replicas}}}
}

func trySet(t *testing.T, c *Controller, kind metadata.ResourceType, name, setting, value string) error {
	r := ResourceChanges{metadata.Resource{Type: kind, Name: name}, []ConfigChange{{Name: setting, Value: &value}}}
	return joined(c.IncrementalAlterConfigs(t.Context(), []ResourceChanges{r}, false))
}

func tryUser(t *testing.T, c *Controller, name string) error {
	secret := &metadata.CredentialSecret{Salt: []byte("salt"), StoredKey: make([]byte, 32), ServerKey: make([]byte, 32)}
	results, err := c.AlterCredentials(t.Context(), []CredentialChange{{User: name, Mechanism: metadata.ScramSHA256, Iterations: 4096, Secret: secret}})
	if err != nil {
		return err
	}
	return results[0].Err
}

func tryApply(t *testing.T, c *Controller, req chronikapi.ApplyRequest) error {
	req.ValidateOnly = true
	_, err := c.Applies.Apply(t.Context(), &req, anybody)
	return err
}

func TestAFullNodeRefusesEveryWayIn(t *testing.T) {
	m, _ := mirrorCluster(t, 3)
	c, ctx := m.Controller, t.Context()
	mustCreate(t, c, onBrokers("old", 1))
	m.copy("copied", nil)
	leaveRoom(c, 2, 0)
	before := c.Image().Hash()
	ways := map[string]func() error{
		"topic":             func() error { return tryCreate(t, c, topic("new", 1, 3)) },
		"topic on another":  func() error { return tryCreate(t, c, onBrokers("new", 1)) },
		"wide offset topic": func() error { return tryCreate(t, c, topic(metadata.OffsetsTopic, 5000, 3)) },
		"partitions": func() error {
			results, err := c.CreatePartitions(ctx, []NewPartitions{{Topic: "old", Count: 2}}, false)
			return errors.Join(err, results[0].Err)
		},
		"replicas": func() error {
			return joined(c.ReassignPartitions(ctx, []Reassignment{{TopicPartition{Topic: "old"}, []int32{1, 2}}}, false))
		},
		"mirror topic": func() error {
			results, err := c.Mirrors.CreateMirrorTopics(ctx, m.id, []NewMirrorTopic{{Name: "new", SourceEpochs: []int32{0}}}, false)
			return errors.Join(err, results[0].Err)
		},
		"mirror partitions": func() error {
			return c.Mirrors.AddMirrorPartitions(ctx, c.Image().Topic("copied").ID, make([]int32, 9))
		},
		"backup": func() error {
			_, _, err := c.Restores.topicFromBackup(c.Image(), &BackupTopic{Topic: c.Image().Topic("old"), As: "new"})
			return err
		},
		"apply topic": func() error {
			return tryApply(t, c, chronikapi.ApplyRequest{Topics: []chronikapi.ApplyTopic{listedTopic("new", 1, 1)}})
		},
		"apply ACL": func() error {
			return tryApply(t, c, chronikapi.ApplyRequest{ACLs: []chronikapi.ApplyACL{listedACL("t", "User:a")}})
		},
		"ACL": func() error {
			return joined(c.CreateACLs(ctx, []metadata.ACL{acl("t", "User:a", metadata.OpRead, metadata.PermissionAllow)}))
		},
		"user":  func() error { return tryUser(t, c, "anna") },
		"quota": func() error { return trySet(t, c, metadata.ResourceQuota, "users/anna", metadata.QuotaFetch, "1") },
		"group": func() error { return trySet(t, c, metadata.ResourceGroup, "g", "consumer.session.timeout.ms", "50000") },
		"long setting": func() error {
			return trySet(t, c, metadata.ResourceTopic, "old", "leader.replication.throttled.replicas", strings.Repeat("0:1,", 5000)+"0:2")
		},
	}
	for way, try := range ways {
		err := try()
		if !errors.Is(err, ErrNoMemory) || !strings.Contains(err.Error(), "restart node 2 with more memory") || c.Image().Hash() != before {
			t.Fatalf("%s: %v", way, err)
		}
	}
	c.Capacity.Report(c.Image(), 2, MemoryLimits{}, 0)
	expect(t, "an earlier build has no limit", ways["topic"](), nil)
}

func TestAFullNodeRefusesAutomaticCreation(t *testing.T) {
	c, _ := cluster(t, 2, nil)
	leaveRoom(c, 2, 0)
	results, err := c.AutoCreateTopics(t.Context(), []string{"new"})
	expect(t, "topic", errors.Join(err, results[0].Err), ErrNoMemory)
}

func TestANodeAboveItsBudgetsCanBeRepaired(t *testing.T) {
	m, log := mirrorCluster(t, 3)
	c, ctx := m.Controller, t.Context()
	mustCreate(t, c, onBrokers("moves", 2), topic("large", 100, 3))
	expect(t, "user", tryUser(t, c, "anna"), nil)
	leaveRoom(c, 2, -1<<30)

	results, err := c.AutoCreateTopics(ctx, []string{metadata.OffsetsTopic})
	expect(t, "internal topic", errors.Join(err, results[0].Err), nil)
	expect(t, "retention", trySet(t, c, metadata.ResourceTopic, "large", "retention.ms", "1"), nil)
	expect(t, "throttle", trySet(t, c, metadata.ResourceBroker, "2", "leader.replication.throttled.rate", "1"), nil)
	expect(t, "new password", tryUser(t, c, "anna"), nil)
	expect(t, "move away", joined(c.ReassignPartitions(ctx, []Reassignment{{TopicPartition{Topic: "moves"}, []int32{1}}}, false)), nil)

	id := log.Image().Topic("large").ID
	leaveRoom(c, 2, 0)
	mustDelete(t, c, "large")
	if err := tryCreate(t, c, topic("new", 50, 3)); err == nil || !strings.Contains(err.Error(), "--trash for the 100 partitions") {
		t.Errorf("beside the trash: %v", err)
	}
	expect(t, "restore", c.propose(ctx, "restore", func(d *draft) error { return c.topics.restoreTopic(d, d.image().TopicByID(id), "large") }), nil)
	mustDelete(t, c, "large")
	purged, err := c.PurgeTopics(ctx, []uuid.UUID{id})
	expect(t, "purge", errors.Join(err, purged[0].Err), nil)
	expect(t, "after the purge", tryCreate(t, c, topic("new", 50, 3)), nil)
}

func TestItemsOfOneRequestShareTheRoom(t *testing.T) {
	m, log := mirrorCluster(t, 1)
	var topics []NewTopic
	var changes []ResourceChanges
	for i := range 40 {
		topics = append(topics, topic(fmt.Sprint("t", i), 1, 1))
		changes = append(changes, ResourceChanges{metadata.Resource{Type: metadata.ResourceTopic, Name: topics[i].Name},
			[]ConfigChange{{Name: "leader.replication.throttled.replicas", Value: new(strings.Repeat("0:1,", 2000) + "0:2")}}})
	}
	limit := int64(100 << 10)
	m.Capacity.budgets = budget.NewSet(map[budget.Kind]int64{budget.Partitions: limit}, nil)
	m.Capacity.replace(map[int32]MemoryLimits{})
	used := func() int64 { return log.Image().Footprint().Topics + ReplicaBytes*int64(log.Image().ReplicaCount(1)) }

	results, err := m.CreateTopics(t.Context(), topics, false)
	if err != nil || results[0].Err != nil || !errors.Is(results[39].Err, ErrNoMemory) || used() > limit {
		t.Fatalf("%v, %d bytes used", err, used())
	}
	errs, err := m.IncrementalAlterConfigs(t.Context(), changes[:10], false)
	if err != nil || errs[0] != nil || !errors.Is(errs[9], ErrNoMemory) || used() > budget.GrowthLimit(limit) {
		t.Errorf("%v, %v, %d bytes used", err, errs, used())
	}
}

func TestAClientCanBeLockedOutInAFullBudget(t *testing.T) {
	m, _ := mirrorCluster(t, 2)
	create := func(acls ...metadata.ACL) error { return joined(m.CreateACLs(t.Context(), acls)) }
	for i := range 10 {
		expect(t, "fill", create(acl(fmt.Sprint("t", i), "User:a", metadata.OpRead, metadata.PermissionAllow)), nil)
	}
	leaveRoom(m.Controller, 2, 0)
	denial := acl("t", "User:a", metadata.OpRead, metadata.PermissionDeny)
	expect(t, "one that exists", create(acl("t1", "User:a", metadata.OpRead, metadata.PermissionAllow)), nil)
	expect(t, "with a new permission", create(denial, acl("u", "User:a", metadata.OpRead, metadata.PermissionAllow)), ErrNoMemory)
	expect(t, "alone", create(denial), nil)
}

// meteredLog passes the change of each proposal to a meter.
type meteredLog struct {
	*memoryLog
	meter *Meter
}

func (l *meteredLog) Propose(ctx context.Context, p metalog.Proposal) (int64, error) {
	old, from := l.Image(), len(l.events)
	offset, err := l.memoryLog.Propose(ctx, p)
	b := metadata.NewBatch(old)
	for i, ev := range l.events[from:] {
		err = errors.Join(err, b.Apply(old.Offset()+1+int64(i), ev))
	}
	cur, d := b.Done()
	l.meter.Apply(old, cur, d)
	return offset, err
}

func TestMeterChargesWhatTheControllerCounts(t *testing.T) {
	m, log := mirrorCluster(t, 3)
	mustCreate(t, m.Controller, topic("first", 3, 2, "retention.ms", "5"), onBrokers("moves", 1))
	expect(t, "user", tryUser(t, m.Controller, "anna"), nil)
	budgets := budget.NewSet(map[budget.Kind]int64{budget.Partitions: 1, budget.ACLs: 1}, nil)
	meter := NewMeter(2, budgets, log.Image())
	c, ctx := New(Options{Log: &meteredLog{log, meter}, NodeID: 1}), t.Context()
	check := func(step string, err error) {
		t.Helper()
		want := log.Image().Footprint()
		want.Topics += ReplicaBytes * int64(log.Image().ReplicaCount(2))
		got := metadata.Footprint{Topics: budgets.Of(budget.Partitions).Used(), Access: budgets.Of(budget.ACLs).Used()}
		if err != nil || got != want {
			t.Fatalf("%s: %v; charged %+v, want %+v", step, err, got, want)
		}
	}
	check("start", nil)
	check("topic", tryCreate(t, c, topic("wide", 30, 3, "retention.ms", "5")))
	check("move", joined(c.ReassignPartitions(ctx, []Reassignment{{TopicPartition{Topic: "moves"}, []int32{2}}}, false)))
	check("quota", trySet(t, c, metadata.ResourceQuota, "users/anna", metadata.QuotaFetch, "1"))
	check("user", tryUser(t, c, "ben"))
	check("ACLs", joined(c.CreateACLs(ctx, []metadata.ACL{
		acl("a", "User:app", metadata.OpRead, metadata.PermissionAllow),
		acl("b", "User:app", metadata.OpRead, metadata.PermissionAllow),
	})))
	id := log.Image().Topic("wide").ID
	mustDelete(t, c, "wide")
	check("trash", nil)
	if u := budgets.Usage(); u[0].Owners[0].Name != "User:app" || u[1].Owners[0].Name != "wide" {
		t.Errorf("owners: %+v", u)
	}
	_, err := c.PurgeTopics(ctx, []uuid.UUID{id})
	check("purge", err)
	_, err = c.DeleteACLs(ctx, []metadata.ACLFilter{{Name: new("a")}})
	check("delete an ACL", err)

	old := log.Image()
	err = tryUser(t, m.Controller, "carl")
	meter.Apply(old, log.Image(), &metadata.Delta{ACLs: true})
	check("installed image", err)
}
