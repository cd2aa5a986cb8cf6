package mirror

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/reconcile"
	"github.com/chronik-io/chronik/internal/remote/mirror/source"
	"github.com/chronik-io/chronik/internal/uuid"
)

// reconcilerRig is a source, and a controller with a mirror of it.
type reconcilerRig struct {
	*reconciler
	t     *testing.T
	fake  *kfake.Cluster
	admin *kadm.Client
	ctrl  *controller.Controller
	// acls and aclError are the source's answer to DescribeACLs.
	acls     []kmsg.DescribeACLsResponseResource
	aclError int16
}

func newReconcilerRig(t *testing.T, m metadata.Mirror, topics ...string) *reconcilerRig {
	r := &reconcilerRig{t: t, fake: must(kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, topics...)))}
	t.Cleanup(r.fake.Close)
	r.admin = kadm.NewClient(must(kgo.NewClient(kgo.SeedBrokers(r.fake.ListenAddrs()...))))
	t.Cleanup(r.admin.Close)
	r.ctrl = newController(t, &memoryLog{metadata.Empty()}, 1, metadata.MirrorVersion)
	m.Name, m.Bootstrap, m.SourceClusterID = "m", r.fake.ListenAddrs(), "kfake"
	pool := source.NewPool(source.Options{})
	t.Cleanup(pool.Close)
	r.reconciler = New(Options{Sources: pool, Controller: r.ctrl.Mirrors, OpenWithoutACL: func() bool { return false }}).newReconciler(must(r.ctrl.Mirrors.CreateMirror(t.Context(), m, false)).ID)
	return r
}

// run makes a pass, some time after the last one.
func (r *reconcilerRig) run(after time.Duration) (reconcile.Report, error) {
	r.began = r.began.Add(-after)
	if acls, code := slices.Clone(r.acls), r.aclError; r.ctrl.Image().Mirror("m").ACLs {
		r.fake.ControlKey(kmsg.DescribeACLs.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
			return &kmsg.DescribeACLsResponse{Version: req.GetVersion(), ErrorCode: code, Resources: acls}, nil, true
		})
	}
	return r.Run(r.t.Context())
}

func (r *reconcilerRig) topic(name string) *metadata.Topic { return r.ctrl.Image().Topic(name) }

// wantTopics compares each topic's partitions, retention and halt.
func (r *reconcilerRig) wantTopics(want string) {
	r.t.Helper()
	var got []string
	for t := range r.ctrl.Image().MirrorTopics(r.mirror) {
		text := fmt.Sprintf("%s:%d:%s", t.Name, len(t.Partitions), r.ctrl.Image().Config(metadata.ResourceTopic, t.Name)["retention.ms"])
		if h := t.Partitions[0].Halt(); h != nil {
			text += ":" + string(h.Code)
		}
		got = append(got, strings.Replace(text, ":604800000", "", 1))
	}
	if strings.Join(got, " ") != want {
		r.t.Errorf("topics %v, want %s", got, want)
	}
}

func (r *reconcilerRig) grow(topics ...string) {
	must(r.admin.CreatePartitions(r.t.Context(), 1, topics...))
	must(r.admin.AlterTopicConfigs(r.t.Context(), []kadm.AlterConfig{{Name: "retention.ms", Value: kmsg.StringPtr("5")}}, topics...))
}

