package mirror

import (
	"cmp"
	"context"
	"math"
	"strconv"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/cluster/placement"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/remote/mirror/reconcile"
	"github.com/chronik-io/chronik/internal/remote/mirror/source"
)

// tieredPeakBytes is the most that a tiered partition has on a disk while it is copied: its local retention and a segment, a head that is not
// released yet, and what waits for the next head (X26).
const tieredPeakBytes = controller.MirrorLocalBytes * 7 / 2

// extent is the part of a partition that the mirror would copy.
type extent struct {
	source.Ref
	replicas         int
	tiered           bool  // here
	start, from, end int64 // of the source's log, and where the copy begins
}

// readExtents returns the extents of the partitions whose offsets the source names.
func (k *check) readExtents(ctx context.Context, topics []plannedTopic) ([]extent, error) {
	var refs []source.Ref
	var of []*plannedTopic
	for i, t := range topics {
		for n := range t.Epochs {
			refs, of = append(refs, source.Ref{Topic: t.Name, TopicID: t.SourceID, Partition: int32(n)}), append(of, &topics[i])
		}
	}
	starts, err := k.client.ListOffsets(ctx, source.LogStart, refs)
	if err != nil {
		return nil, err
	}
	froms := starts
	if k.wanted.StartMs > 0 {
		if froms, err = k.client.ListOffsets(ctx, source.At(time.UnixMilli(k.wanted.StartMs)), refs); err != nil {
			return nil, err
		}
	}
	ends, err := k.client.ListOffsets(ctx, source.HighWatermark, refs)
	if err != nil {
		return nil, err
	}
	var extents []extent
	for i, ref := range refs {
		if err := cmp.Or(starts[i].Err, froms[i].Err, ends[i].Err); err != nil {
			k.unchecked(ref, err)
			continue
		}
		e := extent{Ref: ref, replicas: of[i].replicas, tiered: of[i].tiered, start: starts[i].Offset, from: froms[i].Offset, end: ends[i].Offset}
		if of[i].compacted() {
			e.from = e.start
		} else if e.from < 0 {
			e.from = e.end
		}
		extents = append(extents, e)
	}
	return extents, nil
}

// unchecked reports a partition that the source did not answer for. Only a missing right is an obstacle: leaders come back.
func (k *check) unchecked(ref source.Ref, err error) {
	if source.KindOf(err) == source.Denied {
		k.failed(ref.Topic, err)
		return
	}
	k.warnings.about(ref.Topic, "some partitions were not checked, because the source did not answer for them or took too long: %s")
}

// checkSpace estimates how full the disks get (G9). Replicas are placed by their number, so each node is taken to get an equal part.
func (k *check) checkSpace(ctx context.Context, extents []extent, topics []reconcile.Topic) {
	sizes, err := k.client.Sizes(ctx)
	if err != nil {
		k.warnings.add("the size of the source is unknown, so check the free space here yourself: %v", err)
		return
	}
	partial := map[string]bool{} // the sizes leave out the source's tiered storage
	for _, t := range topics {
		partial[t.Name] = t.Values[config.RemoteStorageEnable] == "true"
	}
	var one, all, largest float64
	for _, e := range extents {
		bytes := float64(sizes[e.Topic][e.Partition])
		if e.from > e.start && e.end > e.start {
			bytes *= float64(max(e.end-e.from, 0)) / float64(e.end-e.start)
		}
		one += bytes
		if e.tiered && (bytes > tieredPeakBytes || partial[e.Topic] && e.end > e.from) {
			bytes = tieredPeakBytes
		}
		all, largest = all+bytes*float64(e.replicas), max(largest, bytes)
	}
	k.report.Bytes = int64(min(one, 1<<56))
	var nodes []int32
	for b := range k.im.Brokers() {
		if n := k.im.Node(b.ID); !b.Fenced && (n == nil || !n.Cordoned && !n.Leaving) {
			nodes = append(nodes, b.ID)
		}
	}
	each := max(all/float64(max(len(nodes), 1)), largest)
	percents := make([]int64, len(nodes))
	var wg sync.WaitGroup
	for i, node := range nodes {
		wg.Go(func() { percents[i] = k.checkDisk(ctx, node, each) })
	}
	wg.Wait()
	for _, percent := range percents {
		k.report.DiskPercent = max(k.report.DiskPercent, percent)
	}
}

// checkDisk returns how full a node's disk is with more bytes on it, or none.
func (k *check) checkDisk(ctx context.Context, node int32, bytes float64) int64 {
	usage, err := k.o.Usage(ctx, node)
	if err != nil || usage.Capacity <= 0 {
		k.warnings.about(strconv.Itoa(int(node)), "the free space of node %s is unknown")
		return none
	}
	percent := int64(min(math.Ceil(100*(float64(usage.Used)+bytes)/float64(usage.Capacity)), 1e9))
	if bytes > 0 && percent > placement.DiskLimitPercent {
		remedy := "add space or nodes, or copy less with --topics or --start-at"
		if k.im.Store() != nil {
			remedy = "move large topics to the store with --tier, " + remedy
		}
		k.obstacles.add("the copy would fill the disk of node %d to %d %% (limit %d %%): %s", node, percent, placement.DiskLimitPercent, remedy)
	}
	return percent
}
