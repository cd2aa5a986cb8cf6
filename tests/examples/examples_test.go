// Package examples runs every example of the help texts of chronikctl and chronik-bench against a real cluster, as a user types it.
//
// Why it exists: an example that does not work is worse than none, and nobody reads them again when a command changes.
//
// The examples come from the commands themselves, so that none can be left out. Before those of a command, the cluster has the topics, records
// and offsets that they are about. A command that asks for confirmation ends here after its plan, because there is no terminal.
package examples

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl"
)

func TestMain(m *testing.M) { testcluster.Main(m) }

// late lists the commands whose examples run after those of all others, in this order, because they change the nodes.
var late = []string{"chronikctl cluster cordon", "chronikctl cluster uncordon", "chronikctl cluster add-node", "chronikctl partition move", "chronikctl cluster rebalance", "chronikctl cluster drain",
	"chronikctl operation", "chronikctl cluster remove-node", "chronikctl cluster replace-disk"}

// endless finds examples that run until they are interrupted.
var endless = regexp.MustCompile(`--watch|tail -f|group watch|^chronikctl consume orders( -g billing| -g workers --group-protocol share| -o @-1h:)?$`)

// differ finds examples whose answer is that something differs.
var differ = regexp.MustCompile(`^chronikctl (config|metadata) diff `)

// login finds examples of users who log in, for which this cluster has no listener.
var login = regexp.MustCompile(` --user `)

// directories finds examples that read the directories of stopped nodes.
var directories = regexp.MustCompile(`--dir `)

// settings make everyone a super user, so that ACLs can be managed.
const settings = `
[kafka]
"group.initial.rebalance.delay.ms" = 0
"authorizer.class.name" = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
"super.users" = "User:ANONYMOUS"
`

type example struct{ command, line string }

// collect returns the examples of a command and of those below it.
func collect(cmd *cobra.Command) []example {
	var all []example
	for _, line := range strings.Split(strings.ReplaceAll(cmd.Example, "\\\n", " "), "\n") {
		line, _, _ = strings.Cut(line, "   #")
		if line = strings.TrimSpace(line); line != "" {
			all = append(all, example{cmd.CommandPath(), line})
		}
	}
	for _, sub := range cmd.Commands() {
		all = append(all, collect(sub)...)
	}
	return all
}

func place(e example) int {
	return slices.IndexFunc(late, func(p string) bool { return e.command == p || strings.HasPrefix(e.command, p+" ") })
}

type rig struct {
	*testcluster.Cluster
	t   *testing.T
	dir string
	env []string
}

func TestExamples(t *testing.T) {
	if testing.Short() {
		t.Skip("running every example takes a minute")
	}
	all := collect(cli.NewRoot(&cli.App{Env: cli.OSEnv()}, ctl.Tool))
	if len(all) < 60 {
		t.Fatalf("found only %d examples", len(all))
	}
	all = slices.DeleteFunc(slices.DeleteFunc(all, ofMirror), ofBackup)
	slices.SortStableFunc(all, func(a, b example) int { return place(a) - place(b) })
	r := newRig(t)
	r.runAll(all, func(e example) bool { return !directories.MatchString(e.line) && place(e) < 0 })
	for _, s := range r.Nodes {
		s.Kill()
	}
	for _, e := range all {
		if directories.MatchString(e.line) {
			r.run(e)
		}
	}
	for _, s := range r.Nodes {
		go func() { _ = s.TryRestart() }()
	}
	if out, code := r.shell("chronikctl status --exit-when-healthy --timeout 30s"); code != 0 {
		t.Fatalf("the cluster is not healthy after a restart:\n%s", out)
	}
	r.runAll(all, func(e example) bool { return place(e) >= 0 })
}

// runAll runs the chosen examples, and prepares the cluster for those of each command.
func (r *rig) runAll(all []example, chosen func(example) bool) {
	r.t.Helper()
	before := ""
	for _, e := range all {
		if !chosen(e) {
			continue
		}
		if e.command != before {
			before = e.command
			r.prepare(e.command)
		}
		r.run(e)
	}
}