func TestTopicsFollow(t *testing.T) {
	ctx, r := t.Context(), newReconcilerRig(t, metadata.Mirror{Topics: []string{"!no*"}}, "a", "deleted", "not", "paused", "promoted", "taken", "_schemas", "__consumer_offsets")
	must(r.ctrl.CreateTopics(ctx, []controller.NewTopic{{Name: "taken", Partitions: 1, ReplicationFactor: 1}}, false))
	if report := must(r.run(0)); fmt.Sprint(report.Topics, report.Settings, report.ACLs, report.Unlisted) != "[{taken  a topic with this name exists here}] [] [] 0" {
		t.Errorf("%v", report)
	}
	r.wantTopics("_schemas:1 a:1 deleted:1 paused:1 promoted:1")
	before := r.ctrl.Image().Offset()
	if must(r.run(0)); r.ctrl.Image().Offset() != before {
		t.Error("a pass without a difference writes events")
	}
	must(r.ctrl.DeleteTopics(ctx, []controller.TopicRef{{ID: r.topic("deleted").ID}}))
	must(r.ctrl.Mirrors.PauseMirrorTopics(ctx, []uuid.UUID{r.topic("paused").ID}))
	must(r.ctrl.Mirrors.CloseMirrorTopics(ctx, []uuid.UUID{r.topic("promoted").ID}, metadata.CutOverPromote))
	r.grow("a", "paused", "promoted")
	must(r.admin.CreateTopic(ctx, 3, 1, nil, "new"))
	if report := must(r.run(0)); len(report.Topics) != 1 || len(report.Settings) != 0 {
		t.Errorf("%v", report)
	}
	r.wantTopics("_schemas:1 a:2:5 new:3 paused:1 promoted:1")
}

func TestRecreatedAndMissingTopics(t *testing.T) {
	ctx, r := t.Context(), newReconcilerRig(t, metadata.Mirror{}, "again", "gone")
	must(r.run(0))
	must(r.admin.DeleteTopics(ctx, "again", "gone"))
	must(r.admin.CreateTopic(ctx, 1, 1, nil, "again"))
	r.grow("again")
	must(r.run(0))
	must(r.run(50 * time.Second))
	r.wantTopics("again:1:recreated gone:1")

	r.fake.ControlKey(kmsg.Metadata.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) { return req.ResponseKind(), nil, true })
	if _, err := r.run(0); err == nil {
		t.Error("a pass without an answer succeeds")
	}
	must(r.run(time.Hour)) // the minute starts again
	r.wantTopics("again:1:recreated gone:1")
	must(r.ctrl.Mirrors.RecopyMirrorTopics(ctx, r.mirror, []string{"again"}))
	must(r.run(time.Minute))
	r.wantTopics("again:2:5 gone:1:missing")
}

func TestAHiddenTopicIsNotMissing(t *testing.T) {
	r := newReconcilerRig(t, metadata.Mirror{}, "a")
	must(r.run(0))
	broker := must(r.admin.BrokerMetadata(t.Context())).Brokers[0]
	r.fake.ControlKey(kmsg.Metadata.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		r.fake.KeepControl()
		resp := req.ResponseKind().(*kmsg.MetadataResponse)
		resp.ClusterID, resp.Brokers = kmsg.StringPtr("kfake"), []kmsg.MetadataResponseBroker{{Host: broker.Host, Port: broker.Port}}
		for _, asked := range req.(*kmsg.MetadataRequest).Topics {
			resp.Topics = append(resp.Topics, kmsg.MetadataResponseTopic{Topic: asked.Topic, ErrorCode: kerr.TopicAuthorizationFailed.Code})
		}
		return resp, nil, true
	})
	must(r.run(0))
	if report := must(r.run(time.Hour)); !strings.Contains(fmt.Sprint(report.Settings), "Describe on topic a") {
		t.Errorf("%v", report)
	}
	r.wantTopics("a:1")
}

func acl(topic, user string, permission kmsg.ACLPermissionType) kmsg.DescribeACLsResponseResource {
	return kmsg.DescribeACLsResponseResource{ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: topic, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		ACLs: []kmsg.DescribeACLsResponseResourceACL{{Principal: "User:" + user, Host: "*", Operation: kmsg.ACLOperationWrite, PermissionType: permission}}}
}

func local(topic, user string, permission metadata.Permission) metadata.ACL {
	return metadata.ACL{ACLPattern: metadata.ACLPattern{Resource: metadata.ACLTopic, Type: metadata.PatternLiteral, Name: topic},
		ACLEntry: metadata.ACLEntry{Principal: "User:" + user, Host: "*", Operation: metadata.OpWrite, Permission: permission}}
}

