package node

import (
	"log/slog"
	"math"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/server/resources"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// settingsRig is a node with a client, whose topics have one partition.
type settingsRig struct {
	t      *testing.T
	n      *Node
	client *kgo.Client
	admin  *kadm.Client
	log    *said
}

func startWithSettings(t *testing.T, settings map[string]string) *settingsRig {
	r := &settingsRig{t: t, log: &said{}}
	c := testConfig(t)
	c.Kafka = settings
	r.n = startNode(t, Options{Config: c, Logger: slog.New(slog.NewTextHandler(r.log, nil))})
	t.Cleanup(func() { stopNode(t, r.n) })
	var err error
	if r.client, err = kgo.NewClient(kgo.SeedBrokers(r.n.ports.kafka.Addr().String())); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.client.Close)
	r.admin = kadm.NewClient(r.client)
	return r
}

// fill creates a topic with the policy, writes three old records with the same key, and returns its log.
func (r *settingsRig) fill(topic, policy string) *partition.Log {
	r.t.Helper()
	created, err := r.admin.CreateTopic(r.t.Context(), 1, 1, map[string]*string{config.CleanupPolicy: &policy, config.RetentionMs: new("1000"),
		"max.compaction.lag.ms": new("1")}, topic)
	if err != nil {
		r.t.Fatal(err)
	}
	for range 3 {
		record := &kgo.Record{Topic: topic, Key: []byte("k"), Value: []byte("v"), Timestamp: time.Now().Add(-time.Hour)}
		if err := r.client.ProduceSync(r.t.Context(), record).FirstErr(); err != nil {
			r.t.Fatal(err)
		}
	}
	return r.n.store.Get(partition.ID{Topic: [16]byte(created.ID)})
}

func (r *settingsRig) setForCluster(name, value string) {
	r.t.Helper()
	resp, err := r.admin.AlterBrokerConfigs(r.t.Context(), []kadm.AlterConfig{{Name: name, Value: &value}})
	if err != nil || resp[0].Err != nil {
		r.t.Fatalf("set %s: %v %+v", name, err, resp)
	}
}

func TestAnEmptyPolicyKeepsRecordsUntilTheyAreDeleted(t *testing.T) {
	r := startWithSettings(t, map[string]string{config.RetentionCheckMs: "20"})
	kept := r.fill("kept", "")
	for _, topic := range []string{"first", "second"} { // so that retention has looked at all logs in between
		expiring := r.fill(topic, "delete")
		eventually(t, "retention deletes", time.Minute, func() bool { return expiring.Start() == 3 })
	}
	if c := kept.Config(); kept.Start() != 0 || c.Delete || c.Compact {
		t.Fatalf("the log starts at %d, with %+v", kept.Start(), c)
	}
	var before kadm.Offsets
	before.AddOffset("kept", 0, 2, -1)
	resp, err := r.admin.DeleteRecords(t.Context(), before)
	if err != nil || resp.Error() != nil || kept.Start() != 2 {
		t.Errorf("DeleteRecords: %v %v, the log starts at %d", err, resp.Error(), kept.Start())
	}
}

func TestCleanerSettingsChangeAtRunTime(t *testing.T) {
	r := startWithSettings(t, map[string]string{config.CleanerBackoffMs: strconv.Itoa(math.MaxInt64)})
	log := r.fill("t", "compact")
	r.setForCluster(config.CleanerBackoffMs, "10")
	eventually(t, "the log is compacted", time.Minute, func() bool { return log.CleanPoints().Clean > 0 })

	small := resources.Memory{Share: 0.125}
	got := cleanerSettingsOf(config.Layers{Broker: map[string]string{config.CleanerBytesPerSecond: "2048.5"},
		Default: map[string]string{config.CleanerBytesPerSecond: "4096", config.CleanerDedupeBytes: "2000000"}}, small)
	if want := (cleanerSettings{15 * time.Second, 2000000, 2048}); got != want || cleanerSettingsOf(config.Layers{}, small) != (cleanerSettings{15 * time.Second, 16 << 20, 0}) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestSettingsWithoutEffectAreLoggedAndDescribed(t *testing.T) {
	r := startWithSettings(t, map[string]string{"num.io.threads": "16", config.CompressionType: "zstd", config.MinInsyncReplicas: "1"})
	r.setForCluster("log.cleaner.threads", "2")
	if got := r.log.lines("level=WARN", "has no effect"); len(got) != 2 || len(r.log.lines("num.io.threads")) != 1 || len(r.log.lines("log.cleaner.threads")) != 1 {
		t.Errorf("warnings: %q", got)
	}
	described, err := r.admin.DescribeBrokerConfigs(t.Context(), 1)
	if err != nil {
		t.Fatal(err)
	}
	values := map[string]string{}
	for _, c := range described[0].Configs {
		values[c.Key] = c.MaybeValue()
	}
	if _, listed := values["num.network.threads"]; listed || values["num.io.threads"] != "16" || values["log.cleaner.threads"] != "2" {
		t.Errorf("described: %v", values)
	}

	r.setForCluster(config.MinInsyncReplicas, "2")
	r.n.warnOfSettings()
	if len(r.log.lines("min.insync.replicas has no effect", "the cluster's is 2", "min.insync.replicas=1")) != 1 {
		t.Errorf("no warning that the cluster overrides the file: %q", r.log.lines("WARN"))
	}
}
