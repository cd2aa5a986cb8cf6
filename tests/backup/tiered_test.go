package backup

import (
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

func TestVerifyRepairsWhatTheDiskHasAndReportsTheRest(t *testing.T) {
	t.Parallel()
	r := startWithDir(t, 1, 0)
	cl := r.client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	r.await("store status", "No complete backup yet") // the store is set up
	r.want(0, "topic create clicks -p 1 -c remote.storage.enable=true")
	for range 2 { // a chunk each
		for range 4 {
			r.produce(cl, "clicks", 0, 500)
		}
		r.want(0, "backup now")
	}
	r.want(0, "config set clicks local.retention.bytes=50000")
	var start int64
	r.until(func() bool {
		listed, _ := kadm.NewClient(cl).ListLocalLogStartOffsets(r.ctx, "clicks") // an error leaves the offset at 0 or below
		start = listed["clicks"][0].Offset
		return start > 0
	}, func() string { return "no records have left the disk" })
	chunks := r.files("topics/*/0/*.chunk")
	if len(chunks) != 2 || start > 2000 {
		t.Fatalf("local start %d, chunks %q", start, chunks)
	}
	first, err := os.ReadFile(chunks[0])
	r.must(err)
	r.must(os.Remove(chunks[0]))
	r.must(os.Remove(chunks[1]))
	r.want(cli.ExitNo, "backup verify", "Damaged: 2 objects", "are no longer on disk", "the next backup uploads the partition again")
	r.want(0, "backup now")
	for _, command := range []string{"store status", "status"} {
		r.await(command, "backup 2 has damage that was not repaired")
	}
	r.want(cli.ExitNo, "backup verify --read-all", "Damaged: 1 object", "offsets 0 to 1999")

	r.must(os.WriteFile(chunks[0], first, 0o600))
	r.want(0, "backup verify --read-all", "Intact")
	var out string
	r.until(func() bool { out, _ = r.try("store status"); return !strings.Contains(out, "damage") }, func() string { return "the finding stays: " + out })
}

// Uploads are off, so the leader that learns of the damage cannot repair it.
func TestARestartedLeaderRepairsWhatAVerificationHasFound(t *testing.T) {
	if testing.Short() {
		t.Skip("it restarts a node")
	}
	t.Parallel()
	r := startWithDir(t, 1, 0)
	r.await("store status", "No complete backup yet")
	r.want(0, "topic create clicks -p 1 -c remote.storage.enable=true")
	r.produce(r.client(), "clicks", 0, 500)
	r.want(0, "backup now")
	r.want(0, "config set clicks remote.log.copy.disable=true --yes")
	chunk := r.files("topics/*/0/*.chunk")[0]
	data, err := os.ReadFile(chunk)
	r.must(err)
	data[70] ^= 1
	r.must(os.WriteFile(chunk, data, 0o600))
	r.want(cli.ExitNo, "backup verify --read-all", "Damaged: 1 object")
	r.Nodes[0].Kill()
	r.Nodes[0].Restart()
	r.await("config set clicks remote.log.copy.disable=false local.retention.ms=1 --yes", "local.retention.ms")
	r.until(func() bool {
		listed, _ := kadm.NewClient(r.client()).ListLocalLogStartOffsets(r.ctx, "clicks") // an error leaves the offset at 0 or below
		return listed["clicks"][0].Offset == 500
	}, func() string { return "the records have not left the disk" })
	r.want(0, "backup now")
	r.want(0, "backup verify --read-all", "Intact")
}
