package metaclient

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// LogBounds returns the log start offset of the metadata log and the offset after its last entry. It waits for a leader until ctx is done.
// A silent broker only delays it if that broker leads the log.
func (c *Client) LogBounds(ctx context.Context) (start, end int64, err error) {
	b, err := c.LogExtent(ctx)
	return b.Start, b.End, err
}

// LogExtent is the extent of the metadata log, with the ID of its cluster.
type LogExtent struct {
	Extent
	Cluster string
	// Leader is the node that reported the extent.
	Leader int32
}

// LogExtent is like LogBounds, and also returns the ID of the cluster.
func (c *Client) LogExtent(ctx context.Context) (b LogExtent, err error) {
	err = Retry(ctx, func() error { b, err = c.logBounds(ctx); return err })
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		return LogExtent{}, ErrNoMetadataLog
	}
	return b, Explain("read the metadata log", err)
}

// logBounds looks up the leader of the log and asks it for the bounds.
func (c *Client) logBounds(ctx context.Context) (b LogExtent, err error) {
	answer, err := c.askAny(ctx, func() kmsg.Request {
		req := kmsg.NewPtrMetadataRequest()
		t := kmsg.NewMetadataRequestTopic()
		t.Topic = kmsg.StringPtr(MetadataTopic)
		req.Topics = append(req.Topics, t)
		return req
	})
	if err != nil {
		return b, err
	}
	m := answer.(*kmsg.MetadataResponse)
	c.learnNodes(m)
	leader := int32(-1)
	for _, t := range m.Topics {
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
			return b, err
		}
		for _, p := range t.Partitions {
			leader = p.Leader
		}
	}
	if leader < 0 {
		return b, kerr.LeaderNotAvailable
	}
	e, err := c.extentsOf(ctx, leader, map[string][]int32{MetadataTopic: {0}})
	x, ok := e[MetadataTopic][0]
	if err == nil && !ok {
		err = fmt.Errorf("offsets of %s: %w: missing in the response", MetadataTopic, kerr.UnknownTopicOrPartition)
	}
	return LogExtent{Extent: x, Cluster: deref(m.ClusterID), Leader: leader}, err
}
