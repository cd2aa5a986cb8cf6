package manifest

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// defaultsKey is the key of a file for the config.DeletionSettings that its topics inherit.
const defaultsKey = "topicDefaults"

// fromCluster returns the value that the cluster section of a file gives to a topic setting.
func fromCluster(cluster map[string]string, name string) (value string, ok bool) {
	v, source := config.Topic(config.TopicSetting(name), config.Layers{Default: cluster})
	return *v, source == config.SourceBrokerDefault
}

// topicDefaults returns the defaults that decide which records the topics delete, unless the
// cluster section has them. Where the nodes disagree, it takes the value that keeps most.
func (x *export) topicDefaults(ctx context.Context, topics []metaclient.ResourceConfig) map[string]any {
	x.omitOtherDefaults(topics)
	inherited := map[string]bool{}
	for i := range topics {
		policy := "compact" // another node may have that default
		if v := topics[i].Value(config.CleanupPolicy); v != nil && v.Own && v.Value != nil {
			policy = *v.Value
		}
		for _, name := range config.DeletionSettings(policy) {
			inherited[name] = inherited[name] || topics[i].Inherits(name)
		}
	}
	names := slices.DeleteFunc(config.AllDeletionSettings(), func(name string) bool { return !inherited[name] })
	if len(names) == 0 {
		return nil
	}
	nodes := x.c.TopicDefaults(ctx, names, topics)
	if !nodes.Complete {
		x.omit("the defaults of nodes that did not answer, which may keep records for longer")
	}
	defaults := map[string]any{}
	for _, name := range neededDefaults(topics, nodes) {
		value := config.KeepsMost(name, nodes.Values[name]...)
		shared, inCluster := fromCluster(x.clusterSettings, name)
		switch {
		case !inCluster:
			defaults[name] = scalar(value)
			if len(nodes.Values[name]) > 1 {
				x.app.Hintf("note: the nodes have different defaults for %s; the file has %q, which keeps most", name, value)
			}
		case value != config.KeepsMost(name, shared):
			x.omit("%s=%s, with which some nodes keep more than with the cluster's default", name, value)
		}
	}
	return defaults
}

// neededDefaults returns the settings that some topic inherits and that its cleanup policy uses.
func neededDefaults(topics []metaclient.ResourceConfig, nodes metaclient.TopicDefaults) []string {
	needed := map[string]bool{}
	for i := range topics {
		policy := ""
		if topics[i].Inherits(config.CleanupPolicy) {
			policy = config.KeepsMost(config.CleanupPolicy, nodes.Values[config.CleanupPolicy]...)
		} else if v := topics[i].Value(config.CleanupPolicy); v != nil && v.Value != nil {
			policy = *v.Value
		}
		for _, name := range config.DeletionSettings(policy) {
			if topics[i].Inherits(name) {
				needed[name] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(needed))
}

// omitOtherDefaults names the other settings that topics inherit from the settings of a node.
func (x *export) omitOtherDefaults(topics []metaclient.ResourceConfig) {
	deletion, names := config.AllDeletionSettings(), map[string]bool{}
	for i := range topics {
		for _, v := range topics[i].Values {
			ofNode := v.Source == "static_broker" || v.Source == "dynamic_broker"
			if !ofNode || v.Value == nil || slices.Contains(deletion, v.Name) {
				continue
			}
			if s := config.TopicSetting(v.Name); s != nil && *s.Default != *v.Value {
				names[v.Name] = true
			}
		}
	}
	if len(names) > 0 {
		x.omit("the nodes' own defaults for %s", strings.Join(slices.Sorted(maps.Keys(names)), ", "))
	}
}

// readDefaults reads the topic defaults of a file. Its cluster section takes precedence, so that an
// edit there reaches the topics.
func (f *file) readDefaults() {
	listed := f.mapping(f.top[defaultsKey], defaultsKey, config.AllDeletionSettings()...)
	for _, v := range f.values(listed) {
		value, err := config.NormalizeTopic(v.Name, v.Value)
		if err != nil {
			f.fail(listed[v.Name].Line, "%v", err)
		}
		if f.err != nil {
			return
		}
		if _, inCluster := fromCluster(f.cluster, v.Name); !inCluster {
			f.defaults[v.Name] = config.KeepsMost(v.Name, value)
		}
	}
}

// resolveDefaults adds the file's topic defaults to the settings of those topics that would have
// another value on this cluster.
func (f *file) resolveDefaults(ctx context.Context, c *metaclient.Client) error {
	if len(f.defaults) == 0 || len(f.request.Topics) == 0 {
		return nil
	}
	details, err := c.Admin().ListTopics(ctx)
	if err != nil {
		return metaclient.Explain("list topics", err)
	}
	listed := kadm.TopicDetails{}
	var resources []metaclient.Resource
	for _, t := range f.request.Topics {
		if details.Has(t.Name) {
			listed[t.Name] = details[t.Name]
			resources = append(resources, metaclient.Resource{Topic: t.Name})
		}
	}
	configs, err := c.Configs(ctx, resources...)
	if err != nil {
		return err
	}
	existing := map[string]*metaclient.ResourceConfig{}
	for i := range configs {
		existing[configs[i].Resource.Topic] = &configs[i]
	}
	nodes := c.TopicDefaults(ctx, slices.Sorted(maps.Keys(f.defaults)), configs)
	copies, _ := c.ReadOnlyTopics(ctx, listed) // without them, the controller refuses a difference
	for i := range f.request.Topics {
		t := &f.request.Topics[i]
		if _, isCopy := copies[t.Name]; !isCopy { // a mirror maintains the settings of its copies
			f.inherit(t, existing[t.Name], nodes)
		}
	}
	return nil
}

// inherit adds the defaults that a topic needs. now has its settings, and is nil for a new topic.
func (f *file) inherit(t *chronikapi.ApplyTopic, now *metaclient.ResourceConfig, nodes metaclient.TopicDefaults) {
	own := map[string]string{}
	for _, v := range t.Settings {
		own[v.Name] = v.Value
	}
	if _, listed := own[config.CleanupPolicy]; !listed && strings.EqualFold(own[config.RemoteStorageEnable], "true") {
		own[config.CleanupPolicy] = "delete" // no default applies to a tiered topic
	}
	policy, known := own[config.CleanupPolicy]
	if !known {
		policy, known = f.defaults[config.CleanupPolicy]
	}
	if !known {
		policy, known = fromCluster(f.cluster, config.CleanupPolicy)
	}
	names := config.AllDeletionSettings()
	if known {
		names = config.DeletionSettings(policy)
	}
	for _, name := range names {
		value, isDefault := f.defaults[name]
		if _, listed := own[name]; listed || !isDefault {
			continue
		}
		if stored, needed := settingFor(name, value, now, nodes); needed {
			t.Settings = append(t.Settings, chronikapi.ApplyValue{Name: name, Value: stored})
		}
	}
}

// settingFor returns the setting that gives a topic the value of a default, unless it needs none.
func settingFor(name, value string, now *metaclient.ResourceConfig, nodes metaclient.TopicDefaults) (stored string, needed bool) {
	values := nodes.Values[name]
	if now != nil && now.Inherits(name) {
		// The file may come from this cluster. It then matches, even if the nodes disagree.
		return value, !slices.Contains(values, value) && config.KeepsMost(name, values...) != value
	}
	if now != nil {
		if v := now.Value(name); v != nil && v.Own && v.Value != nil && config.KeepsMost(name, *v.Value) == value {
			return *v.Value, true
		}
	}
	return value, !nodes.Complete || !slices.Equal(values, []string{value})
}
