package examples

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl"
)

func ofMirror(e example) bool { return strings.HasPrefix(e.command, "chronikctl mirror ") }

// newMirrorRig starts a single node whose mirrors have short intervals.
func newMirrorRig(t *testing.T) *rig {
	r := &rig{t: t, dir: t.TempDir(), Cluster: testcluster.StartCluster(t, 1, testcluster.Options{Config: settings, Env: []string{"CHRONIK_TEST_MIRROR_SPEEDUP=20"}})}
	r.env = append(os.Environ(), "PATH="+filepath.Dir(testcluster.Tool(t, "chronikctl"))+":"+os.Getenv("PATH"), "CHRONIK_BOOTSTRAP="+r.Nodes[0].Kafka,
		"HOME="+r.dir, "XDG_CONFIG_HOME="+r.dir, "XDG_CACHE_HOME="+r.dir)
	return r
}

// must runs a script, and returns its output.
func (r *rig) must(script string) string {
	r.t.Helper()
	out, code := r.shell("set -e; " + script)
	if code != cli.ExitOK {
		r.t.Fatalf("%s\nexit code %d\n%s", script, code, out)
	}
	return out
}

func newSource(t *testing.T) *rig {
	source := newMirrorRig(t)
	source.must(`chronikctl topic create orders payments -p 2; seq 100 | chronikctl produce orders
		chronikctl group seek billing orders --to end --yes; chronikctl acl create anna read orders`)
	return source
}

// follow creates the mirror kafka1, and waits until it has caught up.
func (r *rig) follow(source *rig) {
	r.t.Helper()
	r.must(`chronikctl mirror create --name kafka1 --from ` + source.Nodes[0].Kafka + `
		for i in $(seq 200); do chronikctl mirror status | grep -q '1 of 1 equal' && exit; sleep 0.1; done; chronikctl mirror status; exit 1`)
}

// Each example of a mirror command has a cluster of its own, because most cannot be undone.
func TestMirrorExamples(t *testing.T) {
	if testing.Short() {
		t.Skip("running every example takes half a minute")
	}
	source := newSource(t)
	from := source.Nodes[0].Kafka
	all := slices.DeleteFunc(collect(cli.NewRoot(&cli.App{Env: cli.OSEnv()}, ctl.Tool)), func(e example) bool { return !ofMirror(e) })
	if len(all) < 20 {
		t.Fatalf("found only %d examples", len(all))
	}
	for _, e := range all {
		t.Run(e.line, func(t *testing.T) {
			t.Parallel()
			r := newMirrorRig(t)
			if e.command != "chronikctl mirror create" {
				r.follow(source)
			}
			if e.command == "chronikctl mirror delete" {
				r.must("chronikctl mirror promote --all")
			}
			r.must("echo bootstrap.servers=" + from + " >kafka1.properties")
			r.run(example{e.command, strings.NewReplacer("kafka1:9092", from, "kafka2:9092", from).Replace(e.line)})
		})
	}
}

func TestOtherCommandsKnowMirrorsAndTheLockoutWorks(t *testing.T) {
	if testing.Short() {
		t.Skip("it starts two clusters")
	}
	source, r := newSource(t), newMirrorRig(t)
	producer, err := kgo.NewClient(kgo.SeedBrokers(source.Addresses()...), kgo.TransactionalID("open"))
	if err == nil {
		defer producer.Close()
		err = producer.BeginTransaction()
	}
	r.follow(source)
	if err != nil || producer.ProduceSync(t.Context(), &kgo.Record{Topic: "payments"}).FirstErr() != nil {
		t.Fatalf("cannot open a transaction: %v", err)
	}
	for _, step := range [][2]string{
		{"chronikctl mirror verify", "Equal: 101 records, settings of 2 topics, offsets of 1 group, 1 ACL."},
		{"chronikctl txn list --hanging=1ms -o json", `"items": []`},
		{"chronikctl topic list", "read-only mirror of kafka1, following"},
		{"chronikctl topic describe orders", "read-only mirror of kafka1"},
		{"chronikctl topic delete orders --dry-run", "mirror kafka1 stops copying orders"},
		{"chronikctl status", "kafka1: 2 following"},
		{"chronikctl doctor --bundle b.tar.gz >/dev/null || true; tar tzf b.tar.gz", "mirrors.json"},
		{"chronikctl mirror promote orders | sed -n 's/^  Chronik: *//p' >lock.sh; sh lock.sh; chronikctl -b " + source.Nodes[0].Kafka + " acl list", "deny"},
		{"echo new | chronikctl produce orders; chronikctl mirror verify orders", "Equal: 100 records"},
	} {
		if out := r.must(step[0]); !strings.Contains(out, step[1]) {
			t.Errorf("%s lacks %q:\n%s", step[0], step[1], out)
		}
	}
	source.must("echo late | chronikctl produce orders") // a super user is not locked out
	if out, code := r.shell("chronikctl mirror verify orders"); code != cli.ExitNo || !strings.Contains(out, "from the cut-over at offset") {
		t.Errorf("exit code %d\n%s", code, out)
	}
}
