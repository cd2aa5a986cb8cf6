package mirror

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/remote/mirror/source"
)

const (
	probeBrokers    = 4       // at a time
	probePartitions = 1000    // in one fetch
	probeBytes      = 8 << 20 // in one response, unless its first batch is larger
	// firstTryBytes is what is first asked of each partition: a batch of Kafka's default size. A broker sends nothing of a larger one.
	firstTryBytes = 17 << 10

	// All formats have the length of what follows at byte 8, and the format at byte 16.
	lengthAt, lengthEnd, magicAt = 8, 12, 16
)

// checkBatches fetches the first batch of each partition (X8), which also shows whether the login may read it. It leaves a part of
// the remaining time unused, and names the topics that it did not get to.
func (k *check) checkBatches(ctx context.Context, extents []extent) {
	deadline, _ := ctx.Deadline()
	ctx, cancel := context.WithTimeout(ctx, time.Until(deadline)/2)
	defer cancel()
	cluster, err := k.client.AllTopics(ctx)
	byLeader := map[int32][]source.FetchPartition{}
	for _, e := range extents {
		p, unknown := cluster.Locate(e.Ref)
		if err := cmp.Or(err, unknown); err != nil {
			k.unchecked(e.Ref, err)
			continue
		}
		byLeader[p.Leader] = append(byLeader[p.Leader], source.FetchPartition{Ref: e.Ref, LeaderEpoch: p.LeaderEpoch, Offset: e.from})
	}
	var wg sync.WaitGroup
	turns := make(chan struct{}, probeBrokers)
	for leader, pending := range byLeader {
		// One partition of each topic comes first, in case the time does not suffice for all.
		slices.SortStableFunc(pending, func(a, b source.FetchPartition) int { return cmp.Compare(a.Partition, b.Partition) })
		turns <- struct{}{}
		wg.Go(func() {
			defer func() { <-turns }()
			for some := range slices.Chunk(pending, probePartitions) {
				k.probeBatches(ctx, leader, some)
			}
		})
	}
	wg.Wait()
}

// probeBatches fetches from a broker until each partition has shown its first batch.
func (k *check) probeBatches(ctx context.Context, broker int32, pending []source.FetchPartition) {
	for limit := int32(firstTryBytes); len(pending) > 0; {
		for i := range pending {
			pending[i].MaxBytes = limit
		}
		resp, err := k.client.FetchOnce(ctx, broker, source.FetchRequest{MaxBytes: probeBytes, Partitions: pending})
		if source.KindOf(err) == source.TooLarge {
			k.findTooLarge(ctx, broker, pending)
			return
		}
		done := map[source.Ref]bool{}
		for _, p := range resp.Partitions {
			done[p.Ref] = k.judge(p)
		}
		before := len(pending)
		pending = slices.DeleteFunc(pending, func(p source.FetchPartition) bool { return done[p.Ref] })
		if err != nil || len(pending) == before && resp.Throttle == 0 { // the next request waits for the end of a throttle
			for _, p := range pending {
				k.unchecked(p.Ref, err)
			}
			return
		}
		if resp.Bytes < probeBytes/2 && resp.Throttle == 0 {
			limit = min(limit*4, probeBytes)
		}
	}
}

// findTooLarge halves the partitions of a fetch whose response could not be received.
func (k *check) findTooLarge(ctx context.Context, broker int32, pending []source.FetchPartition) {
	if len(pending) == 1 {
		k.tooLarge(pending[0].Topic)
		return
	}
	k.probeBatches(ctx, broker, pending[:len(pending)/2])
	k.probeBatches(ctx, broker, pending[len(pending)/2:])
}

// judge reports whether the answer for a partition settles it.
func (k *check) judge(p source.Fetched) bool {
	switch {
	case source.KindOf(p.Err) == source.OutOfRange: // retention has just deleted that batch
	case p.Err != nil:
		k.unchecked(p.Ref, p.Err)
	case len(p.Records) <= magicAt:
		return p.Offset >= p.HighWatermark
	case p.Records[magicAt] < 2:
		k.obstacles.about(p.Topic, "topics begin with records in the format of Kafka 0.10 or earlier, which cannot be copied: %s"+k.leaveOut(p.Topic))
	case lengthEnd+int64(binary.BigEndian.Uint32(p.Records[lengthAt:])) > int64(k.o.MaxBatchBytes):
		k.tooLarge(p.Topic)
	}
	return true
}

// leaveOut returns the advice for a topic whose first batch cannot be copied.
func (k *check) leaveOut(topic string) string {
	if k.compacted[topic] {
		return "; they are compacted, and so always copied whole: leave them out with --topics '!NAME', create them here, and at the cut-over " +
			"pipe each from consume --read-committed -o :end -o jsonl into produce -f jsonl (offsets change, and a record may have 1 MiB)"
	}
	return "; leave them out with --topics '!NAME', or begin later with --start-at"
}

func (k *check) tooLarge(topic string) {
	k.obstacles.about(topic, fmt.Sprintf("topics begin with a batch of more than %d bytes, which cannot be stored here: %%s%s", k.o.MaxBatchBytes, k.leaveOut(topic)))
}
