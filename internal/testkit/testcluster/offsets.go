package testcluster

import (
	"cmp"
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/testkit/poll"
)

// endOffsets returns the log end offset of every partition of a topic. It waits for leaders that change, or that cannot answer because their
// confirmation is late on a busy machine.
func endOffsets(ctx context.Context, c *kgo.Client, topic string, partitions int32) (map[int32]int64, error) {
	var listed kadm.ListedOffsets
	err := poll.Retry(ctx, func() (err error) {
		listed, err = kadm.NewClient(c).ListEndOffsets(ctx, topic)
		err = cmp.Or(err, listed.Error())
		return poll.FinalIf(err, !errors.Is(err, kerr.NotLeaderForPartition))
	})
	if err != nil {
		return nil, err
	}
	ends := map[int32]int64{}
	for p := range partitions {
		o, _ := listed.Lookup(topic, p)
		ends[p] = o.Offset
	}
	return ends, nil
}
