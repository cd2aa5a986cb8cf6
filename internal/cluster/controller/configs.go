package controller

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// ConfigOp is the operation of an incremental alteration on one setting. The values are Kafka's.
type ConfigOp int8

// Config operations.
const (
	OpSet      ConfigOp = 0
	OpDelete   ConfigOp = 1
	OpAppend   ConfigOp = 2
	OpSubtract ConfigOp = 3
)

// ConfigChange is one operation on one setting; Value is nil for null.
type ConfigChange struct {
	Name  string
	Op    ConfigOp
	Value *string
}

// ResourceChanges are the changes to one resource: a topic, a group, a broker by its id, or the defaults of all
// brokers by the name "".
type ResourceChanges struct {
	Resource metadata.Resource
	Changes  []ConfigChange
}

// IncrementalAlterConfigs changes individual settings of resources in one proposal. For each resource it
// applies all changes or none. The results are in the order of the request. A resource that appears more than
// once is refused each time.
func (c *Controller) IncrementalAlterConfigs(ctx context.Context, resources []ResourceChanges, validateOnly bool) ([]error, error) {
	return c.alterConfigs(ctx, resources, validateOnly, c.settings.incremental)
}

// AlterConfigs replaces all settings of resources by the given ones, all of which must be OpSet.
func (c *Controller) AlterConfigs(ctx context.Context, resources []ResourceChanges, validateOnly bool) ([]error, error) {
	return c.alterConfigs(ctx, resources, validateOnly, c.settings.replace)
}

// settings returns the settings of a resource after a request, given those before.
type settings func(im *metadata.Image, r *ResourceChanges, before map[string]string) (map[string]string, error)

func (c *Controller) alterConfigs(ctx context.Context, resources []ResourceChanges, validateOnly bool, change settings) ([]error, error) {
	var results []error
	var events []metadata.Event
	err := c.propose(ctx, "alter configs", func(d *draft) error {
		results = make([]error, len(resources))
		times := make(map[metadata.Resource]int, len(resources))
		for i := range resources {
			times[resources[i].Resource]++
		}
		for i := range resources {
			if r := &resources[i]; times[r.Resource] > 1 {
				results[i] = refuse(ErrInvalidRequest, "Each resource must appear at most once: %s %q", r.Resource.Type, r.Resource.Name)
			} else {
				results[i] = c.settings.alterResource(d, imageFor(d, r.Resource), r, change)
			}
		}
		if validateOnly {
			d.events = nil
		}
		events = d.events
		return nil
	})
	if err != nil {
		return nil, err
	}
	c.warnOfSettings(events)
	return results, nil
}

func (sr *settingRules) alterResource(d *draft, im *metadata.Image, r *ResourceChanges, change settings) error {
	if err := checkResource(im, r.Resource); err != nil {
		return err
	}
	before := im.Config(r.Resource.Type, r.Resource.Name)
	after, err := change(im, r, before)
	if err != nil {
		return err
	}
	ev := difference(r.Resource, before, after)
	if r.Resource.Type == metadata.ResourceTopic {
		if im.Topic(r.Resource.Name).Internal {
			return alterInternal(d, ev)
		}
		if err := checkCopiedSettings(im, im.Topic(r.Resource.Name), ev); err != nil {
			return err
		}
		if err := checkTopicConfigs(after); err != nil {
			return err
		}
		if err := sr.checkTiering(im, im.Topic(r.Resource.Name), after); err != nil {
			return err
		}
	}
	if r.Resource.Type == metadata.ResourceGroup {
		if err := sr.checkGroupConfigs(im, r.Resource.Name, after); err != nil {
			return err
		}
	}
	if err := checkCompaction(im, after); err != nil {
		return err
	}
	if ev == nil {
		return nil
	}
	if err := checkFinalized(im, r.Resource, ev.Set); err != nil {
		return err
	}
	if err := sr.checkGroupDefaults(im, ev); err != nil {
		return err
	}
	if err := checkClusterMinISR(ev); err != nil {
		return err
	}
	if err := checkMinISR(im, ev); err != nil {
		return err
	}
	if err := d.admitSettings(r.Resource, before, after); err != nil {
		return err
	}
	return d.add(ev)
}

