package examples

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/tools/bench"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// short are flags that end a run of chronik-bench after a moment. The last value of a flag counts.
var short = map[*regexp.Regexp]string{
	regexp.MustCompile(`^chronik-bench (compare|help)\b`): "",
	regexp.MustCompile(`^chronik-bench sweep `):           " --duration 1500ms --warmup 0 --rounds 1 --timeout 30s",
	regexp.MustCompile(`^chronik-bench .*mode consume`):   " --messages 20000 --timeout 30s",
	regexp.MustCompile(`^chronik-bench .*mode mixed`):     " --topic perf --duration 2s --timeout 30s", // an earlier example has written to it
	regexp.MustCompile(`^chronik-bench .*mode failover`):  " --duration 12s --warmup 500ms --timeout 30s",
	regexp.MustCompile(`^chronik-bench .*mode rebalance`): " --partitions 100 --timeout 30s", // it ends when the group is stable
}

// documented returns the commands of docs/reference/benchmarks.md, except for those in loops.
func documented(t *testing.T) []example {
	t.Helper()
	text, err := os.ReadFile("../../docs/reference/benchmarks.md")
	if err != nil {
		t.Fatal(err)
	}
	var all []example
	for _, m := range regexp.MustCompile(`(?m)^chronik-bench .*`).FindAllString(string(text), -1) {
		all = append(all, example{"docs/reference/benchmarks.md", m})
	}
	return all
}

// TestBenchExamples runs the examples of chronik-bench. Some of them kill a node.
func TestBenchExamples(t *testing.T) {
	if testing.Short() {
		t.Skip("running every example takes a minute")
	}
	all := collect(cli.NewRoot(&cli.App{Env: cli.OSEnv()}, bench.Tool))
	if len(all) < 15 {
		t.Fatalf("found only %d examples", len(all))
	}
	fromDocument := documented(t)
	if len(fromDocument) < 4 {
		t.Fatalf("found only %d commands in the document", len(fromDocument))
	}
	for _, e := range fromDocument {
		if !slices.ContainsFunc(all, func(o example) bool { return o.line == e.line }) {
			all = append(all, e)
		}
	}
	testcluster.Tool(t, "chronik-bench")
	r := newRig(t)
	if out, code := r.shell(`for i in 1 2 3 4; do for set in old new; do chronik-bench --messages 500 --save $set/$i.json || exit; done; done
		for set in old new; do chronik-bench --duration 2s --interval 200ms --save $set.json || exit; done
		cp -r old before; cp -r new after`); code != 0 {
		t.Fatal(out)
	}
	for _, e := range all {
		if e.command == "chronik-bench completion" { // it writes to the directories of the shells
			continue
		}
		line, flags := strings.ReplaceAll(e.line, "127.0.0.1:9092", r.Nodes[0].Kafka), " --duration 500ms --warmup 100ms --timeout 30s"
		for expr, own := range short {
			if expr.MatchString(line) {
				flags = own
			}
		}
		r.writePids()
		out, code := r.shell(line + flags)
		if strings.Contains(out, "nothing was measured") { // a busy machine needs longer
			out, code = r.shell(line + flags + " --duration 10s")
		}
		if code != 0 && !(code == cli.ExitNo && strings.Contains(line, "--max-loss")) {
			t.Errorf("%s\nexit code %d\n%s", line+flags, code, out)
		}
		if !strings.Contains(line, "failover") {
			continue
		}
		t.Log(out)
		for _, s := range r.Nodes {
			select {
			case <-s.Exited():
				s.Restart()
			default:
			}
		}
	}
}

// writePids writes the files node1.pid and so on.
func (r *rig) writePids() {
	r.t.Helper()
	for i, s := range r.Nodes {
		if err := os.WriteFile(filepath.Join(r.dir, fmt.Sprintf("node%d.pid", i+1)), fmt.Append(nil, s.Pid()), 0o600); err != nil {
			r.t.Fatal(err)
		}
	}
}
