package bench

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// leastRetentionMs is the value of retention.ms above which the operation alter counts.
const leastRetentionMs = 3_600_000

// prepareAlter chooses the node of --forwarded, and creates the topics of --alter-topics.
func (o *operations) prepareAlter(ctx context.Context) error {
	r := o.run
	if r.o.Forwarded {
		if err := o.chooseForwarder(ctx); err != nil {
			return err
		}
	}
	for i := 1; i < r.o.AlterTopics; i++ {
		o.further = append(o.further, fmt.Sprintf("chronik-bench-%08x-%d", uint32(r.id), i))
	}
	if len(o.further) == 0 {
		return nil
	}
	created, err := r.meta.Admin().CreateTopics(ctx, r.topicPartitions(), r.o.Replication, nil, o.further...)
	if err = errors.Join(err, created.Error()); err != nil {
		return metaclient.Explain("create the topics to change", err)
	}
	w := &opWorker{ops: o, raw: o.raw[0]}
	for _, topic := range o.further {
		if err := w.visible(ctx, topic); err != nil {
			return metaclient.Explain("wait for the leaders of "+topic, err)
		}
	}
	return nil
}

func (o *operations) chooseForwarder(ctx context.Context) error {
	cluster, err := o.run.meta.Admin().BrokerMetadata(ctx)
	if err != nil {
		return metaclient.Explain("find the controller", err)
	}
	for _, b := range cluster.Brokers {
		if b.NodeID != cluster.Controller && cluster.Controller >= 0 {
			o.forwarder = b.NodeID
			return nil
		}
	}
	return cli.Failf("--forwarded needs a controller and another node")
}

// alter changes retention.ms of the topic, and of those of --alter-topics, with one request. Each request has a value of its own,
// because a cluster need not store a value that is set already.
func (w *opWorker) alter(ctx context.Context, topic string) error {
	value := strconv.FormatInt(leastRetentionMs+w.ops.changes.Add(1), 10)
	configs := []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "retention.ms", Op: kmsg.IncrementalAlterConfigOpSet, Value: &value}}
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	for _, name := range append([]string{topic}, w.ops.further...) {
		req.Resources = append(req.Resources, kmsg.IncrementalAlterConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name, Configs: configs})
	}
	var to kmsg.Requestor = w.raw
	if w.ops.run.o.Forwarded {
		to = w.raw.Broker(int(w.ops.forwarder))
	}
	resp, err := req.RequestWith(ctx, to)
	if err != nil {
		return err
	}
	if len(resp.Resources) != len(req.Resources) {
		return fmt.Errorf("the response has %d of %d topics", len(resp.Resources), len(req.Resources))
	}
	for _, r := range resp.Resources {
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
			return err
		}
	}
	return nil
}
