package ctl

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

// TestUnknownValuesCountAsLoss checks that a change asks for confirmation if the value before or after it is not known.
func TestUnknownValuesCountAsLoss(t *testing.T) {
	for _, c := range []struct {
		name, from, to string // "" is unknown
		loses          bool
	}{
		{"retention.ms", "-1", "", true},
		{"retention.ms", "3600000", "", false},
		{"log.retention.ms", "", "3600000", true},
		{"log.retention.ms", "", "2592000000", false},
		{"log.retention.bytes", "", "1", true},
		{"log.cleanup.policy", "", "compact", true},
		{"log.cleanup.policy", "compact", "", true},
		{"topic.delete.delay.ms", "", "0", true},
		{"topic.delete.delay.ms", "0", "", false},
		{"max.message.bytes", "", "1", false},
	} {
		r := configChange{Name: c.name}
		if c.from != "" {
			r.From = &c.from
		}
		if c.to != "" {
			r.To = &c.to
		}
		if r.deletesRecords() != c.loses {
			t.Errorf("%s from %q to %q: want %v", c.name, c.from, c.to, c.loses)
		}
	}
}

// TestOldTimestampsAreWritten checks that records with old timestamps do not time out.
func TestOldTimestampsAreWritten(t *testing.T) {
	_, sh := newShell(t, kfake.SeedTopics(1, "orders"))
	sh.in = "1577836800000 old\n"
	if r := sh.run(t, "produce", "orders", "-f", `%d %v\n`); r.code != 0 {
		t.Fatalf("%+v", r)
	}
	if r := sh.run(t, "consume", "orders", "-o", ":end", "-f", `%d %v\n`); r.out != "1577836800000 old\n" {
		t.Errorf("%+v; it was written at %s", r, time.UnixMilli(1577836800000))
	}
}

func TestTrimBeyondTheEnd(t *testing.T) {
	_, sh := newShell(t, kfake.SeedTopics(1, "orders"))
	writeRecords(t, clientOf(t, sh), "orders", 1, 3)
	if r := sh.run(t, "topic", "trim", "orders:0", "--before", "30", "--yes"); r.code != cli.ExitFailed || !strings.Contains(r.err, "orders-0 ends at offset 3") {
		t.Errorf("%+v", r)
	}
}
