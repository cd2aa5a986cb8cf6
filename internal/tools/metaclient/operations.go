package metaclient

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/health"
)

// Operations returns the operations of the cluster sorted by id, or only the one with the given id if it is not 0.
func (c *Client) Operations(ctx context.Context, id int64) ([]health.Operation, error) {
	resp, err := c.describeOperations(ctx, id)
	if err != nil {
		return nil, err
	}
	all := make([]health.Operation, len(resp.Operations))
	for i := range resp.Operations {
		all[i] = health.NewOperation(&resp.Operations[i], resp.NowMs)
	}
	return all, nil
}

func (c *Client) describeOperations(ctx context.Context, id int64) (*chronikapi.DescribeOperationsResponse, error) {
	resp, err := c.control(ctx, "read the operations", &chronikapi.DescribeOperationsRequest{OperationID: id})
	if err != nil {
		return nil, err
	}
	r := resp.(*chronikapi.DescribeOperationsResponse)
	return r, refusal(r.ErrorCode, r.ErrorMessage)
}

// StartOperation starts an operation, or only returns its plan if the request asks for that.
func (c *Client) StartOperation(ctx context.Context, req *chronikapi.StartOperationRequest) (*chronikapi.StartOperationResponse, error) {
	resp, err := c.control(ctx, "start "+req.Kind, req)
	if err != nil {
		return nil, err
	}
	r := resp.(*chronikapi.StartOperationResponse)
	return r, refusal(r.ErrorCode, r.ErrorMessage)
}

// CancelOperation ends a running operation and undoes its moves.
func (c *Client) CancelOperation(ctx context.Context, id int64) error {
	resp, err := c.control(ctx, "cancel the operation", &chronikapi.CancelOperationRequest{OperationID: id})
	if err != nil {
		return err
	}
	r := resp.(*chronikapi.CancelOperationResponse)
	return refusal(r.ErrorCode, r.ErrorMessage)
}

// AddNode admits a node, or gives it a new disk. The response is also returned with the error of a refusal.
func (c *Client) AddNode(ctx context.Context, req *chronikapi.AddNodeRequest) (*chronikapi.AddNodeResponse, error) {
	resp, err := c.control(ctx, "add the node", req)
	if err != nil {
		return nil, err
	}
	r := resp.(*chronikapi.AddNodeResponse)
	return r, refusal(r.ErrorCode, r.ErrorMessage)
}

// CordonNode cordons or uncordons a node.
func (c *Client) CordonNode(ctx context.Context, id int32, cordoned bool) error {
	resp, err := c.control(ctx, "change the node", &chronikapi.CordonNodeRequest{NodeID: id, Cordoned: cordoned})
	if err != nil {
		return err
	}
	r := resp.(*chronikapi.CordonNodeResponse)
	return refusal(r.ErrorCode, r.ErrorMessage)
}

// ChangeSecurity changes the authorization mode and the super users.
func (c *Client) ChangeSecurity(ctx context.Context, req *chronikapi.ChangeSecurityRequest) error {
	resp, err := c.control(ctx, "change the security of the cluster", req)
	if err != nil {
		return err
	}
	r := resp.(*chronikapi.ChangeSecurityResponse)
	return refusal(r.ErrorCode, r.ErrorMessage)
}

// FinalizeVersion raises the metadata.version of the cluster, or only checks whether that is possible.
func (c *Client) FinalizeVersion(ctx context.Context, version int32, validateOnly bool) error {
	req := kmsg.NewPtrUpdateFeaturesRequest()
	f := kmsg.NewUpdateFeaturesRequestFeatureUpdate()
	f.Feature, f.MaxVersionLevel, f.UpgradeType = metadata.VersionFeature, int16(version), 1
	req.FeatureUpdates, req.ValidateOnly = append(req.FeatureUpdates, f), validateOnly
	resp, err := c.control(ctx, "finalize the version", req)
	if err != nil {
		return err
	}
	r, message := resp.(*kmsg.UpdateFeaturesResponse), ""
	if r.ErrorMessage != nil {
		message = *r.ErrorMessage
	}
	return refusal(r.ErrorCode, message)
}

// FinalizedVersion returns the metadata.version of the cluster, 0 if it has none.
func (c *Client) FinalizedVersion(ctx context.Context) (int32, error) {
	answer, err := c.askAny(ctx, func() kmsg.Request { return VersionsRequest() })
	if err != nil {
		return 0, Explain("read the finalized version", err)
	}
	for _, f := range answer.(*kmsg.ApiVersionsResponse).FinalizedFeatures {
		if f.Name == metadata.VersionFeature {
			return int32(f.MaxVersionLevel), nil
		}
	}
	return 0, nil
}