func newRig(t *testing.T) *rig {
	r := &rig{t: t, dir: t.TempDir(), Cluster: testcluster.StartCluster(t, 3, testcluster.Options{Config: settings})}
	bin := filepath.Dir(testcluster.Tool(t, "chronikctl"))
	r.env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "CHRONIK_BOOTSTRAP="+strings.Join(r.Addresses(), ","), "HOME="+r.dir,
		"XDG_CONFIG_HOME="+filepath.Join(r.dir, "config"), "XDG_CACHE_HOME="+filepath.Join(r.dir, "cache"))
	for name, text := range map[string]string{"pairs.txt": "a=1\nb=2\n", "mixed.txt": "orders one\npayments two\n", "order.json": `{"id": 1}`, "billing.secret": "correct horse\n"} {
		if err := os.WriteFile(filepath.Join(r.dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for i, s := range r.Nodes {
		for _, link := range []string{fmt.Sprintf("node%d/data", i+1), fmt.Sprintf("tests/cluster/data/node%d", i+1)} {
			path := filepath.Join(r.dir, link)
			if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.Symlink(s.Dir, path)); err != nil {
				t.Fatal(err)
			}
		}
	}
	return r
}

// prepare makes sure that the cluster has what the examples of a command are about.
func (r *rig) prepare(command string) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), time.Minute)
	defer cancel()
	kafka, err := kgo.NewClient(kgo.SeedBrokers(r.Addresses()...), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	if err != nil {
		r.t.Fatal(err)
	}
	defer kafka.Close()
	admin := kadm.NewClient(kafka)
	if command == "chronikctl topic create" {
		if _, err := admin.DeleteTopics(ctx, "orders", "payments", "a", "b", "c"); err != nil {
			r.t.Fatal(err)
		}
		return
	}
	retention := "3600000"
	if _, err := admin.CreateTopics(ctx, 3, -1, map[string]*string{"retention.ms": &retention}, "orders"); err != nil {
		r.t.Fatal(err)
	}
	if _, err := admin.CreateTopics(ctx, 1, -1, nil, "payments", "log-web"); err != nil {
		r.t.Fatal(err)
	}
	var records []*kgo.Record
	for i := range 60 {
		records = append(records, &kgo.Record{Topic: []string{"orders", "payments"}[i%2], Value: fmt.Appendf(nil, "v%d", i)})
	}
	if err := kafka.ProduceSync(ctx, records...).FirstErr(); err != nil {
		r.t.Fatal(err)
	}
	offsets := kadm.Offsets{}
	for _, topic := range []string{"orders", "payments"} {
		offsets.AddOffset(topic, 0, 1, -1)
	}
	for _, group := range []string{"billing", "billing-2"} {
		if err := poll.Retry(ctx, func() error {
			err := admin.CommitAllOffsets(ctx, group, offsets) // a consumer that was interrupted while it joined stays a member until its session ends
			return poll.FinalIf(err, !errors.Is(err, kerr.UnknownMemberID))
		}); err != nil {
			r.t.Fatal(err)
		}
	}
	if strings.HasPrefix(command, "chronikctl cluster ") || command == "chronikctl partition move" { // one change runs at a time
		if out, code := r.shell(`for id in $(chronikctl operation list -o csv | awk -F, '$3 == "running" && $2 !~ /drain/ { print $1 }'); do chronikctl operation watch $id; done`); code != 0 {
			r.t.Fatalf("a change does not end:\n%s", out)
		}
	}
	if strings.HasPrefix(command, "chronikctl txn ") {
		r.leaveTransaction(ctx, "payments-1")
	}
	switch command {
	case "chronikctl acl check":
		for _, acl := range []string{"anna write orders", "CN=anna read group/billing"} {
			if out, code := r.shell("chronikctl acl create " + acl); code != 0 {
				r.t.Fatal(out)
			}
		}
	case "chronikctl user passwd", "chronikctl user delete":
		for _, user := range []string{"anna", "billing"} {
			if out, code := r.shell("chronikctl user list -o name | grep -q " + user + " || chronikctl user create " + user + " --password-file billing.secret"); code != 0 {
				r.t.Fatal(out)
			}
		}
	case "chronikctl quota unset": // the default quotas would slow down all later examples
		if out, code := r.shell("chronikctl quota unset ip && chronikctl quota unset client"); code != 0 {
			r.t.Fatal(out)
		}
	case "chronikctl topic restore":
		if _, err := admin.DeleteTopics(ctx, "orders"); err != nil {
			r.t.Fatal(err)
		}
	case "chronikctl cluster add-node":
		joined, _ := r.Join()
		r.env = append(r.env, "JOINED="+joined.Kafka)
	case "chronikctl cluster replace-disk":
		s := r.Nodes[1]
		s.Kill()
		if err := os.RemoveAll(s.Dir); err != nil {
			r.t.Fatal(err)
		}
		go func() { _ = s.TryRestart() }() // it waits to be admitted
	}
}

