package kafkaserver

import (
	"slices"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/datadir"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	register(&api{key: kmsg.DescribeLogDirs, min: 1, max: 5}, (*nodeAPIs).handleDescribeLogDirs)
}

// handleDescribeLogDirs lists the sizes of this broker's replicas in its data directory.
func (h *nodeAPIs) handleDescribeLogDirs(_ *request, req *kmsg.DescribeLogDirsRequest) kmsg.Response {
	resp := kmsg.NewPtrDescribeLogDirsResponse()
	im := h.image()
	dir := kmsg.NewDescribeLogDirsResponseDir()
	dir.Dir = h.config.DataDir
	if free, total, err := datadir.SegmentSpace(vfs.OS, dir.Dir); err == nil {
		dir.TotalBytes, dir.UsableBytes = int64(total), int64(free)
	}
	if req.Topics == nil {
		for t := range im.ClientTopics() {
			dir.Topics = h.addLogSizes(dir.Topics, t, nil)
		}
	}
	for _, named := range groupByTopic(req.Topics,
		func(t *kmsg.DescribeLogDirsRequestTopic) (string, []int32) { return t.Topic, t.Partitions },
		func(n *int32) int32 { return *n }) {
		if t := im.ClientTopic(named.name); t != nil {
			wanted := make([]int32, len(named.partitions))
			for i, p := range named.partitions {
				wanted[i] = p.item
			}
			dir.Topics = h.addLogSizes(dir.Topics, t, wanted)
		}
	}
	if chronikapi.HasStoreTag(&req.UnknownTags) && im.Store() != nil {
		chronikapi.SetStoreTag(&dir.UnknownTags)
	}
	resp.Dirs = append(resp.Dirs, dir)
	return resp
}

// addLogSizes adds this broker's replicas of one topic. If wanted is nil, it adds all partitions.
func (h *nodeAPIs) addLogSizes(topics []kmsg.DescribeLogDirsResponseDirTopic, t *metadata.Topic, wanted []int32) []kmsg.DescribeLogDirsResponseDirTopic {
	answer := kmsg.NewDescribeLogDirsResponseDirTopic()
	answer.Topic = t.Name
	for n := range t.Partitions {
		if wanted != nil && !slices.Contains(wanted, int32(n)) {
			continue
		}
		replica := h.replicas.Get(t.ID, int32(n))
		if replica == nil || replica.Log() == nil {
			continue
		}
		pieces, err := replica.Log().SegmentInfos()
		if err != nil {
			continue // omit replicas that cannot be read
		}
		p := kmsg.NewDescribeLogDirsResponseDirTopicPartition()
		p.Partition = int32(n)
		for _, piece := range pieces {
			p.Size += piece.Bytes
		}
		answer.Partitions = append(answer.Partitions, p)
	}
	if len(answer.Partitions) == 0 {
		return topics
	}
	return append(topics, answer)
}
