package metaclient

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Trash returns the deleted topics that can be restored, the oldest first.
func (c *Client) Trash(ctx context.Context) (*chronikapi.DescribeTrashResponse, error) {
	return c.ForecastTrash(ctx, nil, uuid.UUID{})
}

// ForecastTrash is Trash with the risks of deleting some topics now, and restoring another one, which may be zero.
func (c *Client) ForecastTrash(ctx context.Context, deleting []uuid.UUID, restoring uuid.UUID) (*chronikapi.DescribeTrashResponse, error) {
	req := &chronikapi.DescribeTrashRequest{Restoring: restoring}
	for _, id := range deleting {
		req.Deleting = append(req.Deleting, chronikapi.TopicID{ID: id})
	}
	resp, err := c.control(ctx, "read the trash", req)
	if err != nil {
		return nil, err
	}
	r := resp.(*chronikapi.DescribeTrashResponse)
	return r, refusal(r.ErrorCode, r.ErrorMessage)
}

// RestoreTopic restores a deleted topic, or only checks whether that is possible.
func (c *Client) RestoreTopic(ctx context.Context, req *chronikapi.RestoreTopicRequest) (*chronikapi.RestoreTopicResponse, error) {
	resp, err := c.control(ctx, "restore the topic", req)
	if err != nil {
		return nil, err
	}
	r := resp.(*chronikapi.RestoreTopicResponse)
	return r, refusal(r.ErrorCode, r.ErrorMessage)
}

// PurgeTopics deletes topics permanently, whether or not they are in the trash.
func (c *Client) PurgeTopics(ctx context.Context, ids []uuid.UUID) ([]chronikapi.PurgedTopic, error) {
	req := &chronikapi.PurgeTopicsRequest{}
	for _, id := range ids {
		req.Topics = append(req.Topics, chronikapi.TopicID{ID: id})
	}
	resp, err := c.control(ctx, "delete topics permanently", req)
	if err != nil {
		return nil, err
	}
	r := resp.(*chronikapi.PurgeTopicsResponse)
	return r.Topics, refusal(r.ErrorCode, r.ErrorMessage)
}

// PurgeDeleted permanently deletes the topics in the trash for which mine returns true, such as topics of a test. It has nothing to do in
// clusters without a trash.
func (c *Client) PurgeDeleted(ctx context.Context, mine func(name string, id uuid.UUID) bool) error {
	resp, err := c.kafka.Request(ctx, &chronikapi.DescribeTrashRequest{})
	if Unsupported(err) {
		return nil
	}
	if err != nil {
		return Explain("read the trash", err)
	}
	var ids []uuid.UUID
	for _, t := range resp.(*chronikapi.DescribeTrashResponse).Topics {
		if mine(t.Name, t.TopicID) {
			ids = append(ids, t.TopicID)
		}
	}
	if len(ids) > 0 {
		_, err = c.PurgeTopics(ctx, ids)
	}
	return err
}

// readTrash adds the size of the trash if a disk is full or nearly so.
func (c *Client) readTrash(ctx context.Context, f *health.Facts) {
	full := false
	for _, n := range f.Nodes {
		full = full || n.DiskFull || n.NearlyFull()
	}
	if !full {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, NodeProbeTimeout)
	defer cancel()
	answer, err := c.askAny(ctx, func() kmsg.Request { return &chronikapi.DescribeTrashRequest{} })
	if resp, ok := answer.(*chronikapi.DescribeTrashResponse); err == nil && ok {
		f.Trash.Topics = len(resp.Topics)
		for i := range resp.Topics {
			f.Trash.Bytes += max(0, resp.Topics[i].Bytes)
		}
	}
}
