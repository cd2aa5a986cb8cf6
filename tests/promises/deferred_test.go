package promises

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

// ignoringRelease is the last release that stores compression.type, unclean.leader.election.enable and throttles without effect.
const ignoringRelease = "9e56dad2"

// deferredList is the list of settings in the plan and in the result of an upgrade.
type deferredList struct {
	Settings struct {
		Values []struct{ Resource, Place, Name, Value, Effect, Remove string }
		Gaps   []string
	}
}

func (r *rig) wantDeferred(line string, partial bool, want ...string) (list deferredList) {
	r.t.Helper()
	r.check(json.Unmarshal([]byte(r.await(line+" -o json")), &list))
	var got []string
	for _, v := range list.Settings.Values {
		got = append(got, fmt.Sprintf("%s %s %s=%s", v.Place, v.Resource, v.Name, v.Value))
	}
	if !slices.Equal(got, want) || partial != (len(list.Settings.Gaps) > 0) {
		r.t.Fatalf("%s lists %q without %q, want %q", line, got, list.Settings.Gaps, want)
	}
	return list
}

// wantSaid runs a command line that must succeed, and checks how often it prints each text.
func (r *rig) wantSaid(line string, times int, texts ...string) {
	r.t.Helper()
	out := r.must(line + " 2>&1")
	for _, text := range texts {
		if strings.Count(out, text) != times {
			r.t.Errorf("%s should say %q %d times:\n%s", line, text, times, out)
		}
	}
}

// TestIgnoredValuesAreListedBeforeTheyAct stores values with the release, in every place that there is.
func TestIgnoredValuesAreListedBeforeTheyAct(t *testing.T) {
	t.Parallel()
	r, build := newRig(t, releaseBuild(t, ignoringRelease)), thisBuild(t)
	address, login := testcluster.FreeAddress(t), testcluster.FreeAddress(t)
	node := testcluster.Start(t, testcluster.Options{Binary: filepath.Join(r.bin, "chronik-server"), Config: fmt.Sprintf(`wal_max_bytes = 268435456
[kafka]
listeners = "PLAINTEXT://%s,SASL_PLAINTEXT://%s"
authorizer.class.name = "StandardAuthorizer"
super.users = "User:ANONYMOUS"
compression.type = "lz4"
log.roll.jitter.hours = 1
`, address, login)})
	r.setenv("CHRONIK_BOOTSTRAP", address)
	r.await("chronikctl topic create orders gone -c unclean.leader.election.enable=true")
	r.must(`set -e
		chronikctl topic delete gone --yes
		chronikctl topic create gone -c unclean.leader.election.enable=false -c compression.type=producer
		chronikctl topic create a-1 -c compression.type=gzip
		chronikctl config set node/1 leader.replication.throttled.rate=1000
		chronikctl config set cluster compression.zstd.level=9
		echo "$PASSWORD" | chronikctl user create ops --password-file -
		chronikctl acl create ops describe,describe-configs,alter cluster
		chronikctl acl create ops describe-configs,describe 'a-*'
		chronikctl acl create ops describe gone`)
	all := []string{"file node/1 compression.type=lz4", "topic topic/a-1 compression.type=gzip", "cluster cluster compression.zstd.level=9",
		"node node/1 leader.replication.throttled.rate=1000", "trash topic/gone unclean.leader.election.enable=true", "topic topic/orders unclean.leader.election.enable=true"}

	r.bin = build
	r.wantDeferred("chronikctl cluster upgrade --plan", false, all...)
	r.check(node.Stop())
	node.SetBinary(filepath.Join(build, "chronik-server"))
	node.Restart()
	list := r.wantDeferred("chronikctl cluster upgrade --finalize --dry-run", false, all...)
	asOps := `CHRONIK_PASSWORD="$PASSWORD" chronikctl -b ` + login + " --user ops cluster upgrade --plan"
	r.wantDeferred(asOps, false, all...) // the metadata log shows the topics that the user cannot see
	r.must("chronikctl acl create ops read __chronik_metadata --deny")
	r.wantDeferred(asOps, true, all[:4]...)
	r.wantSaid(asOps, 1, "is partial", "topics that you may not see", "the settings of 1 topic", "topics in the trash")

	const waits, never = "compression.type has no effect until the upgrade is finalized", "warning: flush.ms has no effect: "
	r.wantSaid("chronikctl topic create new -c compression.type=zstd -c flush.ms=1 --dry-run", 1, waits, never)
	r.wantSaid("chronikctl topic alter orders gone -c compression.type=zstd -c flush.ms=1 --dry-run", 1, waits, never)
	r.wantSaid("chronikctl config set orders,gone compression.type=zstd flush.ms=1 --dry-run", 1, waits, never)
	if _, stderr, code := r.shell("chronikctl config set orders cleanup.policy="); code == 0 {
		t.Errorf("an empty policy was stored, which the release would take for delete: %s", stderr)
	}

	for _, v := range list.Settings.Values {
		if v.Place != "file" && v.Resource != "topic/orders" {
			r.must(strings.Replace(v.Remove, " && ", " --yes && ", 1))
		}
	}
	r.wantSaid("chronikctl cluster upgrade --finalize --yes", 1, "those records are lost", "topic/orders: unclean", "node/1 in its config file", "finalized metadata.version")
	r.wantDeferred("chronikctl cluster upgrade --plan", false)
	r.wantSaid("chronikctl config set orders compression.type=zstd cleanup.policy=", 0, "warning")
	r.wantSaid("chronikctl config set cluster num.io.threads=4", 1, "warning: num.io.threads has no effect")
	r.wantSaid("(chronikctl doctor || [ $? = 10 ])", 1, "cluster: num.io.threads=4 has no effect", "node/1 in its config file: log.roll.jitter")
	r.wantSaid("(chronikctl doctor || [ $? = 10 ])", 0, "compression.type", "process.roles")
}
