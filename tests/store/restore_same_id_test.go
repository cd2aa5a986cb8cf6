package store

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

// setWritable changes the modes of all below a folder.
func (r *rig) setWritable(folder string, writable fs.FileMode) {
	r.must(filepath.WalkDir(folder, func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return os.Chmod(path, 0o500|writable)
	}))
}

// Compose files for Kafka set CLUSTER_ID, so a cluster that has lost its disks starts again with the same id and store.
func TestNewClusterWithTheIDOfTheLostOne(t *testing.T) {
	long(t, "starts three clusters")
	withID := func(dir string) *rig {
		return startForRestore(t, setup{dir: dir, env: []string{"CHRONIK_READ_KAFKA_ENV=true", "CLUSTER_ID=a/b.c"}})
	}
	old := withID(t.TempDir())
	old.create("orders", 1)
	old.put(old.client, "orders", 0, "a", "b")
	old.want(0, "backup now")
	old.killAll()
	folder := filepath.Join(old.dir, "a_2fb_2ec")
	before := fingerprint(t, folder)

	r := withID(old.dir)
	for _, command := range []string{"backup restore --yes", "backup now", "store claim --yes"} {
		r.want(cli.ExitFailed, command, "another cluster with this id", "another store.url", "--from")
	}
	r.want(cli.ExitNo, "store status", "set another store.url")
	if out, _ := r.Ctl(r.ctx, "store status"); strings.Contains(out+r.Nodes[0].Log(), "store claim") {
		t.Errorf("the command or the log advises a claim:\n%s", out)
	}
	r.killAll()

	old.setWritable(old.dir, 0)
	defer old.setWritable(old.dir, 0o200)
	r = withID(t.TempDir())
	r.want(0, "backup restore --yes --from "+old.dir, "Restored backup")
	r.has("orders", 0, "0=a 1=b 2=new")
	r.want(0, "backup now")
	r.want(0, "backup verify --read-all")
	if fingerprint(t, folder) != before {
		t.Error("the old cluster's objects have changed")
	}
}
