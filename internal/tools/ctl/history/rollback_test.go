package history

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/ctltest"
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
		if err := newRollbackView(newRollbackDoc(samplePlan())).print(ctltest.NewApp(&out, &errOut), &cli.Output{Format: f}, "dry run: nothing was changed"); err != nil {
			t.Fatal(err)
		}
		ctltest.Golden(t, "rollback-"+string(f), out.String())
	}
}

// Steps that a rollback takes only if it names them are named by the command that redoes them.
func TestRollbackRedoes(t *testing.T) {
	doc := newRollbackDoc(samplePlan())
	if got := newRollbackView(doc).redo(7).String(); got != "chronikctl cluster rollback --undo 7 --only placement,settings,topics" {
		t.Errorf("with replicas:%s", got)
	}
	doc.Steps = slices.DeleteFunc(doc.Steps, func(s rollbackItem) bool { return s.Kind == "replicas" })
	if got := newRollbackView(doc).redo(7).String(); got != "chronikctl cluster rollback --undo 7" {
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

// Before metadata.LossVersion a shorter compaction lag needs no flag, but the plan does not call it safe (F12).
func TestPlanWarnsOfCompaction(t *testing.T) {
	step := rollbackItem{Kind: "setting", Class: "safe", Entity: "config/topic/t", Field: "min.compaction.lag.ms", Now: new("9"), Reason: "why"}
	v := newRollbackView(&rollbackDoc{Steps: []rollbackItem{step}})
	if got := v.lines(false); v.guarded != 0 || len(got) != 2 || got[0] != "1 step, which can lose records:" || !strings.HasSuffix(got[1], "▲ why") {
		t.Errorf("a shorter lag: %q, %d steps need the flag", got, v.guarded)
	}
	step.Now, step.Before, step.Reason = nil, step.Now, ""
	if got := newRollbackView(&rollbackDoc{Steps: []rollbackItem{step}}).lines(false); !strings.HasSuffix(got[len(got)-1], "do not come back") {
		t.Errorf("a longer lag: %q", got)
	}
}