// Serves reports whether a node is registered and serves clients, according to any broker.
func (c *Client) Serves(ctx context.Context, id int32) (bool, error) {
	answer, err := c.askAny(ctx, func() kmsg.Request {
		req := kmsg.NewPtrMetadataRequest()
		req.Topics = []kmsg.MetadataRequestTopic{} // none; nil would be all
		return req
	})
	if err != nil {
		return false, Explain("read the brokers", err)
	}
	if slices.ContainsFunc(answer.(*kmsg.MetadataResponse).Brokers, func(b kmsg.MetadataResponseBroker) bool { return b.NodeID == id }) {
		return true, nil
	}
	// Metadata omits nodes without an address on this listener. On an admin socket, those are all others.
	answer, err = c.askAny(ctx, func() kmsg.Request { return &chronikapi.NodeInfoRequest{HashAt: chronikapi.None, Outline: true} })
	if err != nil {
		return false, Explain("read the brokers", err)
	}
	info := answer.(*chronikapi.NodeInfoResponse)
	serves := slices.ContainsFunc(info.Outline.Brokers, func(b chronikapi.OutlineBroker) bool { return b.NodeID == id && !b.Fenced })
	return serves, Explain("read the brokers", kerr.ErrorForCode(info.ErrorCode))
}

// control sends a request that the controller executes, through any broker, with the reason that SetReason has set. what describes the action in
// errors. The caller checks the error code in the response.
func (c *Client) control(ctx context.Context, what string, req kmsg.Request) (kmsg.Response, error) {
	chronikapi.SetReason(req, c.reason)
	resp, err := c.kafka.Request(ctx, req)
	for notSent(err) && pause.For(ctx, firstPause) == nil { // the library tries only a few addresses, which may be those of removed nodes
		resp, err = c.kafka.Request(ctx, req)
	}
	if Unsupported(err) {
		return nil, NotSupported(what)
	}
	return resp, Explain(what, err)
}

// notSent reports whether a request has failed because no connection could be opened.
func notSent(err error) bool {
	var op *net.OpError
	return errors.As(err, &op) && op.Op == "dial"
}

// ErrNotSupported is the cause in the errors of NotSupported.
var ErrNotSupported = errors.New("the cluster does not support this request")

// NotSupported returns the error for an action that needs a request that the cluster does not support.
func NotSupported(what string) error {
	return &cli.Error{Code: cli.ExitFailed, What: what, Err: ErrNotSupported,
		Next: "upgrade all nodes to the release of this tool; other Kafka-compatible clusters do not have it"}
}

// Unsupported reports whether a broker does not support a request.
func Unsupported(err error) bool {
	return errors.Is(err, kerr.UnsupportedVersion) || err != nil && strings.HasPrefix(err.Error(), "broker is too old") // the library has no type for it
}

// refusal returns the error of a response: the controller's own explanation, with a code from Kafka's error.
func refusal(code int16, message string) error {
	err := kerr.ErrorForCode(code)
	switch {
	case err == nil:
		return nil
	case message == "", errors.Is(err, kerr.NotController):
		return Explain("", err)
	}
	return &cli.Error{Code: Code(err), Err: &NodeError{message, err}}
}

// readOperations adds the operations and the administrative states of the nodes.
func (c *Client) readOperations(ctx context.Context, f *health.Facts) error {
	answer, err := c.askAny(ctx, func() kmsg.Request { return &chronikapi.DescribeOperationsRequest{} })
	if err != nil {
		return err
	}
	resp := answer.(*chronikapi.DescribeOperationsResponse)
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return err
	}
	for i := range resp.Operations {
		f.Operations = append(f.Operations, health.NewOperation(&resp.Operations[i], resp.NowMs))
	}
	f.Apart, f.Healing = resp.Nodes, resp.Healing
	return nil
}

// readReassignments returns the replicas that reassignments are adding, by topic and partition.
func (c *Client) readReassignments(ctx context.Context) map[string]map[int32][]int32 {
	ctx, cancel := context.WithTimeout(ctx, NodeProbeTimeout)
	defer cancel()
	answer, err := c.askAny(ctx, func() kmsg.Request { return kmsg.NewPtrListPartitionReassignmentsRequest() })
	resp, ok := answer.(*kmsg.ListPartitionReassignmentsResponse)
	if err != nil || !ok || resp.ErrorCode != 0 {
		return nil
	}
	adding := map[string]map[int32][]int32{}
	for _, t := range resp.Topics {
		adding[t.Topic] = map[int32][]int32{}
		for _, p := range t.Partitions {
			adding[t.Topic][p.Partition] = p.AddingReplicas
		}
	}
	return adding
}
