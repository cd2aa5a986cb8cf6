package examples

import (
	"os"
	"path/filepath"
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
		t.Skip("tests/backup runs the commands")
	}
	store, env := teststore.Dir(t)
	r := &rig{t: t, dir: t.TempDir(), Cluster: testcluster.StartCluster(t, 1, testcluster.Options{Config: settings, Env: append(env, teststore.Intervals(0, time.Hour, 20)...)})}
	r.env = append(os.Environ(), "PATH="+filepath.Dir(testcluster.Tool(t, "chronikctl"))+":"+os.Getenv("PATH"), "CHRONIK_BOOTSTRAP="+r.Nodes[0].Kafka,
		"HOME="+r.dir, "XDG_CONFIG_HOME="+r.dir, "XDG_CACHE_HOME="+r.dir)
	r.must("chronikctl topic create orders; seq 100 | chronikctl produce orders; chronikctl backup now")
	ran := 0
	for _, e := range collect(cli.NewRoot(&cli.App{Env: cli.OSEnv()}, ctl.Tool)) {
		if ofBackup(e) && e.command != "chronikctl backup restore" { // that needs a second cluster
			r.run(example{e.command, strings.ReplaceAll(e.line, "s3://acme/chronik", store.String())})
			ran++
		}
	}
	if ran < 10 {
		t.Errorf("found only %d examples", ran)
	}
}
