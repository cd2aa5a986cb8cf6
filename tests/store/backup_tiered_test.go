package store

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

func TestVerifyRepairsWhatTheDiskHasAndReportsTheRest(t *testing.T) {
	t.Parallel()
	r := start(t, setup{})
	r.await(anyCode, "store status", "No complete backup yet") // the store is set up
	r.want(0, "topic create clicks -p 1 -c remote.storage.enable=true")
	for range 2 { // a chunk each
		for range 4 {
			r.produce(r.client, "clicks", 0, 500)
		}
		r.want(0, "backup now")
	}
	r.want(0, "config set clicks local.retention.bytes=50000")
	first := r.localStarts("clicks", func(starts []int64) bool { return starts[0] > 0 })[0]
	chunks := r.chunks("clicks", 0)
	if len(chunks) != 2 || first > 2000 {
		t.Fatalf("local start %d, chunks %q", first, chunks)
	}
	intact, err := os.ReadFile(chunks[0])
	r.must(err)
	r.must(os.Remove(chunks[0]))
	r.must(os.Remove(chunks[1]))
	r.want(cli.ExitNo, "backup verify", "Damaged: 2 objects", "are no longer on disk", "the next backup uploads the partition again")
	r.want(cli.ExitPartial, "backup now", "is incomplete", "the store has lost offsets 0 to 1999")
	r.want(0, "backup list 2", "is damaged")
	for _, command := range []string{"store status", "status"} {
		r.await(anyCode, command, "backup 2 has damage that was not repaired")
	}
	r.want(cli.ExitNo, "backup verify --read-all", "Damaged: 1 object", "offsets 0 to 1999")

	r.must(os.WriteFile(chunks[0], intact, 0o600))
	r.want(0, "backup verify --read-all", "Intact")
	r.awaitWithout("store status", "damage")
}

// Uploads are off, so the leader that learns of the damage cannot repair it.
func TestARestartedLeaderRepairsWhatAVerificationHasFound(t *testing.T) {
	long(t, "it restarts a node")
	r := start(t, setup{})
	r.await(anyCode, "store status", "No complete backup yet")
	r.want(0, "topic create clicks -p 1 -c remote.storage.enable=true")
	r.produce(r.client, "clicks", 0, 500)
	r.want(0, "backup now")
	r.want(0, "config set clicks remote.log.copy.disable=true --yes")
	chunk := r.chunks("clicks", 0)[0]
	data, err := os.ReadFile(chunk)
	r.must(err)
	data[70] ^= 1
	r.must(os.WriteFile(chunk, data, 0o600))
	r.want(cli.ExitNo, "backup verify --read-all", "Damaged: 1 object")
	r.Nodes[0].Kill()
	r.Nodes[0].Restart()
	r.await(anyCode, "config set clicks remote.log.copy.disable=false local.retention.ms=1 --yes", "local.retention.ms")
	r.localStarts("clicks", func(starts []int64) bool { return starts[0] == 500 })
	r.want(0, "backup now")
	r.want(0, "backup verify --read-all", "Intact")
}

func TestTheTrashShowsWhatATieredTopicHasInTheStore(t *testing.T) {
	t.Parallel()
	r := start(t, setup{})
	r.await(anyCode, "store status", "No complete backup yet") // the store is set up
	r.want(0, "topic create clicks -p 1 -c remote.storage.enable=true")
	r.want(0, "topic create orders -p 1")
	r.produce(r.client, "clicks", 0, 500)
	r.produce(r.client, "orders", 0, 500)
	r.want(0, "backup now")
	r.want(0, "topic delete clicks orders --yes")
	var list struct {
		Items []struct {
			Name        string
			StoredBytes int64
		}
	}
	r.must(json.Unmarshal([]byte(r.want(0, "topic list --trash -o json", "clicks", "orders")), &list))
	for _, topic := range list.Items {
		if topic.StoredBytes > 0 != (topic.Name == "clicks") {
			t.Errorf("%s has %d bytes in the store", topic.Name, topic.StoredBytes)
		}
	}
	r.want(0, "topic list --trash", "STORED")
	r.want(0, "topic delete --trash --all --dry-run", "in the store")
}

func TestALostManifestMakesABackupIncompleteAtOnce(t *testing.T) {
	t.Parallel()
	r := start(t, setup{})
	r.await(anyCode, "store status", "No complete backup yet") // the store is set up
	r.want(0, "topic create clicks -p 1 -c remote.storage.enable=true -c local.retention.ms=1")
	r.produce(r.client, "clicks", 0, 500)
	r.localStarts("clicks", func(starts []int64) bool { return starts[0] == 500 })
	r.want(0, "config set clicks local.retention.ms=3600000")
	r.want(0, "backup now")
	manifests, err := filepath.Glob(filepath.Join(r.folder(), "topics/*/0/*.manifest"))
	r.must(err)
	for _, name := range manifests {
		r.must(os.Remove(name))
	}
	r.produce(r.client, "clicks", 0, 1)
	if out := r.want(cli.ExitPartial, "backup now", "is incomplete", ".manifest"); strings.Contains(out, "took too long") {
		t.Errorf("the backup has waited:\n%s", out)
	}
	r.await(anyCode, "status", "has damage that was not repaired")
}

func TestASweepHasALostChunkUploadedAgain(t *testing.T) {
	t.Parallel()
	r := start(t, setup{env: []string{"CHRONIK_STORE_SWEEP_INTERVAL=1s"}})
	r.await(anyCode, "store status", "No complete backup yet") // the store is set up
	r.want(0, "topic create orders -p 1")
	r.produce(r.client, "orders", 0, 10)
	r.want(0, "backup now")
	r.must(os.Remove(r.chunks("orders", 0)[0]))
	r.await(anyCode, "backup list 1", "is damaged")
	r.await(anyCode, "backup list 2", "is complete")
	r.want(0, "backup verify 2 --read-all", "Intact")
	r.awaitWithout("store status", "damage")
}

// No backup is scheduled, so only the reader can tell the controller.
func TestObjectThatAReaderMissesIsStillReportedAfterARestart(t *testing.T) {
	t.Parallel()
	r := start(t, setup{})
	r.await(anyCode, "store status", "No complete backup yet") // the store is set up
	r.want(0, "topic create clicks -p 1 -c remote.storage.enable=true -c local.retention.ms=1")
	r.produce(r.client, "clicks", 0, 500)
	r.localStarts("clicks", func(starts []int64) bool { return starts[0] == 500 })
	r.want(0, "backup now")
	chunk := r.chunks("clicks", 0)[0]
	r.must(os.Rename(chunk, chunk+"-away"))
	_, stopReading := r.background("consume clicks")
	r.await(anyCode, "store status", "cannot read offsets 0 to")
	r.await(0, "metadata tail", "backup 1 found damaged")
	stopReading()

	r.killAll()
	r.startAll()
	r.await(anyCode, "backup list 1", "is damaged")
	r.await(anyCode, "store status", "has damage that was not repaired")
	r.must(os.Rename(chunk+"-away", chunk))
	r.want(0, "backup verify", "Intact")
	r.want(0, "backup list 1", "is complete")
	r.awaitWithout("store status", "damage")
}
