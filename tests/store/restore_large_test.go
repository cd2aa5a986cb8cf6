//go:build seaweed

package store

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/chronik-io/chronik/internal/testkit/reals3"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

const (
	largePartitions  = 8
	largeRecordBytes = 64 << 10
	// maxRestoreMemory is how much the memory of a node may grow during the restore of a topic.
	maxRestoreMemory = 128 << 20
)

// A large topic returns under another name while other topics are written and read. CHRONIK_RESTORE_MIB sets its size.
func TestSeaweedLargeTopicReturnsUnderLoad(t *testing.T) {
	if testing.Short() {
		t.Skip("it writes a topic of 1 GiB")
	}
	mib, err := strconv.ParseInt(cmp.Or(os.Getenv("CHRONIK_RESTORE_MIB"), "1024"), 10, 64)
	if err != nil || mib < 1 {
		t.Fatalf("CHRONIK_RESTORE_MIB is not a positive number: %d, %v", mib, err)
	}
	weed, r := reals3.Start(t), newRig(t, 20*time.Minute)
	r.found(setup{nodes: 3, speedup: 1, top: "wal_max_bytes = 268435456\n", env: weed.Env("large")})
	r.create("large", largePartitions)
	r.create("payments", 3)
	r.create("clicks", 3)
	end := mib << 20 / largeRecordBytes / largePartitions
	for offset := range end {
		var records []*kgo.Record
		for p := range int32(largePartitions) {
			records = append(records, &kgo.Record{Topic: "large", Partition: p, Value: largeValue(p, offset)})
		}
		r.must(r.client.ProduceSync(r.ctx, records...).FirstErr())
	}

	stopLoad := r.verifyingLoad("payments", "clicks")
	r.await(0, "backup now", "is complete")
	stopWatching, began := r.watchMemory(), time.Now()
	r.want(0, "backup restore --topic large --as copy --yes", "Restored copy")
	t.Logf("%d MiB have returned in %s", mib, time.Since(began).Round(time.Millisecond))
	for i, grown := range stopWatching() {
		if t.Logf("node %d has used %d MiB more", i+1, grown>>20); grown > maxRestoreMemory {
			t.Errorf("that is more than %d MiB", maxRestoreMemory>>20)
		}
	}
	stopLoad()

	ends, err := r.admin.ListEndOffsets(r.ctx, "copy")
	r.must(cmp.Or(err, ends.Error()))
	for p := range int32(largePartitions) {
		if got := ends["copy"][p].Offset; got != end {
			t.Fatalf("copy-%d ends at %d, want %d", p, got, end)
		}
	}
	c := r.connect(kgo.ConsumeTopics("copy"))
	for next := make([]int64, largePartitions); slices.Min(next) < end; {
		fetches := c.PollFetches(r.ctx)
		r.must(fetches.Err())
		for _, got := range fetches.Records() {
			if got.Offset != next[got.Partition] || !bytes.Equal(got.Value, largeValue(got.Partition, got.Offset)) {
				t.Fatalf("copy-%d: got offset %d, want %d, or another record", got.Partition, got.Offset, next[got.Partition])
			}
			next[got.Partition]++
		}
	}
}

// largeValue returns random bytes that depend only on the place of the record.
func largeValue(partition int32, offset int64) []byte {
	source, value := rand.NewPCG(uint64(partition), uint64(offset)), make([]byte, 0, largeRecordBytes)
	for len(value) < largeRecordBytes {
		value = binary.BigEndian.AppendUint64(value, source.Uint64())
	}
	return value
}

// repeat calls step every 10 ms until it fails or stop is called, which waits for the last call and reports its error.
func (r *rig) repeat(step func() error) (stop func()) {
	ctx, cancel := context.WithCancel(r.ctx)
	var g errgroup.Group
	g.Go(func() (err error) {
		for ; err == nil && ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
			err = step()
		}
		return err
	})
	return func() { cancel(); r.must(g.Wait()) }
}

// verifyingLoad writes to the three partitions of each topic, and reads each record back. stop checks that the topics have exactly these.
func (r *rig) verifyingLoad(topics ...string) (stop func()) {
	ledger, n := testcluster.NewLedger(), 0
	c := r.connect(kgo.ConsumeTopics(topics...), kgo.KeepRetryableFetchErrors())
	step := func() error {
		var records []*kgo.Record
		for _, topic := range topics {
			for p := range int32(3) {
				records = append(records, &kgo.Record{Topic: topic, Partition: p, Value: testcluster.Value(topic, p, n)})
			}
		}
		if err := c.ProduceSync(r.ctx, records...).FirstErr(); err != nil {
			return fmt.Errorf("the load cannot write: %w", err)
		}
		n++
		for _, record := range records {
			ledger.Ack(record)
		}
		for left := len(records); left > 0; {
			fetches := c.PollFetches(r.ctx)
			err := fetches.Err()
			fetches.EachRecord(func(record *kgo.Record) { err, left = cmp.Or(err, ledger.See(record)), left-1 })
			if err != nil {
				return fmt.Errorf("the load cannot read: %w", err)
			}
		}
		return nil
	}
	r.must(step())
	end := r.repeat(step)
	return func() {
		end()
		var all []*kgo.Record
		for _, topic := range topics {
			records, err := testcluster.ReadAll(r.ctx, r.Addresses()[0], topic, 3)
			r.must(err)
			all = append(all, records...)
		}
		verdict := ledger.Check(all)
		if r.Logf("the load: %s", verdict); !verdict.OK() {
			r.Error(verdict.Examples)
		}
	}
}

// watchMemory samples the nodes' own memory, without mapped files. stop returns by how much each has grown at most.
func (r *rig) watchMemory() (stop func() []int64) {
	before, grown := make([]int64, len(r.Nodes)), make([]int64, len(r.Nodes))
	step := func() error {
		for i, s := range r.Nodes {
			used, err := s.Memory("RssAnon")
			if err != nil {
				return err
			}
			before[i] = cmp.Or(before[i], used)
			grown[i] = max(grown[i], used-before[i])
		}
		return nil
	}
	r.must(step())
	end := r.repeat(step)
	return func() []int64 { end(); r.Logf("bytes of memory before: %v", before); return grown }
}
