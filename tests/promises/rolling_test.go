package promises

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

// wildcardRelease is the last release that stores wildcards as addresses.
const wildcardRelease = "9e56dad2"

// A cluster of the release upgrades node by node, although it has stored wildcards as its addresses. Until the upgrade is finalized, the
// release opens a directory in which this build has recorded its runs.
func TestRollingUpgradeFromWildcards(t *testing.T) {
	if testing.Short() {
		t.Skip("restarts nodes nine times")
	}
	t.Parallel()
	release, build := releaseBuild(t, wildcardRelease), thisBuild(t)
	r := newRig(t, release)
	r.Cluster = testcluster.StartCluster(t, 3, testcluster.Options{Binary: filepath.Join(release, "chronik-server"),
		Config: "wal_max_bytes = 268435456\ninsecure = ['kafka', 'wal', 'raft']\n"})
	r.setenv("CHRONIK_BOOTSTRAP", strings.Join(r.Addresses(), ","))
	r.await("chronikctl topic create t -p 1")
	var want strings.Builder
	restart := func(s *testcluster.Server, stop func(*testcluster.Server) error, bin string) {
		t.Helper()
		r.check(stop(s))
		for _, address := range []*string{&s.Kafka, &s.WAL, &s.Raft} {
			_, port, err := net.SplitHostPort(*address)
			r.check(err)
			*address = "0.0.0.0:" + port
		}
		s.SetBinary(filepath.Join(bin, "chronik-server"))
		s.Restart()
		r.await("chronikctl status")
		record := fmt.Sprint(want.Len())
		r.must("echo " + record + " | chronikctl produce t")
		want.WriteString(record + "\n")
	}
	hasWildcards := func() bool {
		dump := r.await("chronikctl metadata dump -o json")
		return strings.Contains(dump, `"::"`) || strings.Contains(dump, `"0.0.0.0"`)
	}
	stop := (*testcluster.Server).Stop

	for _, s := range r.Nodes {
		restart(s, stop, release)
	}
	if !hasWildcards() {
		t.Fatal("the release has stored no wildcards")
	}
	restart(r.Nodes[0], kill, build)
	restart(r.Nodes[1], stop, build)
	restart(r.Nodes[0], stop, release)
	_, err := os.Stat(filepath.Join(r.Nodes[0].Dir, "runs"))
	r.check(err)
	restart(r.Nodes[2], stop, build)
	restart(r.Nodes[0], kill, build)
	if hasWildcards() {
		t.Error("wildcards are still stored")
	}
	r.bin = build
	r.await("chronikctl cluster upgrade --finalize --yes")
	restart(r.Nodes[1], kill, build)
	if got := r.must("chronikctl consume t -o :end"); got != want.String() {
		t.Errorf("records %q, want %q", got, &want)
	}
}
