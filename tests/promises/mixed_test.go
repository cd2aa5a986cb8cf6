package promises

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

// replace restarts a node with the binaries in bin.
func (r *rig) replace(s *testcluster.Server, stop func(*testcluster.Server) error, bin string) {
	r.t.Helper()
	r.check(stop(s))
	s.SetBinary(filepath.Join(bin, "chronik-server"))
	s.Restart()
	r.await("chronikctl status")
}

// The nodes and tools of a release and of this build work together under a controller of either,
// and all nodes can go back. The test uses features of metadata.version 4.
func TestMixedClusterAndDowngrade(t *testing.T) {
	t.Parallel()
	for _, release := range releases {
		if release.version >= 4 {
			t.Run(release.commit, func(t *testing.T) {
				t.Parallel()
				mixAndDowngrade(t, release.commit, release.version)
			})
		}
	}
}

func mixAndDowngrade(t *testing.T, commit string, version int) {
	release, build := releaseBuild(t, commit), thisBuild(t)
	r := newRig(t, release)
	r.addStore()
	r.start(3, version)
	r.fillVersion4()
	count, stop := 3, (*testcluster.Server).Stop
	use := func(tools ...string) {
		for _, r.bin = range tools {
			r.useTopic(fmt.Sprint("t", count))
			r.continueVersion4(count)
			count++
		}
	}
	var order []*testcluster.Server // the controller last
	for _, name := range lines(r.must("chronikctl cluster upgrade --plan -o name")) {
		id, err := strconv.Atoi(strings.TrimPrefix(name, "node/"))
		r.check(err)
		order = append(order, r.Nodes[id-1])
	}

	r.replace(order[0], kill, build)
	use(release, build)
	r.replace(order[1], stop, build)
	r.replace(order[2], stop, release) // hands the controller's role to this build
	use(release, build)
	r.replace(order[2], stop, build)
	r.wantSaid("(chronikctl doctor || [ $? = 10 ])", 3, "CHRONIK_TEST_STORE_SPEEDUP=5")
	use(release)

	for _, s := range r.Nodes {
		r.await(`test -s "$DATA"/ballast`, "DATA="+s.Dir)
	}
	r.replace(order[0], kill, release)
	r.replace(order[1], stop, release)
	r.replace(order[2], stop, release)
	use(release)
	for n := 3; n < count; n++ {
		r.expect(fmt.Sprintf("chronikctl consume t%d-back -o :end | sort", n), fmt.Sprintf("2\n2\n2\nt%d\n", n))
	}
}

// useTopic takes a topic with a leader on each node through a transaction, a trim, the trash and a backup.
func (r *rig) useTopic(name string) {
	r.setenv("T", name)
	r.must("chronikctl topic create $T -p 3 && for p in 0 1 2; do seq 2 | chronikctl produce $T -p $p || exit; done")
	r.check(r.beginTransaction(name, name).EndTransaction(r.step(), kgo.TryCommit))
	r.must("chronikctl topic trim $T --before 1 --yes && chronikctl topic delete $T --yes && chronikctl topic restore $T --as $T-back --yes")
	r.await("chronikctl status && chronikctl partition verify && chronikctl metadata verify")
	r.await("chronikctl backup now")
}

// lenientRelease is the last release that lowers the compaction lags and delete.retention.ms without asking.
const lenientRelease = "06dc712b"

// Scripts, which have no terminal, may still lower these settings. Their rollbacks need --allow-data-loss only from metadata.version 5 on.
func TestScriptsLowerCompactionSettings(t *testing.T) {
	t.Parallel()
	release, build := releaseBuild(t, lenientRelease), thisBuild(t)
	r := newRig(t, release)
	r.start(1, 4)
	r.must("chronikctl topic create t -p 1 -c cleanup.policy=compact")
	run := func(finalized bool) {
		t.Helper()
		for _, r.bin = range []string{release, build} {
			for setting, low := range map[string]string{"min.compaction.lag.ms": "1000", "max.compaction.lag.ms": "50000", "delete.retention.ms": "1000"} {
				lower, isLow := "chronikctl config set t "+setting+"="+low, "chronikctl config get t "+setting+" -o csv | grep -w "+low
				raise := lower + "0"
				r.must(raise + " && " + lower + " && " + isLow)
				var image struct{ Offset int64 }
				r.decode("chronikctl metadata dump -o json", &image)
				r.must(raise)
				rollback := fmt.Sprintf("chronikctl cluster rollback --to-offset %d --yes", image.Offset)
				if finalized {
					r.must("! " + rollback + " >out 2>&1 && grep -e --allow-data-loss out && ! " + isLow)
					rollback += " --allow-data-loss"
				}
				r.must(rollback + " && " + isLow)
			}
		}
	}
	run(false)
	r.replace(r.Nodes[0], (*testcluster.Server).Stop, build)
	run(false)
	for _, how := range []string{"--plan", "--finalize --yes"} {
		r.wantSaid("chronikctl cluster upgrade "+how, 1, "discard-damage", "--allow-data-loss")
	}
	run(true)
	r.wantSaid("chronikctl cluster upgrade --plan", 0, "--allow-data-loss")
}
