package ctl

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
	"github.com/chronik-io/chronik/internal/uuid"
)

// samplePlan has steps of every kind and class.
func samplePlan() *chronikapi.RollbackResponse {
	text := func(s string) chronikapi.OptionalText { return chronikapi.OptionalText{Exists: true, Text: s} }
	r := &chronikapi.RollbackResponse{From: 101, To: 163, At: 239, Digest: "0123456789abcdef", First: -1, Last: -1}
	r.Steps = []chronikapi.RollbackStep{
		{Kind: "delete-topic", Class: "lossy", Entity: "topic/new", Field: "name", Now: text("new"), Reason: "the topic did not exist; it goes to the trash with its records"},
		{Kind: "restore-topic", Class: "safe", Entity: "topic/old", Field: "name", Before: text("old")},
		{Kind: "none", Class: "impossible", Entity: "topic/clicks", Field: "partitions", Now: text("6"), Before: text("3"), Reason: "partitions are never removed"},
		{Kind: "setting", Class: "safe", Entity: "config/broker/<default>", Field: "log.cleaner.threads", Now: text("2"), Before: text("1")},
		{Kind: "replicas", Class: "safe", Entity: "partition/clicks/0", Field: "replicas", Now: text("1,2"), Before: text("2,3")},
		{Kind: "none", Class: "never", Entity: "node/4", Field: "member", Now: text("disk x"), Reason: "nodes have their own commands: chronikctl cluster --help"},
	}
	for _, topic := range []string{"clicks", "logs", "orders", "payments", "traces"} {
		r.Steps = append(r.Steps, chronikapi.RollbackStep{Kind: "setting", Class: "safe", Entity: "config/topic/" + topic, Field: "retention.ms", Now: text("3600000"), Before: text("604800000")})
	}
	r.Kept = []chronikapi.RollbackStep{{Kind: "setting", Class: "safe", Entity: "config/topic/clicks", Field: "max.message.bytes", Now: text("4194304"), Before: text("1048588"),
		By: "User:anna", Address: "10.0.8.2"}}
	return r
}

func TestRollbackMatchesGoldens(t *testing.T) {
	for _, f := range []cli.Format{cli.Table, cli.Wide, cli.JSON} {
		var out, errOut bytes.Buffer
		if err := newRollbackView(newRollbackDoc(samplePlan())).print(newApp(&out, &errOut), &cli.Output{Format: f}, "dry run: nothing was changed"); err != nil {
			t.Fatal(err)
		}
		golden(t, "rollback-"+string(f), out.String())
	}
}

// Steps that a rollback takes only if it names them are named by the command that redoes them.
func TestRollbackRedoes(t *testing.T) {
	doc := newRollbackDoc(samplePlan())
	if got := newRollbackView(doc).redoes(); got != " --only placement,settings,topics" {
		t.Errorf("with replicas:%s", got)
	}
	doc.Steps = slices.DeleteFunc(doc.Steps, func(s rollbackItem) bool { return s.Kind == "replicas" })
	if got := newRollbackView(doc).redoes(); got != "" {
		t.Errorf("without them:%s", got)
	}
}

// A plan can be stored and read again, but only for the same cluster.
func TestRollbackPlanFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "plan.json")
	want := &plannedRollback{Kind: rollbackPlanKind, Version: 1, Cluster: "c1", Request: rollbackRequest{From: 101, To: -1, By: "anna", Only: "settings"}, Plan: newRollbackDoc(samplePlan())}
	if err := writePlan(file, want); err != nil {
		t.Fatal(err)
	}
	got, err := readPlan(file, "c1")
	if err != nil || got.Request != want.Request || got.Plan.Digest != want.Plan.Digest || got.Plan.At != want.Plan.At || len(got.Plan.Steps) != len(want.Plan.Steps) {
		t.Errorf("%+v, %v", got, err)
	}
	if _, err := readPlan(file, "c2"); err == nil || !strings.Contains(err.Error(), "is for cluster c1, but this one is c2") {
		t.Errorf("another cluster: %v", err)
	}
	if err := os.WriteFile(file, []byte(`{"kind":"TopicList","version":1}`), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := readPlan(file, "c1"); err == nil || !strings.Contains(err.Error(), "does not contain a plan") {
		t.Errorf("another document: %v", err)
	}
}

