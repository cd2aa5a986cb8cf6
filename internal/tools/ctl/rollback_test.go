package ctl

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/ctl/ctltest"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
	"github.com/chronik-io/chronik/internal/uuid"
)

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
		ctltest.Golden(t, "metadata-"+name, r.out)
	}
	if r := sh.run(t, "metadata", "history", "voters"); !strings.Contains(r.out, "  unknown  ") {
		t.Errorf("the author of a change below metadata.version 2: %+v", r)
	}
	id := uuid.UUID{2}.String()[:command.ShownID] // of clicks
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
