package controller

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// beforeEffectiveSettings returns a controller that has not finalized metadata.EffectiveSettingsVersion yet, and what it logs.
func beforeEffectiveSettings(t *testing.T, static map[string]string) (*Controller, *strings.Builder) {
	log := &memoryLog{im: metadata.Empty()}
	founded := &metadata.ClusterFounded{ClusterID: "c", Founders: []metadata.Voter{{NodeID: 1, DiskID: uuid.UUID{1}}}}
	if _, err := log.Propose(t.Context(), func(*metadata.Image) ([]metadata.Event, error) { return []metadata.Event{founded}, nil }); err != nil {
		t.Fatal(err)
	}
	c := clusterOn(t, log, 1, static)
	expect(t, "finalize", c.FinalizeVersion(t.Context(), metadata.EffectiveSettingsVersion-1, false), nil)
	logged := &strings.Builder{}
	c.logger = slog.New(slog.NewTextHandler(logged, &slog.HandlerOptions{Level: slog.LevelWarn}))
	return c, logged
}

func TestValuesThatEarlierReleasesMisreadWaitForFinalizing(t *testing.T) {
	c, _ := beforeEffectiveSettings(t, nil)
	mustCreate(t, c, topic("t", 1, 1))
	ofTopic, ofCluster := metadata.Resource{Type: metadata.ResourceTopic, Name: "t"}, metadata.Resource{Type: metadata.ResourceBroker}
	alter := func(r metadata.Resource, ch ConfigChange, want error) {
		t.Helper()
		results, err := c.IncrementalAlterConfigs(t.Context(), []ResourceChanges{{r, []ConfigChange{ch}}}, false)
		if err != nil {
			t.Fatal(err)
		}
		expect(t, ch.Name, results[0], want)
	}
	try := func(want error) {
		t.Helper()
		created, err := c.CreateTopics(t.Context(), []NewTopic{topic("kept", 1, 1, config.CleanupPolicy, " ")}, false)
		if err != nil {
			t.Fatal(err)
		}
		expect(t, "create", created[0].Err, want)
		replaced, err := c.AlterConfigs(t.Context(), []ResourceChanges{{ofTopic, []ConfigChange{{config.CleanupPolicy, OpSet, str("")}}}}, true)
		if err != nil {
			t.Fatal(err)
		}
		expect(t, "replace", replaced[0], want)
		alter(ofTopic, ConfigChange{config.CleanupPolicy, OpSubtract, str("delete")}, want)
		for name, value := range map[string]string{"log.cleanup.policy": "", config.CleanerBackoffMs: "5", config.CleanerDedupeBytes: "2000000",
			config.CleanerBytesPerSecond: "5000", "log.cleaner.threads": "2"} {
			alter(ofCluster, ConfigChange{name, OpSet, &value}, want)
		}
	}
	try(ErrInvalidConfig)
	expect(t, "finalize", c.FinalizeVersion(t.Context(), metadata.EffectiveSettingsVersion, false), nil)
	try(nil)

	alter(ofTopic, ConfigChange{config.CleanupPolicy, OpDelete, nil}, nil)
	alter(ofTopic, ConfigChange{config.CleanupPolicy, OpAppend, str("compact")}, nil)
	if got := c.Image().Config(ofTopic.Type, "t")[config.CleanupPolicy]; got != "compact" {
		t.Errorf("compact appended to the cluster's empty policy: %q", got)
	}
	alter(ofCluster, ConfigChange{"ssl.keystore.password", OpSet, str("secret")}, ErrInvalidConfig)
	alter(ofCluster, ConfigChange{"replica.fetch.max.bytes", OpSet, str("1")}, ErrInvalidRequest)
	alter(ofCluster, ConfigChange{"replica.fetch.max.bytes", OpDelete, nil}, nil)
}

func TestWarnsOfSettings(t *testing.T) {
	c, logged := beforeEffectiveSettings(t, nil)
	create := func(prefix string, validateOnly bool) {
		t.Helper()
		var topics []NewTopic
		for i := range 50 {
			topics = append(topics, topic(fmt.Sprint(prefix, i), 1, 1, "flush.ms", "1", config.UncleanLeaderElection, "true", config.CompressionType, "producer"))
		}
		if _, err := c.CreateTopics(t.Context(), topics, validateOnly); err != nil {
			t.Fatal(err)
		}
	}
	wantLines := func(what string, want ...string) {
		t.Helper()
		if got := logged.String(); strings.Count(got, "\n") != len(want) || strings.Count(got, "resources=50") != len(want) {
			t.Errorf("%s logged:\n%s", what, got)
		}
		for _, w := range want {
			if !strings.Contains(logged.String(), w) {
				t.Errorf("%s did not log %q", what, w)
			}
		}
		logged.Reset()
	}
	create("a", true)
	wantLines("validating")
	create("a", false)
	wantLines("creating", "flush.ms has no effect: ", "unclean.leader.election.enable has no effect until the upgrade is finalized")
	expect(t, "finalize", c.FinalizeVersion(t.Context(), metadata.EffectiveSettingsVersion, false), nil)
	wantLines("finalizing", "unclean.leader.election.enable: a replica that lacks")
	create("b", false)
	wantLines("creating after finalizing", "flush.ms has no effect: ")
}

func TestMinISROfTheTransactionTopic(t *testing.T) {
	c, _ := beforeEffectiveSettings(t, map[string]string{config.TransactionTopicMinISR: "3"})
	if _, err := c.AutoCreateTopics(t.Context(), []string{metadata.TransactionsTopic, metadata.OffsetsTopic}); err != nil {
		t.Fatal(err)
	}
	if txn, offsets := c.Image().MinISR(metadata.TransactionsTopic, 3), c.Image().MinISR(metadata.OffsetsTopic, 3); txn != 3 || offsets != 1 {
		t.Errorf("min.insync.replicas is %d for transactions and %d for offsets", txn, offsets)
	}
}
