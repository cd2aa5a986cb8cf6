package ctl

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
	"github.com/chronik-io/chronik/internal/uuid"
)

// The log has 9 entries from writeAuthoredLog, 2 that set up the store, and then a day of backups with one change of a setting.
func TestMetadataHidesRoutineEvents(t *testing.T) {
	_, sh := newShell(t, kfake.SeedTopics(1, metaclient.MetadataTopic))
	writeAuthoredLog(t, sh.addrs)
	clicks := uuid.UUID{2}
	events := []metadata.Event{&metadata.VersionFinalized{MetadataVersion: metadata.StoreVersion}, &metadata.StoreCreated{URL: "/store"}}
	for n := int64(1); n <= 96; n++ {
		head := metadata.HeadChange{TopicID: clicks, Sequence: n, End: n, Manifest: metadata.ManifestRef{Sequence: n}}
		events = append(events, &metadata.HeadsCommitted{Leader: 1, Heads: []metadata.HeadChange{head}}, &metadata.BackupCommitted{Backup: metadata.Backup{Number: n, Complete: true}})
		if n == 10 {
			events = append(events, &metadata.ConfigChanged{Resource: metadata.ResourceTopic, Name: "clicks", Set: map[string]string{"retention.ms": "77"}})
		}
	}
	c, err := metaclient.OpenTarget("chronikctl", metaclient.Target{Bootstrap: sh.addrs})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	var records []*kgo.Record
	for _, ev := range events {
		records = append(records, &kgo.Record{Topic: metaclient.MetadataTopic, Key: []byte(ev.Key()), Value: metadata.AppendEvent(nil, ev)})
	}
	if err := c.Kafka().ProduceSync(t.Context(), records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	for _, s := range []struct {
		args        string
		code, lines int
		has         string
	}{
		{"tail -n 2", cli.ExitOK, 3, "store /store is in use"},
		{"tail -n 1000", cli.ExitOK, 13, "retention.ms=77"},
		{"tail -n 2 --routine", cli.ExitOK, 3, "backup 96 taken"},
		{"tail -n 4 --type HeadsCommitted", cli.ExitOK, 3, "node 1 recorded what the store has of 1 partition"},
		{"tail --from 11 --entity backup/7", cli.ExitOK, 2, "backup 7 taken"},
		{"tail --from 11 --diff", cli.ExitOK, 4, `"77"`},
		{"history * --from 11", cli.ExitOK, 2, "retention.ms"},
		{"history * --from 11 --routine", cli.ExitOK, 194, "backup 1 taken"},
		{"history head/" + clicks.String() + "/0 --from 200", cli.ExitOK, 3, "node 1 recorded"},
		{"diff 40", cli.ExitOK, 1, "no difference"},
		{"diff 201 --routine -o name", cli.ExitNo, 3, "backup/96"},
	} {
		r := sh.run(t, append([]string{"metadata"}, strings.Fields(s.args)...)...)
		if r.code != s.code || strings.Count(r.out, "\n") != s.lines || !strings.Contains(r.out, s.has) {
			t.Errorf("%s: exit code %d, %d lines:\n%.1000s%s", s.args, r.code, strings.Count(r.out, "\n"), r.out, r.err)
		}
	}
}
