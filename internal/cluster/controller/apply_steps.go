package controller

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// right is an operation on a resource.
type right struct {
	op       metadata.ACLOperation
	resource metadata.ACLResource
	name     string
}

func topicRight(op metadata.ACLOperation, name string) right {
	return right{op, metadata.ACLTopic, name}
}

func clusterRight(op metadata.ACLOperation) right {
	return right{op, metadata.ACLCluster, metadata.ClusterResource}
}

// settingsRight returns an operation on the settings of a resource. Those of brokers and quotas belong to the cluster.
func settingsRight(op metadata.ACLOperation, r metadata.Resource) right {
	switch r.Type {
	case metadata.ResourceTopic:
		return topicRight(op, r.Name)
	case metadata.ResourceGroup:
		return right{op, metadata.ACLGroup, r.Name}
	}
	return clusterRight(op)
}

func (p *applyPlan) require(r right) error { return p.permit(r.op, r.resource, r.name, false) }

// has reports whether the user has a right, without logging a denial.
func (p *applyPlan) has(r right) bool { return p.permit(r.op, r.resource, r.name, true) == nil }

// take adds steps that need a right. drafted is the outcome of drafting their events. A plan only marks the steps that the user may not take,
// so that a reader can look for drift. It does not show that user a refusal, which may name something else.
func (p *applyPlan) take(r right, drafted error, topic uuid.UUID, steps ...chronikapi.ApplyStep) error {
	denied := p.permit(r.op, r.resource, r.name, p.req.ValidateOnly)
	if drafted != nil || denied != nil && !p.req.ValidateOnly {
		return cmp.Or(denied, drafted)
	}
	for _, s := range steps {
		if s.Class = string(metadata.UndoSafe); denied != nil {
			s.Denied = denied.Error()
		}
		p.steps = append(p.steps, applyStep{s, topic})
	}
	return nil
}

func someText(s string) chronikapi.OptionalText {
	return chronikapi.OptionalText{Exists: true, Text: s}
}

func topicEntity(name string) string { return (&metadata.TopicCreated{Name: name}).Key() }

// locate says which item of the description an error is about.
func locate(list string, index int, err error) error {
	e, ok := err.(*ItemError)
	if !ok {
		e = &ItemError{Err: err}
	}
	e.List, e.Index = list, index
	return e
}

