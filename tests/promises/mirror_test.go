package promises

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

// freezingRelease is the last release whose mirrors stop copying ACLs at their first cut-over.
const freezingRelease = "06dc712b"

// halfPromoted is a node with two mirrors, "a" and "b". Each has the topics NAME1 to NAME3, which move one at a time.
type halfPromoted struct {
	*rig
	records map[string]int  // by topic
	moved   map[string]bool // by topic
}

// A mirror that the release has half promoted continues in this build. Whatever this build does to mirrors before the upgrade is
// finalized, the release can come back. Their ACLs stay frozen, also afterwards, and the difference is a finding.
func TestHalfPromotedMirror(t *testing.T) {
	t.Parallel()
	release, build := releaseBuild(t, freezingRelease), thisBuild(t)
	h := &halfPromoted{rig: newRig(t, release), records: map[string]int{}, moved: map[string]bool{}}
	h.nodeEnv = []string{"CHRONIK_TEST_MIRROR_SPEEDUP=20", "CHRONIK_KAFKA_SUPER_USERS=User:ANONYMOUS",
		"CHRONIK_KAFKA_AUTHORIZER_CLASS_NAME=org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
	source := testcluster.Start(t, testcluster.Options{Binary: filepath.Join(release, "chronik-server"), Env: h.nodeEnv,
		Config: "wal_max_bytes = 268435456\n[kafka]\noffsets.topic.num.partitions = 1\n"})
	h.setenv("SOURCE", source.Kafka)
	h.start(1, 4)
	h.must("chronikctl -b $SOURCE topic create {a,b}{1,2,3} -p 1 && chronikctl -b $SOURCE acl create anna read {a,b}{1,2,3}")
	h.create("a")
	h.promote("a1")
	h.continues("a")

	h.become(build)
	h.create("b")
	h.promote("b1")
	h.must("chronikctl -b $SOURCE acl delete anna read {a,b}{1,3} --yes && echo forgotten | chronikctl -b $SOURCE produce a1")
	h.finds("a", "mirror-source-grew")
	h.isFrozen()
	h.wantSaid("! chronikctl mirror accept --mirror a --yes", 1, "cannot be accepted at metadata.version 4")
	h.continues("a", "b")

	h.become(release)
	h.promote("a2")
	h.continues("a", "b")

	h.become(build)
	h.await("chronikctl cluster upgrade --finalize --yes")
	h.finds("a", "mirror-source-grew")
	h.isFrozen()
	h.become(build)
	for _, topic := range []string{"a3", "b2", "b3"} {
		h.promote(topic)
	}
	h.continues("a", "b")
}

func (h *halfPromoted) create(mirror string) {
	h.t.Helper()
	h.must(fmt.Sprintf("chronikctl mirror create --from $SOURCE --name %[1]s --topics '%[1]s*' --groups '%[1]s*'", mirror))
	h.await("chronikctl topic offsets " + mirror + "{1,2,3}")
}

func (h *halfPromoted) promote(topic string) {
	h.t.Helper()
	h.await("chronikctl mirror promote " + topic + " --mirror " + topic[:1])
	h.moved[topic] = true
}

// become kills the node, and starts it with other binaries, which must be able to replay the metadata.
func (h *halfPromoted) become(bin string) {
	h.t.Helper()
	h.bin = bin
	h.Nodes[0].Kill()
	h.Nodes[0].SetBinary(filepath.Join(bin, "chronik-server"))
	h.Nodes[0].Restart()
	h.await("chronikctl metadata verify")
}

// continues checks that moved topics take a record here, and that the others refuse it, and get it and a group's offset from the source.
func (h *halfPromoted) continues(mirrors ...string) {
	h.t.Helper()
	for _, mirror := range mirrors {
		for _, n := range "123" {
			topic := mirror + string(n)
			h.records[topic]++
			count := h.records[topic]
			produce := fmt.Sprintf("echo %d | chronikctl produce %s", count, topic)
			if h.moved[topic] {
				h.must(produce)
			} else {
				h.must(fmt.Sprintf("! %s && %[1]s -b $SOURCE && chronikctl -b $SOURCE group seek %[2]s %[2]s --to end --yes", produce, topic))
				h.await(fmt.Sprintf("chronikctl group describe %s -o json | grep -E '\"committed\": *%d\\b'", topic, count))
			}
			h.expect("chronikctl consume -o :end "+topic, h.must(fmt.Sprint("seq ", count)))
		}
	}
}

// finds waits until the status of a mirror has a finding.
func (h *halfPromoted) finds(mirror, code string) {
	h.t.Helper()
	h.eventually(func() error {
		if out, stderr, exit := h.shell("chronikctl mirror status -o json --mirror " + mirror); exit != 10 || !strings.Contains(out, code) {
			return fmt.Errorf("exit code %d, want 10 and %s:\n%s%s", exit, code, out, stderr)
		}
		return nil
	})
}

// isFrozen checks that both mirrors report the grants that the source has revoked, and have removed none.
func (h *halfPromoted) isFrozen() {
	h.t.Helper()
	h.finds("a", "mirror-access-differs")
	h.finds("b", "mirror-access-differs")
	h.expect("chronikctl acl list -o csv | grep -c anna", "6\n")
}
