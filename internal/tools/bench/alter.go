package bench

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

const (
	// leastRetentionMs is the value of retention.ms above which the operation alter counts.
	leastRetentionMs = 3_600_000
	// harmlessSetting is changed instead in a topic that the user has named, whose records a retention would delete. Its values
	// lie between leastHarmless, the default, and twice that.
	harmlessSetting = "index.interval.bytes"
	leastHarmless   = 4096
)

// altersNamedTopic reports whether the operation alter changes the topic of --topic.
func (r *run) altersNamedTopic() bool {
	return r.o.Topic != "" && contains(r.o.Ops, opAlter) && !contains(r.o.Ops, opCreate)
}

// saveSetting notes the topic's own value. A run that could not restore it must not begin.
func (o *operations) saveSetting(ctx context.Context) error {
	topics, err := o.run.meta.Admin().DescribeTopicConfigs(ctx, o.run.topic)
	for _, t := range topics {
		err = errors.Join(err, t.Err)
		for _, c := range t.Configs {
			if c.Key == harmlessSetting && c.Source == kmsg.ConfigSourceDynamicTopicConfig {
				o.saved = c.Value
			}
		}
	}
	return metaclient.Explain("read the settings of "+o.run.topic, err)
}

// restoreSetting gives the topic of --topic the value that it had before the run, even after Ctrl-C.
func (o *operations) restoreSetting() {
	r := o.run
	if !r.altersNamedTopic() || o.changes.Load() == 0 || contains(r.o.Ops, opDelete) {
		return
	}
	change := kadm.AlterConfig{Op: kadm.DeleteConfig, Name: harmlessSetting}
	if o.saved != nil {
		change.Op, change.Value = kadm.SetConfig, o.saved
	}
	ctx, cancel := context.WithTimeout(context.Background(), min(r.app.Timeout, giveUp))
	defer cancel()
	resps, err := r.meta.Admin().AlterTopicConfigs(ctx, []kadm.AlterConfig{change}, r.topic)
	for _, resp := range resps {
		err = errors.Join(err, resp.Err)
	}
	if err != nil {
		r.app.Hintf("could not restore %s of %s: %s\nnext: %s", harmlessSetting, r.topic, metaclient.Cause(err), cli.Ctl("topic describe", r.topic))
	}
}

// prepareAlter saves the setting of --topic, chooses the node of --forwarded, and creates the topics of --alter-topics.
func (o *operations) prepareAlter(ctx context.Context) error {
	r := o.run
	if r.altersNamedTopic() {
		if err := o.saveSetting(ctx); err != nil {
			return err
		}
	}
	if r.o.Forwarded {
		if err := o.chooseForwarder(ctx); err != nil {
			return err
		}
	}
	for i := 1; i < r.o.AlterTopics; i++ {
		o.further = append(o.further, fmt.Sprintf("%s-%d", r.ownName(), i))
	}
	if len(o.further) == 0 {
		return nil
	}
	created, err := r.meta.Admin().CreateTopics(ctx, r.topicPartitions(), r.o.Replication, nil, o.further...)
	maps.DeleteFunc(created, func(topic string, resp kadm.CreateTopicResponse) bool {
		return r.createdEarlier(topic, resp.Err)
	})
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

// alter changes a setting of the topic, and of those of --alter-topics, with one request. Each request has a value of its own,
// because a cluster need not store a value that is set already.
func (w *opWorker) alter(ctx context.Context, topic string) error {
	n := w.ops.changes.Add(1)
	setting, value := "retention.ms", strconv.FormatInt(leastRetentionMs+n, 10)
	if w.ops.run.altersNamedTopic() {
		setting, value = harmlessSetting, strconv.FormatInt(leastHarmless+n%leastHarmless, 10)
	}
	configs := []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: setting, Op: kmsg.IncrementalAlterConfigOpSet, Value: &value}}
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
