package metaclient

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

// LogDirs returns the log directories of each node, with the given partitions; a nil set stands for all. Each node is asked on a connection of
// its own, and those that do not respond within NodeProbeTimeout are missing.
func (c *Client) LogDirs(ctx context.Context, set kadm.TopicsSet) map[int32][]kmsg.DescribeLogDirsResponseDir {
	ctx, cancel := context.WithTimeout(ctx, NodeProbeTimeout)
	defer cancel()
	answer, err := c.askAny(ctx, func() kmsg.Request { return &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}} })
	if err != nil {
		return nil
	}
	m := answer.(*kmsg.MetadataResponse)
	c.learnNodes(m)
	var topics []kmsg.DescribeLogDirsRequestTopic
	if set != nil {
		topics = make([]kmsg.DescribeLogDirsRequestTopic, 0, len(set))
	}
	for name, partitions := range set {
		topics = append(topics, kmsg.DescribeLogDirsRequestTopic{Topic: name, Partitions: slices.Sorted(maps.Keys(partitions))})
	}
	var wg sync.WaitGroup
	var mu sync.Mutex // guards dirs
	dirs := map[int32][]kmsg.DescribeLogDirsResponseDir{}
	for _, b := range m.Brokers {
		wg.Go(func() {
			req := &kmsg.DescribeLogDirsRequest{Topics: topics}
			chronikapi.SetStoreTag(&req.UnknownTags)
			if resp, err := c.broker(b.NodeID).Request(ctx, req); err == nil {
				mu.Lock()
				defer mu.Unlock()
				dirs[b.NodeID] = resp.(*kmsg.DescribeLogDirsResponse).Dirs
			}
		})
	}
	wg.Wait()
	return dirs
}
