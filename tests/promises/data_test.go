package promises

import (
	"fmt"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

// releases are the commits whose data must open, newest first, each with its metadata.version.
var releases = []struct {
	commit  string
	version int
}{{"06a010c3", 5}, {"06dc712b", 4}, {"9e56dad2", 3}, {"7ea4ee4f", 2}, {"4b1480e", 1}}

// upgrade is a cluster that a release fills and this build takes over.
type upgrade struct {
	*rig
	version  int // metadata.version of the release
	kafka    *kgo.Client
	admin    *kadm.Client
	producer int64       // id of the idempotent producer
	open     *kgo.Client // its transaction spans the upgrade

	hidesDigests bool
}

func kill(s *testcluster.Server) error {
	s.Kill()
	return nil
}

func TestData(t *testing.T) {
	t.Parallel()
	for _, release := range releases {
		t.Run(release.commit, func(t *testing.T) {
			bin := releaseBuild(t, release.commit)
			if release.version >= 5 {
				t.Run("incidents", func(t *testing.T) {
					t.Parallel()
					upgradeAfterIncidents(newRig(t, bin), release.version)
				})
			}
			for _, nodes := range []int{3, 1} {
				for how, stop := range map[string]func(*testcluster.Server) error{"stopped": (*testcluster.Server).Stop, "killed": kill} {
					t.Run(fmt.Sprintf("%d-%s", nodes, how), func(t *testing.T) {
						t.Parallel()
						u := &upgrade{rig: newRig(t, bin), version: release.version}
						u.run(nodes, stop)
					})
				}
			}
		})
	}
}

func (u *upgrade) run(nodes int, stop func(*testcluster.Server) error) {
	build := thisBuild(u.t)
	if u.version >= 4 {
		u.addStore()
	}
	u.start(nodes, u.version)
	u.kafka = u.client()
	u.admin = kadm.NewClient(u.kafka)
	u.fill()
	want := u.contents()
	if u.nodesWithSegment("late record") == nodes {
		u.t.Fatal("the late records have moved to segments, so the WAL would not be tested")
	}
	u.eachNode(stop)

	u.bin = build
	u.reopen("before finalizing", want)
	current, latest := u.metadataVersions()
	if current != u.version {
		u.t.Fatalf("metadata.version is %d before finalizing, want %d", current, u.version)
	}
	if latest > current {
		u.await("chronikctl cluster upgrade --finalize --yes")
		u.hidesDigests = u.version == 3 // its digests and hashes let readers test passwords
		u.verify("after finalizing", want)
	}
	u.must("echo new | chronikctl produce later")
	u.eachNode(stop)
	u.reopen("after the second start", want)
	if current, _ = u.metadataVersions(); current != latest {
		u.t.Fatalf("metadata.version is %d after finalizing, want %d", current, latest)
	}

	u.expect("chronikctl consume later -o :end", "new\n")
	u.sendSequence(2)
	if u.version >= 2 {
		u.check(u.open.EndTransaction(u.step(), kgo.TryCommit))
		u.awaitCommitted("early-commit", "late-commit", "open")
		u.must("chronikctl topic restore deleted --yes")
		u.expect("chronikctl consume deleted -o :end", "from the trash\n")
	}
	u.await("chronikctl partition verify")
	u.await("chronikctl metadata verify")
	if u.version >= 5 {
		u.continueVersion5()
	}
	if u.version >= 4 {
		u.continueVersion4(3)
		u.restoreBackup(nodes)
	}
}

func (r *rig) metadataVersions() (current, latest int) {
	var plan struct{ MetadataVersion, LatestMetadataVersion int }
	r.decode("chronikctl cluster upgrade --plan -o json", &plan)
	return max(plan.MetadataVersion, 1), plan.LatestMetadataVersion // the first release stored no version
}

// startAll starts the stopped nodes with the binaries of the rig.
func (r *rig) startAll() {
	r.eachNode(func(s *testcluster.Server) error {
		s.SetBinary(filepath.Join(r.bin, "chronik-server"))
		return s.TryRestart()
	})
}

func (u *upgrade) reopen(when string, want contents) {
	u.startAll()
	u.await("chronikctl status")
	u.verify(when, want)
}

var digestInLog = regexp.MustCompile(`^metadata tail .*\.(hash|digest)$`)

func (u *upgrade) verify(when string, want contents) {
	u.sendSequence(0)
	u.sendSequence(1)
	got := u.contents()
	unchanged := contents{}
	for path, value := range want {
		hidden := u.hidesDigests && digestInLog.MatchString(path)
		if !hidden {
			unchanged[path] = value
		} else if got[path] == value {
			u.t.Errorf("%s: %s is still %q", when, path, value)
		}
	}
	u.wantContents(when, got, unchanged)
	if u.version >= 2 {
		u.awaitCommitted("early-commit", "late-commit")
	}
	if u.version >= 3 {
		const list = " chronikctl topic list -o name -b $LOGIN --user anna -X security.protocol=sasl_plaintext"
		for _, mechanism := range []string{"SCRAM-SHA-256", "SCRAM-SHA-512"} {
			u.expect("CHRONIK_PASSWORD=$PASSWORD"+list+" -X sasl.mechanism="+mechanism, "topic/records\n") // the ACLs hide the others
		}
		u.expect("CHRONIK_PASSWORD=wrong"+list+"; echo $?", "4\n")
	}
}