// imageFor returns the image in which to check the next resource of a request that names each once. The settings of one topic do not depend
// on those of another, so a request for many topics needs no image after each. It suffices to look at the last event, because an earlier
// one of another kind was applied when its successor was checked.
func imageFor(d *draft, r metadata.Resource) *metadata.Image {
	if n := len(d.events); n > 0 && r.Type == metadata.ResourceTopic {
		if last, ok := d.events[n-1].(*metadata.ConfigChanged); ok && last.Resource == metadata.ResourceTopic {
			return d.base
		}
	}
	return d.image()
}

// alterInternal changes the settings of an internal topic; ev is nil for no change. The cluster owns all of them but the throttles, which
// tools set on every topic that they reassign.
func alterInternal(d *draft, ev *metadata.ConfigChanged) error {
	if ev == nil {
		return nil
	}
	for _, name := range append(slices.Sorted(maps.Keys(ev.Set)), ev.Remove...) {
		if name != config.LeaderThrottledReplicas && name != config.FollowerThrottledReplicas {
			return refuse(ErrInvalidRequest, "The setting %s of internal topic %s cannot be changed.", name, ev.Name)
		}
	}
	return d.add(ev)
}

// difference returns the event that changes the settings of a resource from before to after, or nil if they are equal.
func difference(r metadata.Resource, before, after map[string]string) *metadata.ConfigChanged {
	ev := &metadata.ConfigChanged{Resource: r.Type, Name: r.Name, Set: map[string]string{}}
	for k, v := range after {
		if old, had := before[k]; !had || old != v {
			ev.Set[k] = v
		}
	}
	for k := range before {
		if _, kept := after[k]; !kept {
			ev.Remove = append(ev.Remove, k)
		}
	}
	if len(ev.Set)+len(ev.Remove) == 0 {
		return nil
	}
	slices.Sort(ev.Remove)
	return ev
}

// checkCompaction refuses to enable compaction for user topics while replicas may still run the previous release, which
// does not support gaps in offsets.
func checkCompaction(im *metadata.Image, configs map[string]string) error {
	v := im.Cluster().MetadataVersion
	if v >= metadata.CompactionVersion {
		return nil
	}
	for _, name := range [...]string{config.CleanupPolicy, "log." + config.CleanupPolicy} {
		if slices.Contains(config.SplitList(configs[name]), "compact") {
			return refuse(ErrInvalidConfig, "%s=%s is not available at metadata.version %d."+finalizeHint, name, configs[name], v)
		}
	}
	return nil
}

// checkFinalized refuses values that nodes of an earlier release would refuse or misread, as long as there can be such nodes.
func checkFinalized(im *metadata.Image, r metadata.Resource, values map[string]string) error {
	v := im.Cluster().MetadataVersion
	if _, set := values[config.HealingDelayMs]; set && v < metadata.HealingVersion {
		return refuse(ErrInvalidConfig, "%s is not available at metadata.version %d."+finalizeHint, config.HealingDelayMs, v)
	}
	if v >= metadata.EffectiveSettingsVersion {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if s, _ := r.Setting(name); s != nil && s.NeedsFinalizing(values[name]) {
			return refuse(ErrInvalidConfig, "Setting %s to %q is not available at metadata.version %d."+finalizeHint, name, values[name], v)
		}
	}
	return nil
}

// checkClusterMinISR refuses changes that would make min.insync.replicas depend on a broker or on the size of
// the cluster, because it determines which replicas are eligible to lead.
func checkClusterMinISR(ev *metadata.ConfigChanged) error {
	if ev.Resource != metadata.ResourceBroker {
		return nil
	}
	_, set := ev.Set[config.MinInsyncReplicas]
	removed := slices.Contains(ev.Remove, config.MinInsyncReplicas)
	switch {
	case ev.Name == "" && removed:
		return refuse(ErrInvalidConfig, "Cluster-level %s cannot be removed while ELR is enabled.", config.MinInsyncReplicas)
	case ev.Name != "" && set:
		return refuse(ErrInvalidConfig, "Broker-level %s cannot be altered while ELR is enabled.", config.MinInsyncReplicas)
	}
	return nil
}

