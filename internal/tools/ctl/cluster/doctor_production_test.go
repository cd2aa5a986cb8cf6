package cluster

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

func TestChecklistHasTheChecks(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/production.md")
	if err != nil {
		t.Fatal(err)
	}
	var codes []string
	for _, c := range productionChecks {
		codes = append(codes, productionPrefix+c.code)
	}
	if listed := regexp.MustCompile(`production-[a-z-]+`).FindAllString(string(page), -1); !slices.Equal(listed, codes) {
		t.Errorf("docs/production.md has %v, want %v", listed, codes)
	}
}

// readyCluster returns the facts of a cluster that passes every check.
func readyCluster() *examination {
	store := &health.Store{StoreStatus: chronikapi.StoreStatus{State: chronikapi.StoreReady, Backups: chronikapi.StoreBackups{IntervalMs: 1, NewestComplete: 1}}}
	store.Nodes = []chronikapi.StoreNode{{ID: 1, RetentionMs: 3_600_000}}
	x := &examination{
		status: &health.Status{Nodes: []health.Node{{ID: 1, State: health.Up}}, Quorum: &health.Quorum{Voters: []int32{1, 2, 3}}, Store: store.Summary(),
			Partitions: []health.Partition{{Topic: "t", Replicas: []int32{1, 2, 3}, MinISR: 2}}},
		production: &productionFacts{nodes: map[int32]*metaclient.ResourceConfig{1: {}}, unclean: map[string]string{"t": "false"}, store: store,
			acls: []metadata.ACL{}}}
	setOnNode("listeners=OUT://h:1", "listener.security.protocol.map=OUT:SASL_SSL", "authorizer.class.name=x", "topic.delete.delay.ms=3600000")(x)
	return x
}

func setOnNode(pairs ...string) func(*examination) {
	return func(x *examination) {
		for _, pair := range pairs {
			name, value, _ := strings.Cut(pair, "=")
			x.production.nodes[1].Values = slices.Insert(x.production.nodes[1].Values, 0, metaclient.ConfigValue{Name: name, Value: &value})
		}
	}
}

func allow(principal string, op metadata.ACLOperation, resource metadata.ACLResource, name string) func(*examination) {
	return func(x *examination) {
		x.production.acls = append(x.production.acls, metadata.ACL{
			ACLPattern: metadata.ACLPattern{Resource: resource, Type: metadata.PatternLiteral, Name: name},
			ACLEntry:   metadata.ACLEntry{Principal: principal, Host: "*", Operation: op, Permission: metadata.PermissionAllow},
		})
	}
}

func TestProductionChecks(t *testing.T) {
	for i, c := range []struct {
		want   string // the first letter of each result: ok, problem or skipped
		change func(*examination)
	}{
		{"oooooooo", func(*examination) {}},
		{"ssssssss", func(x *examination) { x.status = nil }},
		{"osssssos", func(x *examination) { x.status.Nodes[0].State = health.Fenced }},
		{"ssssssss", func(x *examination) { x.production, x.status.Quorum = &productionFacts{}, nil }},
		{"osssoooo", func(x *examination) { x.status.Gap = &health.Gap{} }},
		{"oppsoooo", func(x *examination) {
			x.status.Hidden = []health.Partition{{Topic: "?1", Hidden: true, Replicas: []int32{1}, MinISR: 1}}
		}},
		{"pooooooo", func(x *examination) { x.status.Quorum.Voters = []int32{1, 2} }},
		{"oopooooo", func(x *examination) { x.status.Partitions[0].MinISR = 3 }},
		{"ooopoooo", func(x *examination) { x.production.unclean["t"] = "true" }},
		{"ooppoooo", setOnNode("min.insync.replicas=1", "unclean.leader.election.enable=true")},
		{"oooopooo", setOnNode("listeners=SSL://h:1,SASL_PLAINTEXT://h:2")},
		{"ooooopoo", setOnNode("authorizer.class.name=")},
		{"ooooopoo", setOnNode("authorizer.audit=true")},
		{"ooooopoo", setOnNode("allow.everyone.if.no.acl.found=true")},
		{"ooooopoo", setOnNode("super.users=User:a;User:ANONYMOUS")},
		{"oooooopo", func(x *examination) { x.production.store.Backups.NewestComplete = 0 }},
		{"oooooopo", func(x *examination) { x.production.store.Backups.IntervalMs = 0 }},
		{"oooooopo", func(x *examination) { x.production.store.Topics = []chronikapi.StoreTopic{{Topic: "t", Frozen: true}} }},
		{"oooooopo", func(x *examination) {
			x.status.Findings = []health.Finding{{Code: "backup-stale", Severity: health.Degraded}}
		}},
		{"ooooooso", func(x *examination) { x.production.store.HiddenTopics = 1 }},
		{"ooooooop", setOnNode("topic.delete.delay.ms=0")},
		{"ooooooop", setOnNode("topic.delete.delay.ms=3599999")},
		{"ooooooop", func(x *examination) { x.status.Nodes[0].FinalizedVersion = 1 }},
		{"oooooooo", func(x *examination) { x.production.store.Backups.IntervalMs = 86_400_000 }},
		{"oooooopo", func(x *examination) { x.production.store.Backups.IntervalMs = 86_400_001 }},
		{"oooooopo", func(x *examination) { x.production.store.Nodes[0].RetentionMs = 60_000 }},
		{"ooooooso", func(x *examination) { x.production.store.Nodes[0].RetentionMs = 0 }},
		{"opoooooo", setOnNode("default.replication.factor=2")},
		{"oopooooo", setOnNode("min.insync.replicas=3")},
		{"oooooooo", setOnNode("min.insync.replicas=3", "default.replication.factor=5")},
		{"ooooosoo", func(x *examination) { x.production.acls = nil }},
		{"ooooopoo", allow("User:*", metadata.OpAll, metadata.ACLTopic, "*")},
		{"ooooopoo", allow("User:*", metadata.OpAlter, metadata.ACLCluster, metadata.ClusterResource)},
		{"ooooopoo", allow("User:ANONYMOUS", metadata.OpRead, metadata.ACLTopic, "*")},
		{"oooooooo", allow("User:*", metadata.OpDescribe, metadata.ACLTopic, "*")},
		{"oooooooo", allow("User:*", metadata.OpRead, metadata.ACLTopic, "news")},
		{"oooooooo", allow("User:anna", metadata.OpAll, metadata.ACLTopic, "*")},
	} {
		x, got := readyCluster(), ""
		c.change(x)
		for _, d := range x.checkProduction() {
			got += d.Result[:1]
		}
		if got != c.want {
			t.Errorf("case %d: %s, want %s", i, got, c.want)
		}
	}
}
