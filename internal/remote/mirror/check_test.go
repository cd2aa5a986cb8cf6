package mirror

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

func write(t *testing.T, cl *kgo.Client, topic string, partition int32, bytes int) {
	must(cl.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Partition: partition, Key: []byte("k"), Value: make([]byte, bytes)}).First())
}

func allow(resource kmsg.ACLResourceType, name string, op kmsg.ACLOperation) kfake.ACL {
	return kfake.ACL{Resource: resource, Name: name, Pattern: kmsg.ACLResourcePatternTypeLiteral, Operation: op, Allow: true}
}

func TestASourceWithoutObstacles(t *testing.T) {
	const topic, cluster = kmsg.ACLResourceTypeTopic, kmsg.ACLResourceTypeCluster
	r := newCheckRig(t)
	fake, cl, admin := startSource(t, []kfake.Opt{
		kfake.User("PLAIN", "mirror", "secret", allow(topic, "*", kmsg.ACLOperationRead), allow(topic, "*", kmsg.ACLOperationDescribeConfigs),
			allow(kmsg.ACLResourceTypeGroup, "*", kmsg.ACLOperationDescribe), allow(cluster, "kafka-cluster", kmsg.ACLOperationDescribe)),
		kfake.User("PLAIN", "shop", "secret", allow(topic, "orders", kmsg.ACLOperationWrite), allow(topic, "left", kmsg.ACLOperationWrite))}, kfake.SeedTopics(2, "orders", "left"))
	fake.ControlKey(kmsg.DescribeUserSCRAMCredentials.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		if req.(*kmsg.DescribeUserSCRAMCredentialsRequest).Users == nil {
			t.Error("Kafka may never answer a null list of users")
		}
		return &kmsg.DescribeUserSCRAMCredentialsResponse{Results: []kmsg.DescribeUserSCRAMCredentialsResponseResult{{User: "billing"}, {User: "mirror"}}}, nil, true
	})
	write(t, cl, "orders", 1, 50_000)
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 1, 1, -1)
	must(admin.CommitOffsets(t.Context(), "g", offsets))
	must(admin.CreateACLs(t.Context(), kadm.NewACLs().Topics("*", "left").ResourcePatternType(kadm.ACLPatternLiteral).Deny("User:*").DenyHosts("*").Operations(kadm.OpWrite)))
	for node := range 3 {
		r.login(node+1, fake.ListenAddrs()[0], "mirror")
	}
	got := r.check(metadata.Mirror{Topics: []string{"!left"}, ACLs: true})
	wantSentences(t, got.Obstacles)
	wantSentences(t, got.Warnings, "this cluster enforces none", "keep them out here: deny User:* write on topic orders")
	if counts := fmt.Sprint(got.Topics, got.Partitions, got.Groups, got.ACLs, got.Bytes/1000, got.DiskPercent, got.Users); counts != "1 2 1 5 50 51 [billing shop]" {
		t.Errorf("counts: %s", counts)
	}
	if m := got.Mirror; m.SourceClusterID != "kfake" || !m.Login || !slices.Equal(m.Bootstrap, fake.ListenAddrs()[:1]) || len(m.WriteDenies) != 1 {
		t.Errorf("%+v", m)
	}
	if late := r.check(metadata.Mirror{StartMs: time.Now().Add(time.Hour).UnixMilli()}); late.Bytes != 0 {
		t.Errorf("%d bytes are copied from the end", late.Bytes)
	}
}

