package source

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ShareOffsets returns the start offsets of a share group that Groups has returned, in any order. An offset is -1 if the group knows the
// partition, but has stored no start in it.
func (c *Client) ShareOffsets(ctx context.Context, group Group) ([]Committed, error) {
	req := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	asked := kmsg.NewDescribeShareGroupOffsetsRequestGroup() // without topics: all
	asked.GroupID = group.ID
	req.Groups = append(req.Groups, asked)
	answer, err := c.askBroker(ctx, group.Coordinator, req)
	if err != nil {
		return nil, err
	}
	n, groups := need{"Describe", "group", group.ID}, answer.(*kmsg.DescribeShareGroupOffsetsResponse).Groups
	if len(groups) != 1 || groups[0].GroupID != group.ID {
		return nil, unanswered(n)
	}
	if groups[0].ErrorCode == kerr.GroupIDNotFound.Code { // it was deleted
		return nil, nil
	}
	var offsets []Committed
	err = n.errorFor(groups[0].ErrorCode)
	for _, t := range groups[0].Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode == kerr.UnknownTopicOrPartition.Code || p.ErrorCode == kerr.UnknownTopicID.Code { // it was deleted
				continue
			}
			err = cmp.Or(err, n.errorFor(p.ErrorCode))
			offsets = append(offsets, Committed{Topic: t.Topic, Partition: p.Partition, Offset: max(p.StartOffset, -1)})
		}
	}
	if err != nil {
		return nil, err
	}
	return offsets, nil
}
