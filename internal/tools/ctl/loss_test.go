package ctl

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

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
