package source

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// maxPartitionBytes bounds the size that a source can claim for a partition, so that sums cannot overflow.
const maxPartitionBytes = 1 << 44

// Sizes returns the bytes of each partition's largest replica on the brokers' disks, by topic and partition. It needs Describe on the
// cluster.
func (c *Client) Sizes(ctx context.Context) (map[string]map[int32]int64, error) {
	cluster, err := c.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	answers, err := c.askAll(ctx, cluster.Brokers, func() kmsg.Request { return kmsg.NewPtrDescribeLogDirsRequest() })
	if err != nil {
		return nil, err
	}
	sizes := map[string]map[int32]int64{}
	for _, answer := range answers {
		resp := answer.(*kmsg.DescribeLogDirsResponse)
		if resp.Version < 3 && len(resp.Dirs) == 0 { // how these versions deny access
			resp.ErrorCode = kerr.ClusterAuthorizationFailed.Code
		}
		if err := describeCluster.errorFor(resp.ErrorCode); err != nil {
			return nil, err
		}
		for _, dir := range resp.Dirs {
			for _, t := range dir.Topics {
				if sizes[t.Topic] == nil {
					sizes[t.Topic] = map[int32]int64{}
				}
				for _, p := range t.Partitions {
					sizes[t.Topic][p.Partition] = max(sizes[t.Topic][p.Partition], min(p.Size, maxPartitionBytes))
				}
			}
		}
	}
	return sizes, nil
}

// Users returns the sorted names of the users that have a SCRAM password. It needs Describe on the cluster, and is Unsupported with
// KRaft before Kafka 3.5.
func (c *Client) Users(ctx context.Context) ([]string, error) {
	answer, err := c.askAny(ctx, func() kmsg.Request {
		// Null means all users too, but Kafka 4.3 sends no answer to it if it denies access.
		return &kmsg.DescribeUserSCRAMCredentialsRequest{Users: []kmsg.DescribeUserSCRAMCredentialsRequestUser{}}
	})
	if err != nil {
		return nil, err
	}
	resp := answer.(*kmsg.DescribeUserSCRAMCredentialsResponse)
	if err := describeCluster.errorFor(resp.ErrorCode); err != nil {
		return nil, err
	}
	var users []string
	for _, r := range resp.Results {
		if err := describeCluster.errorFor(r.ErrorCode); err != nil {
			return nil, err
		}
		users = append(users, r.User)
	}
	slices.Sort(users)
	return slices.Compact(users), nil
}