// wantACLs makes a pass, and compares the ACLs here and the reported differences.
func (r *reconcilerRig) wantACLs(want string, differences ...string) {
	r.t.Helper()
	report, err := r.run(0)
	if failed := r.aclError != 0 && r.aclError != kerr.SecurityDisabled.Code; failed != (err != nil) {
		r.t.Errorf("with error code %d: %v", r.aclError, err)
	}
	for _, d := range report.Access {
		report.ACLs = append(report.ACLs, d.Text)
	}
	var got []string
	for set := range r.ctrl.Image().ACLs() {
		for _, e := range set.Entries {
			got = append(got, set.Name+":"+strings.TrimPrefix(e.Principal, "User:"))
		}
	}
	if strings.Join(got, " ") != want || !slices.EqualFunc(report.ACLs, differences, strings.Contains) {
		r.t.Errorf("ACLs %v, want %s; differences %q, want %q", got, want, report.ACLs, differences)
	}
}

func TestACLsFollow(t *testing.T) {
	const allow, deny = kmsg.ACLPermissionTypeAllow, kmsg.ACLPermissionTypeDeny
	ctx := t.Context()
	r := newReconcilerRig(t, metadata.Mirror{ACLs: true, Topics: []string{"!left"}, WriteDenies: []metadata.ACL{local("frozen", "*", metadata.PermissionDeny)}}, "a", "frozen")
	must(r.ctrl.CreateACLs(ctx, []metadata.ACL{local("a", "own", metadata.PermissionAllow)}))
	must(r.ctrl.CreateTopics(ctx, []controller.NewTopic{{Name: "taken", Partitions: 1, ReplicationFactor: 1}}, false))
	cluster, odd := acl("kafka-cluster", "x", allow), acl("a", "", allow)
	cluster.ResourceType = kmsg.ACLResourceTypeCluster
	r.acls = append(r.acls, acl("a", "anna", allow), acl("frozen", "*", deny), acl("a", "own", allow), acl("a", "*", deny), acl("left", "x", allow),
		acl("left", "y", deny), acl("taken", "x", allow), cluster, odd)
	const copied = "a:anna a:own frozen:* left:y"
	r.wantACLs(copied, "deny User:* write on topic a (it locks producers out", "another topic with this name", "not a principal")

	r.acls, r.aclError = r.acls[:1], kerr.ClusterAuthorizationFailed.Code
	r.wantACLs(copied)
	r.aclError = kerr.SecurityDisabled.Code
	r.wantACLs(copied, "no authorizer any more")
	r.aclError = 0
	const own = "only here: allow User:own write on topic a (it allows more"
	r.wantACLs("a:anna a:own", own)

	// At metadata.version 4, the first cut-over freezes the ACLs.
	must(r.ctrl.Mirrors.CloseMirrorTopics(ctx, []uuid.UUID{r.topic("frozen").ID}, metadata.CutOverPromote))
	r.acls[0] = acl("a", "bert", allow)
	r.wantACLs("a:anna a:own", "only on the source: allow User:bert", "only here: allow User:anna", own)
}

func TestTheBanOfAHostIsCopied(t *testing.T) {
	r := newReconcilerRig(t, metadata.Mirror{ACLs: true}, "a")
	r.acls = append(r.acls, acl("a", "*", kmsg.ACLPermissionTypeDeny))
	r.acls[0].ACLs[0].Host = "192.0.2.7"
	r.wantACLs("a:*")
}

func TestNoTopicIsCreatedBeforeItsACLs(t *testing.T) {
	r := newReconcilerRig(t, metadata.Mirror{ACLs: true}, "a")
	r.acls = append(r.acls, acl("*", "anna", kmsg.ACLPermissionTypeAllow))
	r.wantACLs("*:anna")
	must(r.admin.CreateTopic(t.Context(), 1, 1, nil, "secret"))
	r.grow("a")
	r.acls, r.aclError = append(r.acls, acl("secret", "anna", kmsg.ACLPermissionTypeDeny)), kerr.ClusterAuthorizationFailed.Code
	if report, err := r.run(0); err == nil || len(report.Topics) != 1 {
		t.Errorf("%v, error %v", report, err)
	}
	r.wantTopics("a:2:5")
	r.aclError = 0
	r.wantACLs("*:anna secret:anna")
	r.wantTopics("a:2:5 secret:1")
}
