package bench

import (
	"bytes"
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

var update = flag.Bool("update", false, "rewrite the golden files")

func golden(t *testing.T, name, got string) {
	t.Helper()
	path := filepath.Join("testdata", name+".golden")
	if *update {
		if err := os.MkdirAll("testdata", 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if got != string(want) {
		t.Errorf("%s differs (run with -update to accept):\n--- got\n%s--- want\n%s", name, got, want)
	}
}

// tool runs chronik-bench without a cluster.
func tool(t *testing.T, args ...string) (code int, out, errOut string) {
	t.Helper()
	var o, e bytes.Buffer
	env := &cli.Env{In: strings.NewReader(""), Out: &o, Err: &e, Now: time.Now, Getenv: func(string) string { return "" }}
	code = cli.Run(t.Context(), env, Tool, args)
	return code, o.String(), e.String()
}

// sample returns the report of a run with a throughput and a p99.
func sample(run int, perSecond, p99 float64) *Report {
	rep := &Report{Started: time.Date(2026, 12, 1, 8, run, 0, 0, time.UTC),
		Load: Load{Model: modelClosed, Mode: modeProduce, Concurrency: 128, Clients: 1, Topic: "chronik-bench-1", Partitions: 12, Replicas: 3, MessageSize: 1024, Acks: "all", Idempotent: true,
			Compression: "none", Payload: payloadRandom, DurationS: 10},
		Result:      Result{Seconds: 10, Records: int64(perSecond * 10), PerSecond: perSecond, MiBPerS: perSecond / 1024},
		Latency:     &Latency{Count: 1000, MeanMs: 1, P50Ms: 1, P90Ms: p99 / 2, P99Ms: p99, P999Ms: p99 * 2, P9999: p99 * 3, MaxMs: p99 * 4},
		Environment: Environment{Server: "Chronik v1", Cores: 2, Brokers: 3, BrokerConfigs: map[string]string{"node.id": "1"}}}
	for i := range 10 {
		rep.Rows = append(rep.Rows, Row{EndS: float64(i + 1), Phase: phaseMeasured, Records: int64(perSecond), PerSecond: perSecond * (1 + float64(i%3)/100), MiBPerS: perSecond / 1024,
			P50Ms: 1, P99Ms: p99 * (1 + float64(i%4)/50), P999Ms: p99 * 2, MaxMs: p99 * 4})
	}
	return rep
}

// store writes reports to a file as -o json does.
func store(t *testing.T, path string, reports ...*Report) string {
	t.Helper()
	var b bytes.Buffer
	for _, r := range reports {
		if err := cli.Write(&b, cli.JSON, cli.Style{}, cli.View{Kind: reportKind, Doc: r}); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, b.Bytes(), 0o644); err != nil {
		t.Fatal(err)
	}
	return path
}

// twoSets writes two directories with four runs each: the second set is faster, and its p99 is the same.
func twoSets(t *testing.T) {
	t.Helper()
	t.Chdir(t.TempDir())
	for i, v := range []float64{100_000, 104_000, 98_000, 101_000} {
		p99 := []float64{5, 4, 6, 5.5}[i]
		store(t, filepath.Join("old", string(rune('1'+i))+".json"), sample(2*i, v, p99))
		store(t, filepath.Join("new", string(rune('1'+i))+".json"), sample(2*i+1, v*1.2, p99*1.01))
	}
}

func TestCompare(t *testing.T) {
	here, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	twoSets(t)
	outputs := map[string]string{}
	for _, f := range []string{"table", "json", "csv"} {
		code, out, errOut := tool(t, "compare", "old", "new", "-o", f)
		if code != 0 {
			t.Fatalf("exit code %d, %s", code, errOut)
		}
		outputs[f] = out
	}
	for args, want := range map[string]int{"old new --max-loss 5": 0, "new old --max-loss 5": cli.ExitNo, "new old --max-loss 30": 0, "new old": 0, "old/1.json new/*.json --max-loss 5": cli.ExitFailed} {
		if code, _, errOut := tool(t, append([]string{"compare"}, strings.Fields(args)...)...); code != want {
			t.Errorf("%s: exit code %d, %s", args, code, errOut)
		}
	}
	t.Chdir(here)
	for f, out := range outputs {
		golden(t, "compare-"+f, out)
	}
}

// TestCompareFewRuns checks that a comparison of single runs uses their intervals and says so.
func TestCompareFewRuns(t *testing.T) {
	t.Chdir(t.TempDir())
	worse := sample(1, 90_000, 5)
	worse.Load.Acks, worse.Environment.Server, worse.Integrity = "1", "Kafka API v4.3", Integrity{Verified: true, Lost: 2}
	worse.Verdicts = []Verdict{{verdictClient, true, "SATURATED CLIENT"}}
	store(t, "a.json", sample(0, 100_000, 5))
	store(t, "b.json", worse)
	code, out, errOut := tool(t, "compare", "a.json", "b.json")
	if code != 0 {
		t.Fatalf("exit code %d, %s", code, errOut)
	}
	for _, want := range []string{"too few runs", "the loads differ: acks all → 1", "server Chronik v1 → Kafka API v4.3", "1 of 1 run lost or damaged records, or did not", "limited by the client", "✗ worse"} {
		if !strings.Contains(out, want) {
			t.Errorf("%q is missing in\n%s", want, out)
		}
	}
	_, out, _ = tool(t, "compare", "a.json", "b.json", "-o", "json")
	var c Comparison
	if err := json.Unmarshal([]byte(out), &c); err != nil || c.Basis != basisIntervals {
		t.Errorf("%v, %+v", err, c)
	}
}

// TestCompareSaysThatRunsDidNotAlternate checks the order of the runs, because a machine that became slower looks like a slower cluster.
func TestCompareSaysThatRunsDidNotAlternate(t *testing.T) {
	t.Chdir(t.TempDir())
	store(t, "a.json", sample(0, 100, 5), sample(1, 101, 5))
	store(t, "b.json", sample(3, 100, 5), sample(2, 101, 5))
	store(t, "c.json", sample(1, 100, 5), sample(4, 101, 5))
	for args, want := range map[string]bool{"a.json b.json": true, "b.json a.json": true, "b.json c.json": false, "a.json c.json": false} {
		if _, out, _ := tool(t, append([]string{"compare"}, strings.Fields(args)...)...); strings.Contains(out, "alternate them") != want {
			t.Errorf("%s: want %v\n%s", args, want, out)
		}
	}
}

// TestCompareFailovers checks that a set with a run that did not recover is refused by --max-loss, although its other figures are better, and that
// gaps of single runs are shown without a verdict.
func TestCompareFailovers(t *testing.T) {
	t.Chdir(t.TempDir())
	set := func(from int, recovered ...float64) (reports []*Report) {
		for i, ms := range recovered {
			r := sample(from+2*i, 1000, 5)
			r.Load.Mode, r.Failover = modeFailover, &Failover{GapMs: 400, RecoveredMs: ms}
			reports = append(reports, r)
		}
		return reports
	}
	store(t, "old.json", set(0, 500, 501, 502, 503)...)
	store(t, "new.json", set(1, 100, 101, -1, 103)...)
	store(t, "good.json", set(1, 100, 101, 102, 103)...)
	store(t, "one.json", set(1, 100)...)
	for file, want := range map[string]int{"new.json": cli.ExitNo, "good.json": cli.ExitOK} {
		if code, out, _ := tool(t, "compare", "old.json", file, "--max-loss", "5"); code != want {
			t.Errorf("%s: exit code %d\n%s", file, code, out)
		}
	}
	if _, out, _ := tool(t, "compare", "old.json", "one.json"); !strings.Contains(out, "longest gap") || !strings.Contains(out, "too few runs") {
		t.Error(out)
	}
}

// TestCompareFailedRuns checks that --max-loss refuses a set with a failed run, although its figures are as good as the others.
func TestCompareFailedRuns(t *testing.T) {
	t.Chdir(t.TempDir())
	store(t, "old.json", sample(0, 100, 5), sample(2, 100, 5), sample(4, 100, 5), sample(6, 100, 5))
	for name, c := range map[string]struct {
		change func(*Report)
		want   int
	}{
		"no latencies":   {func(r *Report) { r.Latency = nil }, cli.ExitOK},
		"failed records": {func(r *Report) { r.Result.Failed = 1 }, cli.ExitNo},
		"interrupted":    {func(r *Report) { r.Interrupted = true }, cli.ExitNo},
		"ended early":    {func(r *Report) { r.Verdicts = []Verdict{{verdictCluster, true, "ENDED EARLY"}} }, cli.ExitNo},
		"not read back": {func(r *Report) {
			r.Integrity, r.Verdicts = Integrity{}, []Verdict{{verdictIntegrity, true, "NOT READ BACK"}}
		}, cli.ExitNo},
	} {
		last := sample(7, 100, 5)
		c.change(last)
		store(t, "new.json", sample(1, 100, 5), sample(3, 100, 5), sample(5, 100, 5), last)
		code, out, errOut := tool(t, "compare", "old.json", "new.json", "--max-loss", "5")
		if code != c.want || strings.Contains(out, "1 of 4 runs had failures") != (c.want != cli.ExitOK) {
			t.Errorf("%s: exit code %d\n%s%s", name, code, out, errOut)
		}
	}
}

func TestCompareRefuses(t *testing.T) {
	t.Chdir(t.TempDir())
	store(t, "closed.json", sample(0, 100, 5))
	open, consume, nothing, other := sample(0, 100, 5), sample(0, 100, 5), sample(0, 0, 5), sample(1, 100, 5)
	open.Load.Model, open.Load.Concurrency, open.Load.RatePerS = modelOpen, 0, 100
	consume.Load.Mode = modeConsume
	other.Load.Concurrency = 64
	store(t, "open.json", open)
	store(t, "consume.json", consume)
	store(t, "nothing.json", nothing)
	store(t, "mixed.json", sample(0, 100, 5), other)
	for name, text := range map[string]string{"empty.json": "", "text.json": "hello", "kind.json": `{"kind":"ClusterStatus","version":1}`} {
		if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Mkdir("dir", 0o755); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ args, says string }{
		{"closed.json open.json", "cannot compare produce (closed loop) with produce (open loop)"},
		{"closed.json consume.json", "cannot compare produce (closed loop) with consume (closed loop)"},
		{"closed.json mixed.json", "different loads: concurrency 128 → 64"},
		{"closed.json nothing.json", "measured nothing"},
		{"closed.json empty.json", "empty.json is empty"},
		{"closed.json text.json", "text.json is not a report in JSON"},
		{"closed.json kind.json", `kind "ClusterStatus"`},
		{"closed.json dir", "contains no *.json files"},
		{"closed.json none-*.json", "no file matches"},
		{"closed.json none.json", "no such file"},
	} {
		if code, _, errOut := tool(t, append([]string{"compare"}, strings.Fields(c.args)...)...); code != cli.ExitFailed || !strings.Contains(errOut, c.says) {
			t.Errorf("%s: exit code %d, %q, want %q", c.args, code, errOut, c.says)
		}
	}
	if code, _, _ := tool(t, "compare", "closed.json"); code != cli.ExitUsage {
		t.Errorf("exit code %d", code)
	}
}
