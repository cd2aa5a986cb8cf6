package metaclient

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// Resource is something that has settings: a topic, a group, a node, or the cluster, whose settings are the defaults of all nodes.
type Resource struct {
	Topic   string
	Group   string
	Node    int32 // if Topic and Group are empty
	Cluster bool
}

// OfNodes reports whether the resource is a node or the cluster.
func (r Resource) OfNodes() bool { return r.Topic == "" && r.Group == "" }

// patternEscaper keeps the name of a group from being read as a pattern.
var patternEscaper = strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`, `[`, `\[`)

// String returns the resource as it is given in arguments: topic/orders, group/billing, node/1, cluster.
func (r Resource) String() string {
	switch {
	case r.Cluster:
		return "cluster"
	case r.Topic != "":
		return "topic/" + r.Topic
	case r.Group != "":
		return "group/" + patternEscaper.Replace(r.Group)
	}
	return fmt.Sprintf("node/%d", r.Node)
}

// own is the source of the values that are set on the resource itself.
func (r Resource) own() kmsg.ConfigSource {
	switch {
	case r.Cluster:
		return kmsg.ConfigSourceDynamicDefaultBrokerConfig
	case r.Topic != "":
		return kmsg.ConfigSourceDynamicTopicConfig
	case r.Group != "":
		return kmsg.ConfigSourceGroupConfig
	}
	return kmsg.ConfigSourceDynamicBrokerConfig
}

// ConfigValue is the value of a setting. Values are nil if there is none or if it is secret.
type ConfigValue struct {
	Name    string  `json:"name"`
	Value   *string `json:"value"`
	Source  string  `json:"source"`        // default, static_broker, dynamic_default_broker, dynamic_broker, dynamic_topic, group
	Via     string  `json:"via,omitempty"` // the setting of the source, if it has another name
	Default *string `json:"default"`       // the built-in default
	Secret  bool    `json:"secret,omitempty"`
	// Own reports whether the value is set on the resource itself. Inherited is the value that applies without it.
	Own       bool    `json:"own"`
	Inherited *string `json:"-"`
	// File is the value in the node's config file, in the unit of this setting, and FileName the name that it has there.
	File     *string `json:"-"`
	FileName string  `json:"-"`
	// All are the values from all sources that have one, the effective one first.
	All []string `json:"-"`
}

// IsDefault reports whether the value is not set anywhere.
func (v *ConfigValue) IsDefault() bool { return v.Source == "default" }

// ResourceConfig is a resource with its settings, sorted by name.
type ResourceConfig struct {
	Resource Resource      `json:"-"`
	Name     string        `json:"resource"`
	Values   []ConfigValue `json:"settings"`
}

// Value returns a setting, or nil.
func (r *ResourceConfig) Value(name string) *ConfigValue {
	for i := range r.Values {
		if r.Values[i].Name == name {
			return &r.Values[i]
		}
	}
	return nil
}

// requireServing returns an error for a node that the cluster does not have or that does not serve clients.
func (c *Client) requireServing(ctx context.Context, ids ...int32) error {
	if len(ids) == 0 {
		return nil
	}
	m, err := c.BrokerMetadata(ctx)
	if err != nil {
		return Explain("list nodes", err)
	}
	for _, id := range ids {
		if !slices.Contains(m.Brokers.NodeIDs(), id) {
			return cli.Failf("node %d does not exist or does not serve clients", id).WithNext("chronikctl status")
		}
	}
	return nil
}

// namedConfigs reads the settings of the topics and groups among the resources.
func (c *Client) namedConfigs(ctx context.Context, resources []Resource) (map[Resource]kadm.ResourceConfig, error) {
	var topics, groups []string
	for _, r := range resources {
		if r.Topic != "" {
			topics = append(topics, r.Topic)
		} else if r.Group != "" {
			groups = append(groups, r.Group)
		}
	}
	described := map[Resource]kadm.ResourceConfig{}
	for chunk := range slices.Chunk(topics, configBatch) {
		found, err := c.admin.DescribeTopicConfigs(ctx, chunk...)
		if errors.Is(err, kerr.TopicAuthorizationFailed) {
			return nil, c.deniedSettings(ctx, chunk)
		}
		if err != nil {
			return nil, Explain("read the settings of topics", err)
		}
		for _, f := range found {
			described[Resource{Topic: f.Name}] = f
		}
	}
	for chunk := range slices.Chunk(groups, configBatch) {
		found, err := c.groupConfigs(ctx, chunk)
		if err != nil {
			return nil, err
		}
		for _, f := range found {
			described[Resource{Group: f.Name}] = f
		}
	}
	return described, nil
}

// Configs reads the settings of resources. It fails if one of them does not exist. Any group has settings, whether it exists or not.
func (c *Client) Configs(ctx context.Context, resources ...Resource) ([]ResourceConfig, error) {
	described, err := c.namedConfigs(ctx, resources)
	if err != nil {
		return nil, err
	}
	out := make([]ResourceConfig, len(resources))
	for i, r := range resources {
		found, ok := described[r]
		if r.OfNodes() {
			var ids []int32
			if !r.Cluster {
				ids = []int32{r.Node}
			}
			if err := c.requireServing(ctx, ids...); err != nil {
				return nil, err
			}
			all, err := c.admin.DescribeBrokerConfigs(ctx, ids...)
			if err != nil {
				return nil, Explain("read the settings of "+r.String(), err)
			}
			ok = len(all) == 1
			found = all[0]
		}
		switch {
		case !ok:
			return nil, cli.Failf("read the settings of %s: missing from the cluster's response", r)
		case errors.Is(found.Err, kerr.UnknownTopicOrPartition):
			return nil, c.UnknownTopic(ctx, r.Topic)
		case found.Err != nil:
			return nil, Explain("read the settings of "+r.String(), found.Err)
		}
		out[i] = ResourceConfig{Resource: r, Name: r.String(), Values: []ConfigValue{}}
		for _, cfg := range found.Configs {
			out[i].Values = append(out[i].Values, configValue(r, cfg))
		}
		slices.SortFunc(out[i].Values, func(a, b ConfigValue) int { return strings.Compare(a.Name, b.Name) })
	}
	return out, nil
}

func configValue(r Resource, cfg kadm.Config) ConfigValue {
	v := ConfigValue{Name: cfg.Key, Value: cfg.Value, Source: SourceName(cfg.Source), Secret: cfg.Sensitive, Own: cfg.Source == r.own()}
	if cfg.Sensitive {
		v.Value = nil
		return v
	}
	if v.IsDefault() {
		v.Default = cfg.Value
	}
	for _, s := range cfg.Synonyms {
		if s.Value != nil {
			v.All = append(v.All, *s.Value)
		}
		if s.Source == cfg.Source && s.Key != cfg.Key && v.Via == "" {
			v.Via = s.Key
		}
		if s.Source != r.own() && v.Inherited == nil {
			v.Inherited = inUnitOf(cfg.Key, s)
		}
		if s.Source == kmsg.ConfigSourceStaticBrokerConfig && v.File == nil {
			v.File, v.FileName = inUnitOf(cfg.Key, s), s.Key
		}
		if s.Source == kmsg.ConfigSourceDefaultConfig && v.Default == nil {
			v.Default = inUnitOf(cfg.Key, s)
		}
	}
	return v
}

// inUnitOf returns the value of a synonym in the unit of the setting: log.retention.hours in milliseconds for retention.ms.
func inUnitOf(name string, s kadm.ConfigSynonym) *string {
	known := config.TopicSetting(name)
	if known == nil {
		known = config.BrokerSetting(name)
	}
	if known == nil || s.Value == nil {
		return s.Value
	}
	for _, syn := range known.Synonyms {
		if n, err := strconv.ParseInt(*s.Value, 10, 64); err == nil && syn.Name == s.Key && syn.Scale > 1 && n > 0 {
			scaled := strconv.FormatInt(n*syn.Scale, 10)
			return &scaled
		}
	}
	return s.Value
}

// SourceName returns the name of a source in documents.
func SourceName(s kmsg.ConfigSource) string {
	return strings.ToLower(strings.TrimSuffix(s.String(), "_CONFIG"))
}

// AlterConfigs changes settings of a resource, all or none. With validateOnly it only checks them.
func (c *Client) AlterConfigs(ctx context.Context, r Resource, changes []kadm.AlterConfig, validateOnly bool) error {
	topics, brokers := c.admin.AlterTopicConfigs, c.admin.AlterBrokerConfigs
	if validateOnly {
		topics, brokers = c.admin.ValidateAlterTopicConfigs, c.admin.ValidateAlterBrokerConfigs
	}
	var resp kadm.AlterConfigsResponses
	var err error
	switch {
	case r.Topic != "":
		resp, err = topics(ctx, changes, r.Topic)
	case r.Group != "":
		resp, err = c.alterGroupConfigs(ctx, r.Group, changes, validateOnly)
	case r.Cluster:
		resp, err = brokers(ctx, changes)
	default:
		resp, err = brokers(ctx, changes, r.Node)
	}
	switch {
	case err != nil:
		return err
	case len(resp) != 1:
		return errors.New("missing from the cluster's response")
	case resp[0].Err != nil && resp[0].ErrMessage != "":
		return &cli.Error{Code: Code(resp[0].Err), What: Cause(resp[0].Err) + ": " + resp[0].ErrMessage}
	}
	return resp[0].Err
}
