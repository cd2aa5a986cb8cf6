package promises

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/testkit/teststore"
)

// storelessRelease is the last release without backups and tiered topics.
const storelessRelease = "9e56dad2"

// Nodes get [store] as they are upgraded. Until the upgrade is finalized they do not use it, so the release can come back.
func TestStoreIsUnusedUntilTheUpgradeIsFinalized(t *testing.T) {
	t.Parallel()
	release, build := releaseBuild(t, storelessRelease), thisBuild(t)
	store := objstore.NewFaulty(objstore.NewMem())
	server := teststore.Serve(t, store)
	section := fmt.Sprintf("\n[store]\nurl = %q\nendpoint = %q\ncredentials = %q\nbackup_interval = '1s'\nsweep_interval = '1s'\n", server.URL(""), server.Endpoint, server.KeysFile)
	r := newRig(t, release)
	r.Cluster = testcluster.StartCluster(t, 3, testcluster.Options{Binary: filepath.Join(release, "chronik-server"),
		Config: "wal_max_bytes = 268435456\n[kafka]\n"})
	r.setenv("CHRONIK_BOOTSTRAP", strings.Join(r.Addresses(), ","))
	r.await("chronikctl topic create t -p 1")
	var want strings.Builder
	produce := func() {
		record := fmt.Sprint(want.Len())
		r.must("echo " + record + " | chronikctl produce t")
		want.WriteString(record + "\n")
	}
	refused := func(line string) {
		t.Helper()
		if out, _, code := r.shell(line + " 2>&1"); code == 0 || !strings.Contains(out, "upgrade") {
			t.Errorf("%s: exit code %d, want a refusal that names the upgrade:\n%s", line, code, out)
		}
	}
	restart := func(s *testcluster.Server, bin, section string) {
		t.Helper()
		r.check(s.Stop())
		s.SetBinary(filepath.Join(bin, "chronik-server"))
		s.SetConfig(func(old string) string {
			const check = "log.retention.check.interval.ms = 200\n" // the release does not know it either
			before, _, _ := strings.Cut(strings.Replace(old, check, "", 1), "\n[store]")
			if section == "" {
				return before
			}
			return strings.Replace(before, "[kafka]\n", "[kafka]\n"+check, 1) + section
		})
		s.Restart()
		r.await("chronikctl status")
		produce()
	}
	produce()
	r.bin = build
	restart(r.Nodes[0], build, section)
	restart(r.Nodes[1], build, section)
	refused("chronikctl backup now")
	restart(r.Nodes[2], build, section)
	refused("chronikctl backup now")
	refused("chronikctl config set t remote.storage.enable=true --yes")
	restart(r.Nodes[0], release, "")
	restart(r.Nodes[0], build, section)
	if calls := store.Counts().Calls; len(calls) > 0 {
		t.Fatalf("the store has had the calls %v", calls)
	}

	r.await("chronikctl cluster upgrade --finalize --yes")
	r.await("chronikctl backup verify --read-all") // the schedule begins by itself
	r.must("chronikctl config set t remote.storage.enable=true local.retention.ms=1 --yes")
	r.awaitLocalStart("t", int64(strings.Count(want.String(), "\n")))
	if got := r.must("chronikctl consume t -o :end"); got != want.String() {
		t.Errorf("records %q, want %q", got, &want)
	}
}

// awaitLocalStart waits until the records of partition 0 below an offset are only in the store.
func (r *rig) awaitLocalStart(topic string, offset int64) {
	admin := kadm.NewClient(r.client())
	r.eventually(func() error {
		starts, err := admin.ListLocalLogStartOffsets(r.step(), topic)
		if at, _ := starts.Lookup(topic, 0); err == nil && at.Offset < offset {
			return fmt.Errorf("the records are on disk from offset %d on", at.Offset)
		}
		return err
	})
}