// checkMinISR refuses changes that the image would refuse too (see metadata.ConfigChanged), with a message
// for the user.
func checkMinISR(im *metadata.Image, ev *metadata.ConfigChanged) error {
	_, set := ev.Set[config.MinInsyncReplicas]
	if !set && !slices.Contains(ev.Remove, config.MinInsyncReplicas) {
		return nil
	}
	topics := im.Topics()
	if ev.Resource == metadata.ResourceTopic {
		topics = slices.Values([]*metadata.Topic{im.Topic(ev.Name)})
	}
	for t := range topics {
		if _, own := im.Config(metadata.ResourceTopic, t.Name)[config.MinInsyncReplicas]; own && ev.Resource != metadata.ResourceTopic {
			continue
		}
		for n, p := range t.Partitions {
			if len(p.ISR) == 0 && !t.KeepsELR(im.Cluster()) {
				return refuse(ErrInvalidConfig, "%s cannot be changed while partition %d of topic %s has no in-sync replica.", config.MinInsyncReplicas, n, t.Label())
			}
		}
	}
	return nil
}

// checkResource returns an error unless the resource exists and has settings.
func checkResource(im *metadata.Image, r metadata.Resource) error {
	switch r.Type {
	case metadata.ResourceTopic:
		if err := metadata.CheckTopicName(r.Name); err != nil {
			return refuse(ErrInvalidRequest, "%s", err)
		}
		if r.Name == metadata.MetadataTopic {
			return refuse(ErrInvalidRequest, "The settings of internal topic %s cannot be changed.", r.Name)
		}
		if im.Topic(r.Name) == nil {
			return refuse(ErrUnknownTopic, "The topic '%s' does not exist.", r.Name)
		}
	case metadata.ResourceBroker:
		if r.Name == "" {
			return nil
		}
		id, err := strconv.ParseInt(r.Name, 10, 32)
		if err != nil || r.Name != strconv.FormatInt(id, 10) {
			return refuse(ErrInvalidRequest, "Node id must be an integer, but it is: %s", r.Name)
		}
		if id < 0 || im.Broker(int32(id)) == nil {
			return refuse(ErrInvalidRequest, "No broker with id %d is registered.", id)
		}
	case metadata.ResourceGroup:
		return CheckGroupResource(im, r.Name)
	case metadata.ResourceQuota:
		if v := im.Cluster().MetadataVersion; v < metadata.QuotaVersion {
			return refuse(metadata.ErrVersion, "Quotas are not available at metadata.version %d."+finalizeHint, v)
		}
		if _, err := metadata.ParseQuotaEntity(r.Name); err != nil {
			return refuse(ErrInvalidRequest, "Invalid quota: %s", err)
		}
	default:
		return refuse(ErrInvalidRequest, "Unsupported resource type %s.", r.Type)
	}
	return nil
}

// normalize validates and normalizes one value for the type of resource.
func normalize(r metadata.Resource, name, value string) (string, error) {
	switch r.Type {
	case metadata.ResourceTopic:
		v, err := config.NormalizeTopic(name, value)
		if err != nil {
			return "", complain(err)
		}
		return v, nil
	case metadata.ResourceGroup:
		v, err := config.NormalizeGroup(name, value)
		if err != nil {
			return "", complain(err)
		}
		return v, nil
	case metadata.ResourceQuota:
		return normalizeQuota(r, name, value)
	}
	v, err := config.NormalizeDynamicBroker(name, value)
	switch {
	case errors.Is(err, config.ErrReadOnly):
		return "", refuse(ErrInvalidRequest, "Cannot update these configs dynamically: [%s]", name)
	case err != nil:
		return "", complain(err)
	}
	return v, nil
}

func normalizeQuota(r metadata.Resource, name, value string) (string, error) {
	e, err := metadata.ParseQuotaEntity(r.Name)
	if err != nil {
		return "", refuse(ErrInvalidRequest, "Invalid quota: %s", err)
	}
	v, err := strconv.ParseFloat(value, 64)
	if err == nil {
		err = e.CheckQuota(name, v)
	}
	if err != nil {
		return "", refuse(ErrInvalidRequest, "Invalid quota: %s", err)
	}
	return strconv.FormatFloat(v, 'f', -1, 64), nil
}

// complain converts an error of the setting tables to a Refusal with a message for users.
func complain(err error) error {
	text := err.Error()
	for _, class := range [...]error{config.ErrInvalidValue, config.ErrUnknownSetting} {
		text = strings.TrimPrefix(text, class.Error()+": ")
	}
	return refuse(ErrInvalidConfig, "%s", text)
}

