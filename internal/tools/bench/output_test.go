package bench

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"math"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

// TestOutputs compares every format with a golden file.
func TestOutputs(t *testing.T) {
	rep := sample(1, 12_345, 5)
	rep.Load.WarmupS = 2
	for i := range 2 {
		rep.Rows[i].Phase = phaseWarmup
	}
	rep.Environment.CPU, rep.Environment.OS, rep.Environment.GOMAXPROCS, rep.Environment.Go, rep.Environment.Tool = "Test CPU", "linux/amd64", 2, "go1.26", "v1"
	rep.Operations = []Operation{{opEnd, 900, &Latency{Count: 9000, P50Ms: 2, P99Ms: 8, P999Ms: 9, MaxMs: 11}}}
	rep.Distribution = []Percentile{{0, 0.5}, {50, 1}, {75, 2}, {87.5, 3}, {99, 5}, {99.9, 10}, {100, 20}}
	rep.Result.ErrorsText = "<b>"
	rep.conclude(&Options{Mode: modeProduce})
	for _, f := range []cli.Format{textFormat, cli.CSV, htmlFormat, benchFormat} {
		var b bytes.Buffer
		if err := rep.write(&b, f, cli.Style{}); err != nil {
			t.Fatal(err)
		}
		golden(t, "report-"+string(f), b.String())
	}
}

// TestPageNeedsNothingElse checks that the page loads no other file.
func TestPageNeedsNothingElse(t *testing.T) {
	var b bytes.Buffer
	rep := sample(1, 100, 5)
	rep.Load.Topic = "<script>alert(1)</script>"
	if err := rep.write(&b, htmlFormat, cli.Style{}); err != nil {
		t.Fatal(err)
	}
	if m := regexp.MustCompile(`(?i)<script|<link|<img|src=|href=|url\(|@import|NaN|Inf`).FindString(b.String()); m != "" {
		t.Errorf("the page contains %q", m)
	}
}

func TestAxes(t *testing.T) {
	plain := func(v float64) string { return "" }
	for _, c := range []struct {
		log       bool
		from, to  float64
		low, high float64
	}{{false, 3, 97, 0, 97}, {false, 0, 0, 0, 1}, {false, 1, 12_345, 0, 12_345}, {true, 0.3, 250, 0.1, 1000}, {true, 1, 1, 1, 10}} {
		a := axis{Log: c.log, Label: plain}
		a.fit([]series{{Points: [][2]float64{{c.from, 0}, {c.to, 0}}}}, 0)
		if len(a.Ticks) < 2 || len(a.Ticks) > 8 || math.Abs(a.from-c.low) > 1e-9 || math.Abs(a.to-c.high) > 1e-9 {
			t.Errorf("%+v: from %v to %v, ticks %v", c, a.from, a.to, a.Ticks)
		}
		if a.place(a.from) != 0 || math.Abs(a.place(a.to)-1) > 1e-9 {
			t.Errorf("%+v: the ends are at %v and %v", c, a.place(a.from), a.place(a.to))
		}
	}
}

// TestOutageIsVisible checks that an interval without records is drawn: as 0 records per second, and as a gap between latencies.
func TestOutageIsVisible(t *testing.T) {
	rep := sample(1, 1000, 5)
	rep.Rows[4] = Row{EndS: 5, Phase: phaseMeasured}
	if svg := string(rep.throughputChart().SVG()); strings.Count(svg, "<polyline") != 1 || !strings.Contains(svg, "<title>0 at 5s</title>") {
		t.Error(svg)
	}
	if svg := string(rep.latencyChart().SVG()); strings.Count(svg, "<polyline") != 8 || strings.Contains(svg, "at 5s") || strings.Contains(svg, "NaN") {
		t.Error(svg)
	}
	for i := range rep.Rows {
		rep.Rows[i].P50Ms, rep.Rows[i].P99Ms, rep.Rows[i].P999Ms, rep.Rows[i].MaxMs = 0, 0, 0, 0
	}
	if svg := rep.latencyChart().SVG(); svg != "" {
		t.Error("a chart without values was drawn")
	}
}

// TestSave runs the tool once and reads the files that it has saved.
func TestSave(t *testing.T) {
	cl := newCluster(t)
	t.Chdir(t.TempDir())
	args := append([]string{"--warmup", "0"}, quick...)
	for _, file := range []string{"runs/1.json", "r.html", "r.hlog", "r.csv", "r.bench", "r.txt", "r.yaml"} {
		args = append(args, "--save", file)
	}
	code, rep, errOut := measuredRun(t, cl.ListenAddrs(), args...)
	if code != 0 {
		t.Fatalf("exit code %d, %s", code, errOut)
	}
	read := func(name string) []byte {
		b, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	var saved Report
	if err := json.Unmarshal(read("runs/1.json"), &saved); err != nil || saved.Result != rep.Result || len(saved.Distribution) < 3 {
		t.Errorf("%v, %+v", err, saved.Result)
	}
	if rows, err := csv.NewReader(bytes.NewReader(read("r.csv"))).ReadAll(); err != nil || len(rows) != len(rep.Rows)+1 {
		t.Errorf("%v, %d rows, want %d", err, len(rows), len(rep.Rows)+1)
	}
	if !strings.Contains(string(read("r.html")), "<polyline") || !strings.HasPrefix(string(read("r.bench")), "goos: ") || !strings.HasPrefix(string(read("r.txt")), "chronik-bench produce") {
		t.Error("a file has another format")
	}
	// The histograms of all intervals together contain every latency of the report.
	log := hdrhistogram.NewHistogramLogReader(bytes.NewReader(read("r.hlog")))
	sum := newHistogram()
	for {
		h, err := log.NextIntervalHistogram()
		if err != nil {
			t.Fatal(err)
		}
		if h == nil {
			break
		}
		sum.Merge(h)
	}
	if sum.TotalCount() != rep.Latency.Count || ms(sum.ValueAtPercentile(99)) != rep.Latency.P99Ms {
		t.Errorf("%d values with p99 %v, want %d with %v", sum.TotalCount(), ms(sum.ValueAtPercentile(99)), rep.Latency.Count, rep.Latency.P99Ms)
	}
	if code, _, errOut := benchRun(t, t.Context(), cl.ListenAddrs(), "--save", "report.pdf"); code != cli.ExitUsage || !strings.Contains(errOut, "the extension must be") {
		t.Errorf("exit code %d, %s", code, errOut)
	}
	if code, _, errOut := benchRun(t, t.Context(), cl.ListenAddrs(), "--save", "r.txt/report.json"); code != cli.ExitFailed || !strings.Contains(errOut, "not a directory") {
		t.Errorf("exit code %d, %s", code, errOut)
	}
}

func TestSaveContinuesAfterAFailure(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := save(sample(0, 100, 5), []string{"missing/a.json", "b.json"}); err == nil || !exists("b.json") {
		t.Errorf("error %v, second file written: %v", err, exists("b.json"))
	}
}