func TestAllObstaclesAtOnce(t *testing.T) {
	const topic = kmsg.ACLResourceTypeTopic
	r := newCheckRig(t)
	rights := []kfake.ACL{allow(topic, "blind", kmsg.ACLOperationDescribe)}
	for _, name := range []string{"taken", "a.b", "large", "keys"} {
		rights = append(rights, allow(topic, name, kmsg.ACLOperationAll))
	}
	fake, cl, admin := startSource(t, []kfake.Opt{kfake.User("PLAIN", "mirror", "secret", rights...)}, kfake.SeedTopics(2, "taken", "a.b", "large", "blind", "hidden"))
	must(admin.CreateTopic(t.Context(), 1, 1, map[string]*string{"cleanup.policy": kmsg.StringPtr("compact"), "delete.retention.ms": kmsg.StringPtr("100")}, "keys"))
	write(t, cl, "large", 0, 10)
	write(t, cl, "large", 1, 200_000)
	must(r.ctrl.CreateTopics(t.Context(), []controller.NewTopic{{Name: "taken", Partitions: 1, ReplicationFactor: 1}, {Name: "a_b", Partitions: 1, ReplicationFactor: 1}}, false))
	r.login(1, fake.ListenAddrs()[0], "mirror")
	r.login(3, fake.ListenAddrs()[1], "mirror")
	got := r.check(metadata.Mirror{ACLs: true})
	wantSentences(t, got.Obstacles, "in use here: a.b, taken;", "DescribeConfigs on topic blind", "Read on topic blind", "cannot be stored here: large;",
		"--no-acls does without them): the source denies access: allow the mirror's login Describe on the cluster",
		"node 2: "+r.dirs[1]+"/m.properties does not exist", "node 3: "+r.dirs[2]+"/m.properties is for")
	wantSentences(t, got.Warnings, "3600000 or more for keys", "allow it Describe on topic *", "groups that it may not describe", "size of the source is unknown",
		"users are unknown")

	r.login(2, fake.ListenAddrs()[0], "admin")
	r.checkers[2] = nil
	got = r.check(metadata.Mirror{Topics: []string{"hidden", "keys"}})
	wantSentences(t, got.Obstacles, "Describe on topic hidden", "node 3, which does not answer")
	wantSentences(t, got.Warnings, "node 2 connects with SASL_PLAINTEXT as admin", "match nothing", "keys", "groups that", "size", "users")
}

func TestObstaclesOfTheClusters(t *testing.T) {
	r := newCheckRig(t)
	same, _, _ := startSource(t, nil, kfake.ClusterID("here"))
	wantSentences(t, r.check(metadata.Mirror{Bootstrap: same.ListenAddrs()}).Obstacles, "cannot mirror itself")
	wantSentences(t, r.check(metadata.Mirror{}).Obstacles, "give --from")
	wantSentences(t, r.check(metadata.Mirror{Bootstrap: same.ListenAddrs(), Topics: []string{"["}}).Obstacles, "not a valid pattern")

	fake, cl, _ := startSource(t, nil, kfake.NumBrokers(1), kfake.SeedTopics(1, "old"))
	wantSentences(t, r.check(metadata.Mirror{Bootstrap: append(fake.ListenAddrs(), same.ListenAddrs()[0])}).Obstacles, "node 1, 2, 3: "+same.ListenAddrs()[0]+" belongs to cluster here")

	write(t, cl, "old", 0, 1000)
	fake.ControlKey(kmsg.Fetch.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		resp, message := req.ResponseKind().(*kmsg.FetchResponse), kmsg.MessageV1{Magic: 1, MessageSize: 22}
		resp.Topics = []kmsg.FetchResponseTopic{{TopicID: req.(*kmsg.FetchRequest).Topics[0].TopicID,
			Partitions: []kmsg.FetchResponseTopicPartition{{HighWatermark: 1, RecordBatches: message.AppendTo(nil)}}}}
		return resp, nil, true
	})
	fake.ControlKey(kmsg.ListGroups.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		resp := req.ResponseKind().(*kmsg.ListGroupsResponse)
		resp.Groups = []kmsg.ListGroupsResponseGroup{{Group: "queue%s\x1b", GroupType: "Share"}}
		return resp, nil, true
	})
	if err := r.ctrl.FenceBroker(t.Context(), 3, r.ctrl.Image().Broker(3).Epoch); err != nil {
		t.Fatal(err)
	}
	r.disk = controller.Usage{Capacity: 2000, Used: 1000}
	got := r.check(metadata.Mirror{Bootstrap: fake.ListenAddrs()})
	wantSentences(t, got.Obstacles, "Kafka 0.10 or earlier, which cannot be copied: old", "node 3, which is down", "fill the disk of node 1", "fill the disk of node 2")
	wantSentences(t, got.Warnings, "share groups are not copied: queue%s·")
}

