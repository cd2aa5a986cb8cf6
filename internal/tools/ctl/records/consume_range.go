package records

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

func (o *consumeOptions) isolation() kgo.Opt {
	if o.committed {
		return kgo.FetchIsolationLevel(kgo.ReadCommitted())
	}
	return kgo.FetchIsolationLevel(kgo.ReadUncommitted())
}

// resolve returns the offsets of a range, and says where an open transaction makes it end early.
func (r *consuming) resolve(ctx context.Context, rng metaclient.Range) (map[string]map[int32]metaclient.Span, error) {
	var written kadm.ListedOffsets // listed first, so that records that arrive meanwhile do not look like a transaction
	if rng.Committed && rng.Bounded && rng.To == metaclient.AtEnd {
		var err error
		if written, err = metaclient.ListOffsets(ctx, "read end offsets", r.cluster.Admin().ListEndOffsets, r.topics...); err != nil {
			return nil, err
		}
	}
	spans, err := r.cluster.Resolve(ctx, rng, r.topics...)
	if err != nil {
		return nil, err
	}
	var early []string
	written.Each(func(l kadm.ListedOffset) {
		if end := spans[l.Topic][l.Partition].End; end < l.Offset && (len(r.o.partitions) == 0 || slices.Contains(r.o.partitions, l.Partition)) {
			early = append(early, fmt.Sprintf("%s-%d at offset %d", l.Topic, l.Partition, end))
		}
	})
	if slices.Sort(early); len(early) > 0 {
		r.app.Hintf("reading ends at an open transaction in %s: %s", cli.Plural(int64(len(early)), "partition"), strings.Join(early[:min(len(early), 3)], ", "))
	}
	return spans, nil
}

// passGaps ends the partitions that have nothing to read before their end offset, and reports whether any position has moved. An aborted
// transaction whose marker lies beyond the end leaves such a gap, and so does compaction.
func (r *consuming) passGaps(ctx context.Context) (moved bool) {
	ctx, cancel := context.WithTimeout(ctx, metaclient.NodeProbeTimeout)
	defer cancel()
	topics, err := r.cluster.Admin().ListTopicsWithInternal(ctx, r.topics...)
	if err != nil {
		return false // the consumer reports what lasts
	}
	for topic, ends := range r.open {
		for partition, end := range ends {
			id := command.PartitionID{Topic: topic, Partition: partition}
			from := max(r.next[id], r.searched[id])
			next, err := r.cluster.NextReadable(ctx, topics[topic], partition, metaclient.Span{Start: from, End: end}, r.o.committed)
			if err != nil {
				r.app.Verbosef("look for the next record of %s-%d: %s", topic, partition, metaclient.Cause(err))
			}
			r.searched[id], moved = next, moved || next > from
			if next >= end {
				r.finish(topic, partition)
			}
		}
	}
	return moved
}

// finish stops reading a partition that has reached its end.
func (r *consuming) finish(topic string, partition int32) {
	delete(r.open[topic], partition)
	r.kafka.PauseFetchPartitions(map[string][]int32{topic: {partition}})
}

// explainCommittedOffsets says that --from-beginning does not apply where the group has offsets, which surprises users of Kafka's tool too.
func (r *consuming) explainCommittedOffsets(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, metaclient.NodeProbeTimeout)
	defer cancel()
	offsets, err := r.cluster.Admin().FetchOffsets(ctx, r.o.group)
	if err == nil && slices.ContainsFunc(r.topics, func(t string) bool { return len(offsets[t]) > 0 }) { // joining the group reports errors
		r.app.Hintf("group %s continues at its committed offsets; to read everything again: %s", r.o.group,
			cli.Ctl("group seek", r.o.group, r.topics).With("--to", "start"))
	}
}
