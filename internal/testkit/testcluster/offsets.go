package testcluster

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// endOffsets returns the log end offset of every partition of a topic. It waits for leaders that change, or that cannot answer because their
// confirmation is late on a busy machine.
func endOffsets(ctx context.Context, c *kgo.Client, topic string, partitions int32) (map[int32]int64, error) {
	listed, err := kadm.NewClient(c).ListEndOffsets(ctx, topic)
	for err == nil && ctx.Err() == nil && errors.Is(listed.Error(), kerr.NotLeaderForPartition) {
		time.Sleep(100 * time.Millisecond)
		listed, err = kadm.NewClient(c).ListEndOffsets(ctx, topic)
	}
	if err != nil {
		return nil, err
	}
	if err := listed.Error(); err != nil {
		return nil, err
	}
	ends := map[int32]int64{}
	for p := range partitions {
		o, _ := listed.Lookup(topic, p)
		ends[p] = o.Offset
	}
	return ends, nil
}