// writeAuthoredLog writes a log in which a script changes topics and a person one of them, in the format in which nodes serve it.
func writeAuthoredLog(t *testing.T, addrs []string) {
	t.Helper()
	c, err := metaclient.OpenTarget("chronikctl", metaclient.Target{Bootstrap: addrs})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	disk := uuid.UUID{1: 7}
	one := []metadata.PartitionState{{Replicas: []int32{1}, ISR: []int32{1}, Leader: 1}}
	deploy := &metadata.Author{Principal: "User:deploy", Address: "10.0.9.7"}
	anna := &metadata.Author{Principal: metadata.Anonymous, ClientID: "anna", Address: "10.0.8.2", Reason: "larger events"}
	retention := func(topic string) metadata.Event {
		return &metadata.ConfigChanged{Resource: metadata.ResourceTopic, Name: topic, Set: map[string]string{"retention.ms": "3600000"}}
	}
	for i, e := range []struct {
		ev metadata.Event
		by *metadata.Author
	}{
		{&metadata.VotersChanged{Voters: []metadata.Voter{{NodeID: 1, DiskID: disk}}}, nil},
		{&metadata.ClusterFounded{ClusterID: "c1", MetadataVersion: 2, Founders: []metadata.Voter{{NodeID: 1, DiskID: disk}}, TimestampMs: 1_700_000_000_000}, nil},
		{&metadata.BrokerRegistered{BrokerID: 1, BrokerEpoch: 2, Incarnation: uuid.UUID{3: 1}, DiskID: disk, Endpoints: []metadata.Endpoint{{Listener: "kafka", Host: "h", Port: 9092}}}, nil},
		{&metadata.TopicCreated{Name: "orders", TopicID: uuid.UUID{1}, Partitions: one, Configs: map[string]string{"retention.ms": "604800000"}}, deploy},
		{&metadata.TopicCreated{Name: "clicks", TopicID: uuid.UUID{2}, Partitions: one, Configs: map[string]string{"retention.ms": "604800000"}}, deploy},
		{retention("clicks"), deploy},
		{&metadata.ConfigChanged{Resource: metadata.ResourceTopic, Name: "clicks", Set: map[string]string{"max.message.bytes": "4194304"}}, anna},
		{retention("orders"), deploy},
		{&metadata.SetLeader{Name: "orders", TopicID: uuid.UUID{1}, Leader: -1, ISR: []int32{1}, LeaderEpoch: 1, PartitionEpoch: 1}, nil},
	} {
		at := time.UnixMilli(1_700_000_000_000 + int64(i)*1000)
		r := &kgo.Record{Topic: metaclient.MetadataTopic, Key: []byte(e.ev.Key()), Value: metadata.AppendEventAt(nil, e.ev, at.UnixMilli(), e.by), Timestamp: at,
			Headers: []kgo.RecordHeader{{Key: "type", Value: []byte("event")}}}
		if err := c.Kafka().ProduceSync(t.Context(), r).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestMetadataOfThePast(t *testing.T) {
	_, sh := newShell(t, kfake.SeedTopics(1, metaclient.MetadataTopic))
	writeAuthoredLog(t, sh.addrs)
	for name, args := range map[string]string{
		"summary": "tail --from @2023-11-14T22:13:22Z --summary", "summary-json": "tail --from 5 --summary -o json",
		"authors": "tail --from 5",
		"history": "history topic/clicks", "history-json": "history config/topic/clicks --from 6 -o json",
		"show": "show topic/orders --at @2023-11-14T22:13:24Z", "show-json": "show topic/orders --at 4 -o json",
		"diff": "diff 4 6", "diff-json": "diff @2023-11-14T22:13:24Z --entity topic/orders -o json",
	} {
		want := cli.ExitOK
		if strings.HasPrefix(name, "diff") {
			want = cli.ExitNo
		}
		r := sh.run(t, append([]string{"metadata"}, strings.Fields(args)...)...)
		if r.code != want {
			t.Errorf("%s: %+v", args, r)
		}
		golden(t, "metadata-"+name, r.out)
	}
	if r := sh.run(t, "metadata", "history", "voters"); !strings.Contains(r.out, "  unknown  ") {
		t.Errorf("the author of a change below metadata.version 2: %+v", r)
	}
	id := uuid.UUID{2}.String()[:shownID] // of clicks
	if byName, byID := sh.run(t, "metadata", "history", "topic/clicks"), sh.run(t, "metadata", "history", "topic/"+id); byID.code != 0 || byID.out != byName.out {
		t.Errorf("by the beginning of its id: %+v", byID)
	}
	if r := sh.run(t, "metadata", "history", "config/broker/1"); r.code != 0 || r.out != "no changes\n" {
		t.Errorf("a node without settings: %+v", r)
	}
	if r := sh.run(t, "metadata", "show", "topic/orders", "-o", "jsonl"); strings.Count(r.out, "\n") != 3 || !strings.HasPrefix(r.out, `{"key":"config/topic/orders","value":{`) {
		t.Errorf("one line for each entity: %+v", r)
	}
	for args, want := range map[string]string{
		"history topic/ordesr":               "there is no entity topic/ordesr, and there was none since offset 0\nnext: chronikctl metadata history topic/orders",
		"history orders":                     "next: chronikctl metadata history topic/orders",
		"history topic/nosuch":               "next: chronikctl metadata dump -o name",
		"show topic/order":                   "there is no entity topic/order at offset 8\nnext: chronikctl metadata show topic/orders",
		"show topic/orders --at @-9000d":     "the history of the metadata begins at offset 0, after 2001-05-",
		"show topic/orders --at 99":          "the metadata log ends at offset 8",
		"show topic/orders --at soon":        `"soon" is neither an offset nor a time: use 1200, @-10m`,
		"show topic/orders --at @2023-11-15": "@2023-11-15 is offset 8 (2023-11-15 00:00:00)",
		"diff 3 3":                           "",
		"tail --summary -f":                  "these flags cannot be combined",
	} {
		r := sh.run(t, append([]string{"metadata"}, strings.Fields(args)...)...)
		if !strings.Contains(r.err, want) || (r.code == 0) != (want == "" || strings.Contains(want, "is offset")) {
			t.Errorf("%s: %+v, want %q", args, r, want)
		}
	}
}

func TestSelectsEntity(t *testing.T) {
	for _, tt := range []struct {
		pattern, key string
		want         bool
	}{
		{"topic/orders", "topic/orders", true}, {"topic/orders", "config/topic/orders", true}, {"topic/orders", "partition/orders/3", true},
		{"topic/orders", "partition/orders-2/3", false}, {"topic/o*", "config/topic/orders", true}, {"topic/orders", "config/broker/1", false},
		{"config/*", "config/topic/orders", true}, {"config/broker/*", "config/topic/orders", false}, {"broker/1", "broker/12", false},
		{"partition/orders", "partition/orders/3", true}, {"partition/*/0", "partition/orders/3", false}, {"topic/orders/x", "topic/orders", false},
	} {
		if got := selectsEntity(tt.pattern, tt.key); got != tt.want {
			t.Errorf("%s selects %s: %t", tt.pattern, tt.key, got)
		}
	}
}

func TestRollbackRefusesWrongFlags(t *testing.T) {
	_, sh := newShell(t)
	for args, want := range map[string]string{
		"":                                "one of these flags is required",
		"--undo 5 --to-offset 4":          "these flags cannot be combined",
		"--undo 9..5":                     "must be FROM..TO or one offset",
		"--undo 5 --only setings":         `--only "setings" selects nothing`,
		"--apply none.json":               "read the plan: open none.json",
		"--undo 5 --dry-run":              "the cluster does not support this request",
		"--to-time yesterday --dry-run":   `"yesterday" is not a time`,
		"--apply none.json --by somebody": "these flags cannot be combined",
	} {
		for _, spelling := range []string{"rollback", "cluster rollback"} {
			if r := sh.run(t, strings.Fields(spelling+" "+args)...); r.code == cli.ExitOK || !strings.Contains(r.err, want) || r.out != "" {
				t.Errorf("%s %s: %+v, want %q", spelling, args, r, want)
			}
		}
	}
}

func TestDumpAtMinusOneIsTheNewest(t *testing.T) {
	_, sh := newShell(t, kfake.SeedTopics(1, metaclient.MetadataTopic))
	writeLog(t, sh.addrs)
	newest := sh.run(t, "metadata", "dump", "-o", "json")
	if r := sh.run(t, "metadata", "dump", "--at", "-1", "-o", "json"); r.code != 0 || r != newest || !strings.Contains(r.out, "topic/orders") {
		t.Errorf("got %+v, want %+v", r, newest)
	}
	if r := sh.run(t, "metadata", "dump", "--at", "-2"); r.code != cli.ExitUsage {
		t.Errorf("--at -2: %+v", r)
	}
}
