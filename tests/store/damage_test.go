package store

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/uuid"
)

const discardOrders = "partition discard-damage orders:0 "

// startSegmented starts a single node with a topic orders of several segments.
func startSegmented(t *testing.T, settings ...string) (*rig, uuid.UUID) {
	t.Parallel()
	r := start(t, setup{})
	r.client = r.connect(kgo.ProducerBatchMaxBytes(200_000))
	id := r.create("orders", 1, append(settings, "segment.bytes=1048576")...)
	r.write("orders", 6000)
	return r, id
}

// damageOrders flips a bit in the second segment, and has the node find that.
func (r *rig) damageOrders(id uuid.UUID) {
	r.until("segments", func() error {
		if len(r.Nodes[0].Segments(id, 0)) < 4 {
			return errors.New("there are too few")
		}
		return nil
	})
	r.must(testcluster.FlipBit(r.Nodes[0].Segments(id, 0)[1], 300_000))
	r.want(anyCode, "partition verify orders")
}

func (r *rig) backUp() { r.await(0, "backup now", "is complete") }

// discard gives up the damage of orders, and checks that backups continue.
func (r *rig) discard() {
	r.want(0, discardOrders+"--yes --accept-data-loss "+r.metadata().Cluster)
	r.write("orders", 10)
	r.backUp()
}

func TestTieredLogStartsBehindStoredDamage(t *testing.T) {
	r, id := startSegmented(t, tiering)
	r.backUp()
	r.damageOrders(id)
	r.localStarts("orders", func(starts []int64) bool { return starts[0] > 0 })
	r.read("orders", 0)
}

func TestTieredDamageThatIsNotStoredCanBeDiscarded(t *testing.T) {
	r, id := startSegmented(t, tiering)
	r.damageOrders(id)
	r.await(anyCode, "status", "discard-damage orders:0")
	r.discard()
	r.want(0, "backup verify --read-all")
}

func TestTieredDamageThatTheStoreHasLostCanBeDiscarded(t *testing.T) {
	r, id := startSegmented(t, tiering)
	r.backUp()
	for _, chunk := range r.chunks("orders", 0) {
		r.must(os.Remove(chunk))
	}
	r.damageOrders(id)
	r.await(anyCode, "status", "the object store should have", "discard-damage orders:0")
	r.discard()
	r.await(0, "backup verify --read-all")
}

func TestDamageIsRepairedFromABackup(t *testing.T) {
	r, id := startSegmented(t)
	r.backUp()
	r.damageOrders(id)
	r.await(0, "status", "has repaired damaged records")
	r.read("orders", 0)
}

func TestBackupOfCompactedRecordsIsNamedBeforeTheDiscard(t *testing.T) {
	t.Parallel()
	r := start(t, setup{kafka: "\"log.cleaner.backoff.ms\" = 200\n"})
	id := r.create("orders", 1, "cleanup.policy=compact", "segment.bytes=1048576", "min.cleanable.dirty.ratio=0.01")
	client := r.connect(kgo.ProducerBatchMaxBytes(200_000))
	var records []*kgo.Record
	for i := range int64(6000) {
		records = append(records, &kgo.Record{Topic: "orders", Key: value("key", 0, i-i%10/9)[:20], Value: value("orders", 0, i)})
	}
	r.must(client.ProduceSync(r.ctx, records...).FirstErr())
	r.until("compaction", func() error {
		if out := r.want(0, "consume orders -o :20 -f %o,"); strings.Contains(out, ",8,") {
			return errors.New(out)
		}
		return nil
	})
	r.backUp()
	r.must(testcluster.FlipBit(r.Nodes[0].Segments(id, 0)[0], 300_000))
	r.want(anyCode, "partition verify orders")

	status := r.await(anyCode, "status", "backup 1 has offsets", "discard-damage orders:0")
	restore := regexp.MustCompile(`backup restore 1 --topic orders --as \S+`).FindString(status)
	if restore == "" {
		t.Fatal(status)
	}
	r.want(0, discardOrders+"--dry-run", restore)
	r.want(0, restore+" --yes")
}

func TestDamageIsRepairedFromAnUnfinishedBackup(t *testing.T) {
	r, id := startSegmented(t)
	r.create("open", 1)
	producer := r.connect(kgo.TransactionalID("open"), kgo.TransactionTimeout(5*time.Minute))
	r.must(producer.BeginTransaction())
	r.put(producer, "open", 0, "holds up the backup")

	ctx, cancel := context.WithCancel(r.ctx)
	var command sync.WaitGroup
	defer command.Wait()
	defer cancel()
	command.Go(func() { r.Ctl(ctx, "backup now") })
	r.await(anyCode, "status", "backup 1: 1 of 2 partitions uploaded")

	r.damageOrders(id)
	r.await(anyCode, "status", "has repaired damaged records", "No complete backup yet")
	r.read("orders", 0)
}

func TestDamageEndsItsPartOfABackup(t *testing.T) {
	r, id := startSegmented(t)
	r.create("other", 1)
	r.put(r.client, "other", 0, "a")
	r.damageOrders(id)

	out := r.want(cli.ExitPartial, "backup now", "orders/0: its log is damaged at offset", "is still damaged, and what to do")
	if strings.Contains(out, "took too long") {
		t.Error("the backup has waited for the damaged partition")
	}
	var damaged int64
	_, err := fmt.Sscan(regexp.MustCompile(`is damaged at offset (\d+): `).FindStringSubmatch(out)[1], &damaged)
	r.must(err)
	r.want(0, "backup list 1", fmt.Sprintf("partition 0: offsets 0 to %d", damaged-1), "Topic other:")
	r.await(anyCode, "status", "still reports the damage")

	r.want(0, discardOrders+"--yes --accept-data-loss "+r.metadata().Cluster)
	r.backUp()
}

func TestStatusReportsTheDamagedBackupOfADeletedTopic(t *testing.T) {
	t.Parallel()
	r := start(t, setup{})
	r.create("gone", 1)
	r.put(r.client, "gone", 0, "a")
	r.backUp()
	r.must(testcluster.FlipBit(r.chunks("gone", 0)[0], 63))
	r.want(0, "topic delete gone --yes")
	r.backUp()
	r.want(cli.ExitNo, "backup verify 1 --read-all", "is damaged: 1 topic")
	r.await(anyCode, "status", "backup 1 is damaged, and has deleted topics", "backup verify 1 --read-all")
	r.want(0, "backup delete 1 --dry-run", "gone")
}