func (sr *settingRules) incremental(im *metadata.Image, r *ResourceChanges, before map[string]string) (map[string]string, error) {
	after := maps.Clone(before)
	if after == nil {
		after = make(map[string]string, len(r.Changes))
	}
	seen := make(map[string]bool, len(r.Changes))
	for _, ch := range r.Changes {
		if seen[ch.Name] {
			return nil, refuse(ErrInvalidRequest, "Error due to duplicate config keys")
		}
		seen[ch.Name] = true
		if ch.Op != OpDelete && ch.Value == nil {
			return nil, refuse(ErrInvalidRequest, "Null value not supported for : %s", ch.Name)
		}
	}
	for _, ch := range r.Changes {
		if err := sr.changeOne(im, r.Resource, after, before, ch); err != nil {
			return nil, err
		}
	}
	return after, nil
}

func (sr *settingRules) changeOne(im *metadata.Image, r metadata.Resource, after, before map[string]string, ch ConfigChange) error {
	switch ch.Op {
	case OpSet:
		v, err := normalize(r, ch.Name, *ch.Value)
		if err != nil {
			return err
		}
		after[ch.Name] = v
	case OpDelete:
		if s := config.BrokerSetting(ch.Name); r.Type == metadata.ResourceBroker && s != nil && s.ReadOnly && !s.Unlisted {
			return refuse(ErrInvalidRequest, "Cannot update these configs dynamically: [%s]", ch.Name)
		}
		delete(after, ch.Name)
	case OpAppend, OpSubtract:
		current, err := sr.currentList(im, r, before, ch)
		if err != nil {
			return err
		}
		v, err := normalize(r, ch.Name, strings.Join(applyList(current, config.SplitList(*ch.Value), ch.Op), ","))
		if err != nil {
			return err
		}
		after[ch.Name] = v
	default:
		return refuse(ErrInvalidRequest, "Unknown config operation %d", ch.Op)
	}
	return nil
}

// currentList returns the list that an append or subtract applies to: the resource's own, or else the
// default, as in Kafka. An empty list that it inherits stays empty, or appending compact to it would add delete.
func (sr *settingRules) currentList(im *metadata.Image, r metadata.Resource, before map[string]string, ch ConfigChange) ([]string, error) {
	s, _ := r.Setting(ch.Name)
	if s == nil || s.Type != config.TypeList {
		return nil, refuse(ErrInvalidConfig, "Can't append to or subtract from key %s because its type is not LIST.", ch.Name)
	}
	if own, ok := before[ch.Name]; ok {
		return config.SplitList(own), nil
	}
	if v, ok := sr.inherited(im, r, ch.Name); !ok || v == "" || s.Default == nil {
		return nil, nil
	}
	return config.SplitList(*s.Default), nil
}

func applyList(current, operand []string, op ConfigOp) []string {
	if op == OpAppend {
		out := slices.Clone(current)
		present := countElements(current)
		for _, e := range operand {
			if present[e] == 0 {
				present[e]++
				out = append(out, e)
			}
		}
		return out
	}
	var out []string
	toRemove := countElements(operand)
	for _, e := range current {
		if toRemove[e] > 0 {
			toRemove[e]--
		} else {
			out = append(out, e)
		}
	}
	return out
}

func countElements(list []string) map[string]int {
	counts := make(map[string]int, len(list))
	for _, e := range list {
		counts[e]++
	}
	return counts
}

func (sr *settingRules) replace(_ *metadata.Image, r *ResourceChanges, before map[string]string) (map[string]string, error) {
	after := make(map[string]string, len(r.Changes))
	for _, ch := range r.Changes {
		if ch.Value == nil {
			return nil, refuse(ErrInvalidRequest, "Null value not supported for : %s", ch.Name)
		}
		if _, twice := after[ch.Name]; twice {
			return nil, refuse(ErrInvalidRequest, "Error due to duplicate config keys")
		}
		v, err := normalize(r.Resource, ch.Name, *ch.Value)
		if err != nil {
			return nil, err
		}
		after[ch.Name] = v
	}
	for k, v := range before {
		if s := config.BrokerSetting(k); r.Resource.Type == metadata.ResourceBroker && s != nil && s.ReadOnly { // see ChangeSecurity
			after[k] = v
		}
	}
	return after, nil
}