// leaveTransaction begins a transaction that nobody ends.
func (r *rig) leaveTransaction(ctx context.Context, id string) {
	r.t.Helper()
	kafka, err := kgo.NewClient(kgo.SeedBrokers(r.Addresses()...), kgo.TransactionalID(id), kgo.DefaultProduceTopic("payments"))
	if err != nil {
		r.t.Fatal(err)
	}
	defer kafka.Close()
	if err := errors.Join(kafka.BeginTransaction(), kafka.ProduceSync(ctx, kgo.StringRecord("v")).FirstErr()); err != nil {
		r.t.Fatal(err)
	}
}

// typed returns an example with the addresses, paths and numbers of this cluster.
func (r *rig) typed(line string) string {
	if len(r.Nodes) > 3 {
		n := r.Nodes[3]
		line = strings.NewReplacer("10.0.0.4:9092", n.Kafka, "10.0.0.4:9291", n.WAL, "10.0.0.4:5001", n.Raft).Replace(line)
	}
	if m := regexp.MustCompile(`operation (show|watch|cancel) (\d+)`).FindStringSubmatch(line); m != nil {
		out, _ := r.shell("chronikctl operation list -o name | head -n 1")
		line = strings.Replace(line, m[2], strings.TrimPrefix(strings.TrimSpace(out), "operation/"), 1)
	}
	if strings.Contains(line, "txn commit") { // with the producer and epoch of the open transaction
		out, _ := r.shell("chronikctl txn list payments-1 -o json | python3 -c 'import json, sys; t = json.load(sys.stdin)[\"items\"][0]; print(t[\"producerId\"], t[\"producerEpoch\"])'")
		if f := strings.Fields(out); len(f) == 2 {
			line = strings.NewReplacer("4711", f[0], "--epoch 3", "--epoch "+f[1]).Replace(line)
		}
	}
	return strings.NewReplacer("--at 1200", "--at 20", "localhost:9092", r.Nodes[0].Kafka, "/var/lib/chronik", r.Nodes[0].Dir,
		"/etc/bash_completion.d", r.dir, "${fpath[1]}", r.dir).Replace(line)
}

func (r *rig) shell(line string) (out string, code int) {
	ctx, cancel := context.WithTimeout(r.t.Context(), time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-c", "set -o pipefail; "+line)
	cmd.WaitDelay = time.Second
	cmd.Dir, cmd.Env = r.dir, r.env
	var both bytes.Buffer
	cmd.Stdout, cmd.Stderr = &both, &both
	err := cmd.Run()
	if exit := (*exec.ExitError)(nil); err != nil && !errors.As(err, &exit) {
		r.t.Fatal(err)
	}
	return both.String(), cmd.ProcessState.ExitCode()
}

func (r *rig) run(e example) {
	r.t.Helper()
	line, want := r.typed(e.line), cli.ExitOK
	if differ.MatchString(e.line) {
		want = cli.ExitNo
	}
	if login.MatchString(e.line) {
		want = cli.ExitDenied
	}
	if endless.MatchString(e.line) {
		line, want = "exec timeout --preserve-status -s INT 0.8 "+line, cli.ExitInterrupted
	}
	out, code := r.shell(line)
	asked := code == cli.ExitUsage && (strings.Contains(out, "cannot ask for confirmation without a terminal") || strings.Contains(out, "cannot ask for the password") || strings.Contains(out, "which --yes does not confirm"))
	fullDisk := code == cli.ExitNo && strings.Contains(out, "✗ 1 problem ") && strings.Contains(out, "✗ disk-low") // of the machine that runs the test
	if code != want && !asked && !fullDisk {
		r.t.Errorf("%s\nexit code %d, want %d\n%s", e.line, code, want, out)
	}
}
