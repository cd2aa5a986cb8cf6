package disks

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

// flipBatch flips a bit in the batch with a base offset.
func flipBatch(paths []string, offset int64) error {
	for _, path := range paths {
		content, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		position := int64(0)
		for b := range recordbatch.Batches(content) {
			if position += int64(len(b.Bytes)); b.BaseOffset == offset {
				return testcluster.FlipBit(path, position-2)
			}
		}
	}
	return fmt.Errorf("no segment has batch %d", offset)
}

// Each replica has another damaged batch, which heals. Then all lose an abort marker and a commit marker, which are discarded. Consumers
// get exactly the committed records, also from a restored backup.
func TestDisksRepairKeepsTransactions(t *testing.T) {
	store := t.TempDir()
	r := start(t, setup{nodes: 3, top: "wal_max_bytes = 268435456\nwrite_once = false\n", kafka: fmt.Sprintf("[store]\nurl = %q", store)})
	r.do("topic create orders -c segment.bytes=1048576")
	producer, err := kgo.NewClient(kgo.SeedBrokers(r.Addresses()...), kgo.TransactionalID("orders"), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close()
	var committed []string
	for i := range 40 { // a record at offset 2i, and its marker
		record := &kgo.Record{Topic: "orders", Value: bytes.Repeat([]byte("x"), 100_000)}
		if err := errors.Join(producer.BeginTransaction(), producer.ProduceSync(t.Context(), record).FirstErr(),
			producer.EndTransaction(t.Context(), i%2 == 0)); err != nil {
			t.Fatal(err)
		}
		if i%2 == 0 {
			committed = append(committed, strconv.FormatInt(record.Offset, 10))
		}
	}
	r.do("topic create traffic -c retention.bytes=1 -c segment.bytes=16777216") // which moves the records out of the WAL
	flip := func(offsets ...[]int64) {
		if err := r.write("traffic", nil, 2000, 100_000, within); err != nil {
			t.Fatal(err)
		}
		var errs []error
		for i, s := range r.Nodes {
			for _, offset := range offsets[i] {
				errs = append(errs, flipBatch(r.segments(s, "orders"), offset))
			}
		}
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
		if out, err := r.try("partition verify orders"); err == nil {
			t.Fatalf("the damage is not found: %s", out)
		}
	}
	check := func(r *rig) {
		r.await("equal replicas", func() error { _, err := r.try("partition verify orders"); return err })
		r.awaitHealthy()
		if got := strings.Fields(r.do(`consume orders -q --read-committed -o :end -f %o\n`)); !slices.Equal(got, committed) {
			t.Fatalf("consumed %v, want %v", got, committed)
		}
	}
	flip([]int64{3}, []int64{4}, []int64{5})
	check(r)

	flip([]int64{7, 29}, []int64{7, 29}, []int64{7, 29})
	const discard = "partition discard-damage orders:0 "
	r.do(discard + r.awaitRefusal(discard+"--yes", `--accept-data-loss \S+`))
	check(r)
	r.do("backup now")
	r.do("backup verify")
	restored := start(t, setup{nodes: 3, kafka: fmt.Sprintf("[store]\nurl = %q", store)})
	restored.do("backup restore --yes --from " + store)
	check(restored)
}
