package store

import (
	"encoding/json"
	"os"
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
	r.want(0, "backup now")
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
