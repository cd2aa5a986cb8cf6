package restore

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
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
	t.Parallel()
	if testing.Short() {
		t.Skip("starts three clusters")
	}
	start := func(store string) *rig {
		return startRig(t, 1, store, testcluster.Options{Config: config,
			Env: []string{"CHRONIK_READ_KAFKA_ENV=true", "CLUSTER_ID=a/b.c", "CHRONIK_STORE_URL=" + store}})
	}
	old := start(t.TempDir())
	old.create("orders", 1)
	old.write(old.client, "orders", 0, "a", "b")
	old.ctl("backup now")
	old.killAll()
	folder := filepath.Join(old.store, "a_2fb_2ec")
	before := fingerprint(t, folder)

	r := start(old.store)
	for _, command := range []string{"backup restore --yes", "backup now", "store claim --yes"} {
		r.refused(command, "another cluster with this id", "another store.url", "--from")
	}
	r.refused("store status", "set another store.url")
	if out, _ := r.try("store", "status"); strings.Contains(out+r.Nodes[0].Log(), "store claim") {
		t.Errorf("the command or the log advises a claim:\n%s", out)
	}
	r.killAll()

	old.setWritable(old.store, 0)
	defer old.setWritable(old.store, 0o200)
	r = start(t.TempDir())
	r.ctl("backup restore --yes --from "+old.store, "Restored backup")
	r.has("orders", 0, "0=a 1=b 2=new")
	r.ctl("backup now")
	r.ctl("backup verify --read-all")
	if fingerprint(t, folder) != before {
		t.Error("the old cluster's objects have changed")
	}
}
