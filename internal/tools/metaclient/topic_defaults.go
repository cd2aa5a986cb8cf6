package metaclient

import (
	"context"
	"slices"
	"strconv"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/config"
)

// TopicDefaults are the values that topics inherit from the nodes, which may disagree.
type TopicDefaults struct {
	// Values has the distinct values of each setting, in the form of config.KeepsMost.
	Values map[string][]string
	// Complete is set if every node of the cluster has reported every setting.
	Complete bool
}

func (d *TopicDefaults) add(name, value string) {
	value = config.KeepsMost(name, value)
	if !slices.Contains(d.Values[name], value) {
		d.Values[name] = append(d.Values[name], value)
	}
}

// Inherits reports whether a topic takes the value of a setting from the node that leads it.
func (r *ResourceConfig) Inherits(name string) bool {
	v := r.Value(name)
	if v == nil || v.Own || v.Value == nil {
		return false
	}
	tiered := r.Value(config.RemoteStorageEnable)
	isTiered := tiered != nil && tiered.Value != nil && *tiered.Value == "true"
	return name != config.CleanupPolicy || !isTiered // a tiered topic always has the policy delete
}

// TopicDefaults asks every node for its defaults of some of config.DeletionSettings. It reads a
// default from one of the topics that inherits it, which needs no permission on the cluster.
// Without such a topic, it reads the settings of the nodes.
func (c *Client) TopicDefaults(ctx context.Context, names []string, topics []ResourceConfig) TopicDefaults {
	d := TopicDefaults{Values: map[string][]string{}}
	samples := map[string]string{} // a topic for each setting
	for _, name := range names {
		if i := slices.IndexFunc(topics, func(t ResourceConfig) bool { return t.Inherits(name) }); i >= 0 {
			samples[name] = topics[i].Resource.Topic
			d.add(name, *topics[i].Value(name).Value)
		}
	}
	m, err := c.BrokerMetadata(ctx)
	if err != nil {
		return d
	}
	found := make([]map[string]string, len(m.Brokers))
	var wg sync.WaitGroup
	for i, b := range m.Brokers {
		wg.Go(func() { found[i] = c.defaultsOfNode(ctx, b.NodeID, names, samples) })
	}
	d.Complete = !c.NodesDown(ctx)
	wg.Wait()
	for _, values := range found {
		d.Complete = d.Complete && len(values) == len(names)
		for name, value := range values {
			d.add(name, value)
		}
	}
	return d
}

// defaultsOfNode returns those of the defaults that a node reports.
func (c *Client) defaultsOfNode(ctx context.Context, node int32, names []string, samples map[string]string) map[string]string {
	ctx, cancel := context.WithTimeout(ctx, 2*NodeProbeTimeout)
	defer cancel()
	found := map[string]string{}
	for _, name := range names {
		resource := kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic,
			ResourceName: samples[name], ConfigNames: []string{name}}
		if samples[name] == "" {
			resource = kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeBroker,
				ResourceName: strconv.Itoa(int(node))}
			for _, synonym := range config.TopicSetting(name).Synonyms {
				resource.ConfigNames = append(resource.ConfigNames, synonym.Name)
			}
		}
		req := &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{resource}}
		resp, err := req.RequestWith(ctx, c.broker(node))
		if err != nil || len(resp.Resources) != 1 || resp.Resources[0].ErrorCode != 0 {
			break
		}
		if value := firstValue(name, resource.ConfigNames, resp.Resources[0].Configs); value != nil {
			found[name] = *value
		}
	}
	return found
}

// firstValue returns the value of the first synonym that has one, in the unit of a topic setting.
func firstValue(name string, synonyms []string, configs []kmsg.DescribeConfigsResponseResourceConfig) *string {
	for _, synonym := range synonyms {
		for _, cfg := range configs {
			if cfg.Name == synonym && cfg.Value != nil {
				return inUnitOf(name, kadm.ConfigSynonym{Key: synonym, Value: cfg.Value})
			}
		}
	}
	return nil
}