func TestManyTopicsTakeFewRequests(t *testing.T) {
	var names []string
	for i := range 10_000 {
		names = append(names, fmt.Sprint("t", i))
	}
	if testing.Short() {
		names = names[:1200]
	}
	fake, _, _ := startSource(t, nil, kfake.SeedTopics(1, names...))
	var requests atomic.Int32
	fake.Control(func(kmsg.Request) (kmsg.Response, error, bool) {
		requests.Add(1)
		return nil, nil, false
	})
	r := newCheckRig(t)
	r.checkers[0].checkTimeout = 5 * time.Minute // for a busy machine
	got := r.check(metadata.Mirror{Bootstrap: fake.ListenAddrs()})
	wantSentences(t, slices.Concat(got.Obstacles, got.Warnings))
	if got.Topics != int64(len(names)) || requests.Load() > 150 {
		t.Errorf("%d topics with %d requests", got.Topics, requests.Load())
	}
}

func TestASilentSourceEndsTheCheck(t *testing.T) {
	r := newCheckRig(t)
	fake, _, _ := startSource(t, nil, kfake.SeedTopics(1, "a"))
	r.checkers[0].checkTimeout = 500 * time.Millisecond
	fake.ControlKey(kmsg.DescribeConfigs.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		fake.KeepControl()
		return nil, nil, true
	})
	if got := r.check(metadata.Mirror{Bootstrap: fake.ListenAddrs()}); len(got.Obstacles) == 0 || got.Topics != none {
		t.Errorf("%+v", got)
	}
}

func TestACLsThatReachTopicsHere(t *testing.T) {
	r := newCheckRig(t)
	for _, name := range []string{"orders", "payroll", "scratch"} {
		must(r.ctrl.CreateTopics(t.Context(), []controller.NewTopic{{Name: name, Partitions: 1, ReplicationFactor: 1}}, false))
	}
	prefix := allow(kmsg.ACLResourceTypeTopic, "pay", kmsg.ACLOperationRead)
	prefix.Pattern = kmsg.ACLResourcePatternTypePrefixed
	fake, _, _ := startSource(t, []kfake.Opt{kfake.User("PLAIN", "shop", "secret", prefix, allow(kmsg.ACLResourceTypeTopic, "orders", kmsg.ACLOperationRead))},
		kfake.SeedTopics(1, "payments"))
	for node := range 3 {
		r.login(node+1, fake.ListenAddrs()[0], "admin")
	}
	wantSentences(t, r.check(metadata.Mirror{ACLs: true}).Warnings, "topics that are here already: payroll;", "another topic with this name", "enforces none")

	yes := func() bool { return true }
	r.checkers[0].o.EnforcesACLs, r.checkers[0].o.OpenWithoutACL = yes, yes
	wantSentences(t, r.check(metadata.Mirror{}).Warnings, "every client can read copied topics that have no ACL")
}

func TestPatternsThatMatchNothing(t *testing.T) {
	fake, _, admin := startSource(t, nil, kfake.SeedTopics(1, "orders", "secret"))
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, 0, -1)
	must(admin.CommitOffsets(t.Context(), "billing", offsets))
	got := newCheckRig(t).check(metadata.Mirror{Bootstrap: fake.ListenAddrs(), Topics: []string{"ord*", "ord.*", "!secret", "!secrte"}, Groups: []string{"billing", "biling"}})
	wantSentences(t, got.Obstacles)
	wantSentences(t, got.Warnings, "expressions): !secrte, ord.*", "expressions): biling")
}