func (p *applyPlan) checkScopes() error {
	for _, s := range p.req.Prune {
		var err error
		switch s.Kind {
		case chronikapi.ApplyTopics:
		case chronikapi.ApplyACLs:
			err = p.require(clusterRight(metadata.OpDescribe))
		case chronikapi.ApplyQuotas:
			err = p.require(clusterRight(metadata.OpDescribeConfigs))
		default:
			err = refuse(ErrInvalidRequest, "Only topics, acls and quotas can be pruned, not %q.", s.Kind)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (p *applyPlan) prunes(kind, name string) bool {
	return slices.ContainsFunc(p.req.Prune, func(s chronikapi.ApplyScope) bool { return s.Kind == kind && strings.HasPrefix(name, s.Prefix) })
}

// wanted validates and normalizes the listed settings of a resource.
func (p *applyPlan) wanted(r metadata.Resource, listed []chronikapi.ApplyValue) (map[string]string, error) {
	values := map[string]string{}
	for _, v := range listed {
		value, err := normalize(r, v.Name, v.Value)
		if _, twice := values[v.Name]; twice {
			err = refuse(ErrInvalidRequest, "The setting %s is listed twice.", v.Name)
		} else if metadata.IsSecret(v.Name) { // the plan would confirm a guess
			err = refuse(ErrInvalidRequest, "The setting %s is secret, and cannot be applied from a file.", v.Name)
		}
		if err != nil {
			return nil, &ItemError{Field: v.Name, Err: err}
		}
		values[v.Name] = value
	}
	return values, nil
}

// alter drafts the changes that give a resource the wanted settings. It resets the others, except those of brokers, and the throttles that
// tools set during a reassignment.
func (p *applyPlan) alter(r metadata.Resource, topic uuid.UUID, want map[string]string) error {
	have := p.now.Config(r.Type, r.Name)
	for name, v := range have {
		if _, listed := want[name]; !listed && (r.Type == metadata.ResourceBroker || name == config.LeaderThrottledReplicas || name == config.FollowerThrottledReplicas) {
			want[name] = v
		}
	}
	ev := difference(r, have, want)
	if ev == nil {
		return nil
	}
	changes := ResourceChanges{Resource: r}
	var steps []chronikapi.ApplyStep
	for _, name := range append(slices.Sorted(maps.Keys(ev.Set)), ev.Remove...) {
		s, ch := chronikapi.ApplyStep{Kind: chronikapi.StepSetting, Entity: r.Key(), Field: name}, ConfigChange{Name: name, Op: OpDelete}
		s.Now.Text, s.Now.Exists = have[name]
		if v, set := ev.Set[name]; set {
			s.After, ch.Op, ch.Value = someText(v), OpSet, &v
		}
		steps, changes.Changes = append(steps, s), append(changes.Changes, ch)
	}
	err := p.rb.settings.alterResource(p.d, imageFor(p.d, r), &changes, p.rb.settings.incremental)
	return p.take(settingsRight(metadata.OpAlterConfigs, r), err, topic, steps...)
}

// settings drafts the steps for brokers, groups and quotas.
func (p *applyPlan) settings() error {
	listed := map[metadata.Resource]bool{}
	for i, s := range p.req.Settings {
		r := metadata.Resource{Type: metadata.ResourceType(s.Type), Name: s.Name}
		if listed[r] || !slices.Contains([]metadata.ResourceType{metadata.ResourceBroker, metadata.ResourceGroup, metadata.ResourceQuota}, r.Type) {
			return locate(chronikapi.ApplySettings, i, refuse(ErrInvalidRequest, "Each broker, group or quota must appear at most once, and nothing else: %s %q", s.Type, s.Name))
		}
		listed[r] = true
		if err := p.require(settingsRight(metadata.OpDescribeConfigs, r)); err != nil {
			return locate(chronikapi.ApplySettings, i, err)
		}
		want, err := p.wanted(r, s.Settings)
		if err == nil {
			err = p.alter(r, uuid.UUID{}, want)
		}
		if err != nil {
			return locate(chronikapi.ApplySettings, i, err)
		}
	}
	for r := range p.now.Configs() {
		if r.Type == metadata.ResourceQuota && !listed[r] && p.prunes(chronikapi.ApplyQuotas, r.Name) {
			if err := p.alter(r, uuid.UUID{}, map[string]string{}); err != nil {
				return err
			}
		}
	}
	return nil
}

// pruneTopics deletes the topics in a scope that are not listed. It leaves those of the cluster and of mirrors, and those that the user
// cannot see.
func (p *applyPlan) pruneTopics() error {
	listed := make(map[string]bool, len(p.req.Topics))
	for i := range p.req.Topics {
		name := p.req.Topics[i].Name
		if listed[name] {
			return locate(chronikapi.ApplyTopics, i, refuse(ErrInvalidRequest, "Topic %s is listed twice.", name))
		}
		listed[name] = true
	}
	for t := range p.now.ClientTopics() {
		if listed[t.Name] || t.Internal || t.ReadOnly() || !p.prunes(chronikapi.ApplyTopics, t.Name) || p.permit(metadata.OpDescribe, metadata.ACLTopic, t.Name, true) != nil {
			continue
		}
		ref := TopicRef{ID: t.ID}
		p.partitions += len(t.Partitions)
		s := chronikapi.ApplyStep{Kind: chronikapi.StepDeleteTopic, Entity: topicEntity(t.Name), Field: "name", Now: someText(t.Name)}
		if err := p.take(topicRight(metadata.OpDelete, t.Name), p.rb.topics.deleteTopic(p.d, ref, ref, p.rb.topics.discard), t.ID, s); err != nil {
			return err
		}
	}
	return nil
}

func (p *applyPlan) topics() error {
	for i := range p.req.Topics {
		if err := p.topic(&p.req.Topics[i]); err != nil {
			return locate(chronikapi.ApplyTopics, i, err)
		}
	}
	return nil
}

// checkListable returns an error unless the user may have a topic in a description.
//
// A new topic needs only the right to create it, with which CreateTopics also reveals whether it
// exists. Otherwise the user must be allowed to read what the description is compared with. A user
// who may neither create nor describe the topic gets the same error whether or not it exists.
func (p *applyPlan) checkListable(name string) error {
	create, describeConfigs := topicRight(metadata.OpCreate, name), topicRight(metadata.OpDescribeConfigs, name)
	isNew := p.now.ClientTopic(name) == nil
	if isNew && p.has(create) {
		return nil
	}
	if err := p.require(topicRight(metadata.OpDescribe, name)); err != nil {
		return err
	}
	if isNew && !p.has(describeConfigs) {
		return p.require(create)
	}
	return p.require(describeConfigs)
}

// keepCopied adds the settings that a mirror maintains to the wanted ones, unless they are listed.
// A copy stores even the values that its source inherits, which a description of the source lacks.
func (p *applyPlan) keepCopied(t *metadata.Topic, want map[string]string) {
	if !t.ReadOnly() {
		return
	}
	own := p.now.Config(metadata.ResourceTopic, t.Name)
	isTiered := own[config.RemoteStorageEnable] == "true" // which a mirror sets without its source
	for name, value := range own {
		ofTiering := isTiered && (name == config.RemoteStorageEnable || name == config.LocalRetentionBytes)
		if _, listed := want[name]; !listed && (metadata.IsCopiedSetting(name) || ofTiering) {
			want[name] = value
		}
	}
}

func (p *applyPlan) topic(in *chronikapi.ApplyTopic) error {
	if err := metadata.CheckTopicName(in.Name); err != nil {
		return refuse(ErrInvalidTopic, "%s", err)
	}
	if err := p.checkListable(in.Name); err != nil {
		return err
	}
	r, t := metadata.Resource{Type: metadata.ResourceTopic, Name: in.Name}, p.now.ClientTopic(in.Name)
	want, err := p.wanted(r, in.Settings)
	switch {
	case err != nil:
		return err
	case t != nil && t.Internal || isCoordinatorTopic(p.now, in.Name):
		return refuse(ErrInvalidRequest, "Internal topic %s belongs to the cluster, and cannot be listed.", in.Name)
	case in.Partitions < 0 || in.ReplicationFactor < 0:
		return refuse(ErrInvalidRequest, "The partitions and the replication factor of topic %s cannot be negative.", in.Name)
	case t == nil:
		return p.createTopic(in, want)
	}
	p.keepCopied(t, want)
	if err := p.alter(r, t.ID, want); err != nil {
		return err
	}
	step := func(kind, field string, now int, after int32, reason string) chronikapi.ApplyStep {
		return chronikapi.ApplyStep{Kind: kind, Entity: topicEntity(t.Name), Field: field, Now: someText(strconv.Itoa(now)), After: someText(strconv.Itoa(int(after))),
			Class: string(metadata.UndoImpossible), Reason: reason}
	}
	if n := slices.IndexFunc(t.Partitions, func(x *metadata.Partition) bool { return len(x.TargetReplicas()) != int(in.ReplicationFactor) }); n >= 0 && in.ReplicationFactor > 0 {
		have := len(t.Partitions[n].TargetReplicas())
		p.steps = append(p.steps, applyStep{step(chronikapi.StepNone, "replication-factor", have, in.ReplicationFactor, "changing it moves data, which is an operation of its own"), t.ID})
	}
	switch have := len(t.Partitions); {
	case int(in.Partitions) > have:
		p.partitions += int(in.Partitions) - have
		err := p.rb.topics.addPartitions(p.d, &NewPartitions{Topic: t.Name, Count: in.Partitions})
		return p.take(topicRight(metadata.OpAlter, t.Name), err, t.ID, step(chronikapi.StepAddPartitions, "partitions", have, in.Partitions, "keys then map to other partitions"))
	case int(in.Partitions) < have && in.Partitions > 0:
		p.steps = append(p.steps, applyStep{step(chronikapi.StepNone, "partitions", have, in.Partitions, "partitions are never removed"), t.ID})
	}
	return nil
}

func (p *applyPlan) createTopic(in *chronikapi.ApplyTopic, settings map[string]string) error {
	n := NewTopic{Name: in.Name, Partitions: cmp.Or(in.Partitions, Default), ReplicationFactor: cmp.Or(in.ReplicationFactor, Default)}
	text := ""
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		n.Configs = append(n.Configs, ConfigValue{name, new(settings[name])})
		text += ", " + name + "=" + settings[name]
	}
	var r TopicResult
	err := p.rb.topics.createTopic(p.d, &n, false, &r)
	p.partitions += int(r.Partitions)
	partitions, replicas := in.Partitions, in.ReplicationFactor
	if p.has(topicRight(metadata.OpDescribeConfigs, in.Name)) { // as in CreateTopics, only then are the defaults shown
		partitions, replicas = r.Partitions, r.ReplicationFactor
	}
	text = describeCounts(partitions, replicas) + text
	return p.take(topicRight(metadata.OpCreate, in.Name), err, uuid.UUID{},
		chronikapi.ApplyStep{Kind: chronikapi.StepCreateTopic, Entity: topicEntity(in.Name), Field: "name", After: someText(text), Reason: r.Warning})
}

// describeCounts describes the partitions and replicas of a new topic. 0 stands for the default.
func describeCounts(partitions, replicas int32) string {
	text := fmt.Sprintf("%d partitions", partitions)
	switch partitions {
	case 0:
		text = "default partitions"
	case 1:
		text = "1 partition"
	}
	if replicas == 0 {
		return text + ", default replication factor"
	}
	return fmt.Sprintf("%s, replication factor %d", text, replicas)
}

// acls creates the listed ACLs, and deletes the others in a scope. ACLs that a mirror maintains stay its own.
func (p *applyPlan) acls() error {
	if len(p.req.ACLs) > 0 {
		if err := cmp.Or(p.require(clusterRight(metadata.OpDescribe)), checkACLVersion(p.now)); err != nil {
			return locate(chronikapi.ApplyACLs, 0, err)
		}
	}
	listed, changes := map[metadata.ACL]bool{}, map[metadata.ACLPattern]*metadata.ACLsChanged{}
	var events []metadata.Event
	change := func(a metadata.ACL, add bool) error {
		ev := changes[a.ACLPattern]
		if ev == nil {
			ev = &metadata.ACLsChanged{ACLPattern: a.ACLPattern}
			changes[a.ACLPattern], events = ev, append(events, ev)
		}
		s := chronikapi.ApplyStep{Entity: ev.Key(), Field: "acls"}
		if add {
			s.Kind, s.After, ev.Add = chronikapi.StepCreateACL, someText(aclText(a.ACLEntry)), append(ev.Add, a.ACLEntry)
		} else {
			s.Kind, s.Now, ev.Remove = chronikapi.StepDeleteACL, someText(aclText(a.ACLEntry)), append(ev.Remove, a.ACLEntry)
		}
		return p.take(clusterRight(metadata.OpAlter), nil, uuid.UUID{}, s)
	}
	for i, in := range p.req.ACLs {
		a := metadata.ACL{ACLPattern: metadata.ACLPattern{Resource: metadata.ACLResource(in.Resource), Type: metadata.PatternType(in.Pattern), Name: in.Name},
			ACLEntry: metadata.ACLEntry{Principal: in.Principal, Host: in.Host, Operation: metadata.ACLOperation(in.Operation), Permission: metadata.Permission(in.Permission)}}
		err := a.Check()
		if err != nil {
			err = refuse(ErrInvalidRequest, "Invalid ACL: %s", err)
		} else if !listed[a] && !p.now.HasACL(a) {
			err = change(a, true)
		}
		if err != nil {
			return locate(chronikapi.ApplyACLs, i, err)
		}
		listed[a] = true
	}
	for set := range p.now.ACLs() {
		for _, e := range set.Entries {
			if a := (metadata.ACL{ACLPattern: set.ACLPattern, ACLEntry: e}); p.prunes(chronikapi.ApplyACLs, a.Name) && !listed[a] && !removableByMirror(p.now, a) {
				if err := change(a, false); err != nil {
					return err
				}
			}
		}
	}
	return p.d.addACLs(events...)
}

func aclText(e metadata.ACLEntry) string {
	text := fmt.Sprintf("%s %s %s", e.Permission, e.Principal, e.Operation)
	if e.Host != metadata.Wildcard {
		text += " from " + e.Host
	}
	return text
}
