package examples

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/testkit/teststore"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl"
)

// ofBackup reports whether an example needs a store with a backup.
func ofBackup(e example) bool {
	return strings.HasPrefix(e.command, "chronikctl backup ") || strings.HasPrefix(e.command, "chronikctl store ")
}

func TestBackupExamples(t *testing.T) {
	if testing.Short() {
		t.Skip("tests/store runs the commands")
	}
	old, store := startWithStore(t)
	old.must("chronikctl topic create orders; seq 100 | chronikctl produce orders; chronikctl backup now")
	ran := 0
	var fresh *rig
	for _, e := range collect(cli.NewRoot(&cli.App{Env: cli.OSEnv()}, ctl.Tool)) {
		if !ofBackup(e) {
			continue
		}
		r := old
		if e.command == "chronikctl backup restore" && !strings.Contains(e.line, "--topic") {
			if fresh == nil {
				fresh, _ = startWithStore(t, "CHRONIK_STORE_URL="+store)
				fresh.must("for i in $(seq 300); do chronikctl backup list && break; sleep 0.1; done")
			}
			r = fresh
		}
		if e.command == "chronikctl store forget" && !strings.Contains(e.line, "--dry-run") { // it needs nodes without [store]
			r, _ = startWithStore(t)
			r.must("chronikctl backup now")
			r.Nodes[0].Kill()
			r.Nodes[0].SetEnv(nil)
			r.Nodes[0].Restart()
		}
		r.run(example{e.command, strings.ReplaceAll(e.line, "s3://acme/chronik", store)})
		ran++
	}
	if ran < 12 || fresh == nil {
		t.Fatalf("found only %d examples", ran)
	}
}

// startWithStore starts a node whose store is a new directory, unless more names another.
func startWithStore(t *testing.T, more ...string) (r *rig, store string) {
	dir, env := teststore.Dir(t)
	env = slices.Concat(env, teststore.Intervals(0, time.Hour, 20), more)
	r = &rig{t: t, dir: t.TempDir(), Cluster: testcluster.StartCluster(t, 1, testcluster.Options{Config: settings, Env: env})}
	r.env = append(os.Environ(), "PATH="+filepath.Dir(testcluster.Tool(t, "chronikctl"))+":"+os.Getenv("PATH"), "CHRONIK_BOOTSTRAP="+r.Nodes[0].Kafka,
		"HOME="+r.dir, "XDG_CONFIG_HOME="+r.dir, "XDG_CACHE_HOME="+r.dir)
	return r, dir.String()
}
