package metaclient

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// Visibility returns what the cluster's lists may leave out for this client without an error. known is false, and nothing is set, if the node
// that answered is of an earlier release or not Chronik's, or if none answered within NodeProbeTimeout.
func (c *Client) Visibility(ctx context.Context) (v chronikapi.Visibility, known bool) {
	ctx, cancel := context.WithTimeout(ctx, NodeProbeTimeout)
	defer cancel()
	return visibilityIn(c.askAny(ctx, chronikapi.NewVisibilityRequest))
}

func visibilityIn(resp kmsg.Response, err error) (v chronikapi.Visibility, known bool) {
	if err != nil {
		return v, false
	}
	return chronikapi.VisibilityOf(resp.(*kmsg.DescribeClusterResponse))
}

// NodesDown reports whether the cluster says that some of its nodes are out of service. Sizes then lack the replicas on these nodes.
func (c *Client) NodesDown(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, NodeProbeTimeout)
	defer cancel()
	resp, err := c.askAny(ctx, func() kmsg.Request {
		req := kmsg.NewPtrDescribeClusterRequest()
		req.IncludeFencedBrokers = true
		return req
	})
	return err == nil && slices.ContainsFunc(resp.(*kmsg.DescribeClusterResponse).Brokers, func(b kmsg.DescribeClusterResponseBroker) bool { return b.IsFenced })
}

// transactionTopic holds the state of the transaction coordinators.
const transactionTopic = "__transaction_state"

// coordinatorsOffline returns an error if a partition of __consumer_offsets or __transaction_state has no leader: its groups or transactional ids
// are then missing from the lists of all nodes. known is false if this client cannot tell.
func (c *Client) coordinatorsOffline(ctx context.Context, topic string) (known bool, err error) {
	v, known := c.Visibility(ctx)
	offline, what := v.TransactionsOffline, "transactional ids"
	if topic == metadata.OffsetsTopic {
		offline, what = v.GroupsOffline, "groups"
	}
	if !known {
		offline, known = c.lacksLeader(ctx, topic)
	}
	if !offline {
		return known, nil
	}
	return true, &cli.Error{Code: cli.ExitUnreachable, What: "some " + what + " may be missing, because a partition of " + topic + " has no leader",
		Next: cli.Ctl("status").String()}
}

// lacksLeader reports whether a topic has a partition without a leader.
func (c *Client) lacksLeader(ctx context.Context, topic string) (lacks, known bool) {
	ctx, cancel := context.WithTimeout(ctx, NodeProbeTimeout)
	defer cancel()
	resp, err := c.askAny(ctx, func() kmsg.Request {
		return &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
	})
	if err != nil {
		return false, false
	}
	for _, t := range resp.(*kmsg.MetadataResponse).Topics {
		known = t.ErrorCode == 0 || t.ErrorCode == kerr.UnknownTopicOrPartition.Code
		for _, p := range t.Partitions {
			lacks = lacks || p.Leader < 0
		}
	}
	return lacks, known
}

// seesAllTransactions reports whether it is certain that this client may describe every transactional id.
func (c *Client) seesAllTransactions(ctx context.Context) bool {
	if v, known := c.Visibility(ctx); known {
		return !v.TransactionsFiltered
	}
	// Other brokers cannot be asked, but their ACLs say which ids are treated differently. One id stands for each ACL, and one for all others.
	answer, err := c.kafka.Request(ctx, &kmsg.DescribeACLsRequest{ResourceType: kmsg.ACLResourceTypeTransactionalId, ResourcePatternType: anyPattern,
		Operation: anyOperation, PermissionType: anyPermission})
	if err != nil {
		return false
	}
	acls := answer.(*kmsg.DescribeACLsResponse)
	if err := kerr.ErrorForCode(acls.ErrorCode); err != nil {
		return errors.Is(err, kerr.SecurityDisabled)
	}
	const other = "~chronikctl"
	ids := []string{other}
	for _, r := range acls.Resources {
		if r.ResourcePatternType == kmsg.ACLResourcePatternTypePrefixed {
			r.ResourceName += other
		}
		ids = append(ids, r.ResourceName)
	}
	// A broker checks the permission before it looks whether it is the coordinator.
	answer, err = c.askAny(ctx, func() kmsg.Request { return &kmsg.DescribeTransactionsRequest{TransactionalIDs: ids} })
	if err != nil {
		return false
	}
	for _, t := range answer.(*kmsg.DescribeTransactionsResponse).TransactionStates {
		if t.ErrorCode == kerr.TransactionalIDAuthorizationFailed.Code {
			return false
		}
	}
	return true
}
