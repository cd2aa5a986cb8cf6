package metadata

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/chronik-io/chronik/internal/uuid"
)

type fieldKind uint8

// The kinds of fields, in the order in which steps are taken: names are freed before they are reused, and topics are
// restored before they are changed.
const (
	fieldName       fieldKind = iota // of a topic; topics that do not exist or are in the trash have none
	fieldPartitions                  // the number of partitions of a topic
	fieldSetting
	fieldReplicas // of a partition
	fieldUser
	fieldNode
	fieldVersion
	fieldACLs // of a pattern
	fieldMirror
	fieldMirrorState // of a topic
)

// field identifies one value in an image that users can change. Topics are identified by id, because their names can be used again.
type field struct {
	kind      fieldKind
	topic     uuid.UUID
	resource  Resource // of a setting, unless it is a topic's
	setting   string   // of a resource, the name of a user or mirror, or the key of a pattern with ACLs
	partition int32
	node      int32
}

// value is the value of a field. The zero value means that the field does not exist.
type value struct {
	set  bool
	text string
}

func (v value) pointer() *string {
	if !v.set {
		return nil
	}
	return &v.text
}

// change is how a field was changed.
type change struct {
	before, after value
	// copied is set for the creation of a mirror topic, for the deletion of a read-only one, and for settings that a mirror copied.
	copied bool
}

// LostTopic describes a topic that no longer exists, so that it can be created again.
type LostTopic struct {
	Partitions, Replicas int
	Configs              map[string]string
}

// Changes are the differences between two images in what users can change.
type Changes struct {
	fields map[field]change
	names  map[uuid.UUID]string // of the topics that the fields belong to, as people last knew them
	lost   map[uuid.UUID]*LostTopic
	acls   map[string]*ACLSet // before the changes, by pattern; without those that did not exist
}

// ChangesBetween returns the differences between two images. Its cost depends on the number of topics, and for changed topics on that of
// their partitions.
func ChangesBetween(before, after *Image) *Changes {
	c := &Changes{fields: map[field]change{}, names: map[uuid.UUID]string{}, lost: map[uuid.UUID]*LostTopic{}, acls: map[string]*ACLSet{}}
	topics := map[uuid.UUID]bool{}
	note := func(t *Topic) {
		if t != nil && !t.Internal {
			topics[t.ID] = true
		}
	}
	merge(slices.Collect(before.Topics()), slices.Collect(after.Topics()),
		func(x, y *Topic) int { return cmp.Compare(x.Name, y.Name) },
		func(x, y *Topic) { note(x); note(y) })
	merge(slices.Collect(walk(before.configs)), slices.Collect(walk(after.configs)),
		func(x, y *configResource) int { return cmp.Compare(x.Key(), y.Key()) },
		func(x, y *configResource) {
			if x != nil && y != nil && x.hash == y.hash {
				return
			}
			for _, r := range [...]*configResource{x, y} {
				switch {
				case r == nil:
				case r.Type == ResourceTopic:
					note(before.Topic(r.Name))
					note(after.Topic(r.Name))
				default:
					c.settings(field{resource: r.Resource}, before.Config(r.Type, r.Name), after.Config(r.Type, r.Name))
				}
			}
		})
	for id := range topics {
		c.topic(id, before, after)
		c.mirrorTopic(before.TopicByID(id), after.TopicByID(id), before, after)
	}
	c.members(before, after)
	c.mirrors(before, after)
	return c
}

func (c *Changes) set(f field, before, after value) {
	if before != after {
		c.fields[f] = change{before: before, after: after}
	}
}

func (c *Changes) settings(f field, before, after map[string]string) {
	f.kind = fieldSetting
	for _, m := range [...]map[string]string{before, after} {
		for name := range m {
			f.setting = name
			c.set(f, settingIn(before, name), settingIn(after, name))
		}
	}
}

func settingIn(m map[string]string, name string) value {
	v, ok := m[name]
	return value{ok, v}
}

func (c *Changes) topic(id uuid.UUID, before, after *Image) {
	x, y := before.TopicByID(id), after.TopicByID(id)
	for _, t := range [...]*Topic{x, y} {
		if t != nil {
			c.names[id] = t.Label()
		}
	}
	c.set(field{kind: fieldName, topic: id}, nameIn(x), nameIn(y))
	if x != nil && !x.InTrash() && (y == nil || y.InTrash()) {
		c.lost[id] = &LostTopic{Partitions: len(x.Partitions), Replicas: len(x.Partitions[0].TargetReplicas()), Configs: maps.Clone(before.Config(ResourceTopic, x.Name))}
	}
	if x == nil || y == nil {
		return
	}
	c.set(field{kind: fieldPartitions, topic: id}, countIn(x), countIn(y))
	c.settings(field{topic: id}, before.Config(ResourceTopic, x.Name), after.Config(ResourceTopic, y.Name))
	for n := range min(len(x.Partitions), len(y.Partitions)) {
		if p, q := x.Partitions[n], y.Partitions[n]; p != q && !slices.Equal(p.OriginalReplicas(), q.TargetReplicas()) {
			c.set(field{kind: fieldReplicas, topic: id, partition: int32(n)}, replicasIn(p.OriginalReplicas()), replicasIn(q.TargetReplicas()))
		}
	}
}

// members adds the changes to the cluster's nodes, users, version and ACLs.
func (c *Changes) members(before, after *Image) {
	merge(slices.Collect(before.Nodes()), slices.Collect(after.Nodes()),
		func(x, y *Node) int { return cmp.Compare(x.ID, y.ID) },
		func(x, y *Node) {
			for _, n := range [...]*Node{x, y} {
				if n != nil {
					c.set(field{kind: fieldNode, node: n.ID}, nodeIn(x), nodeIn(y))
				}
			}
		})
	merge(slices.Collect(before.Users()), slices.Collect(after.Users()),
		func(x, y *User) int { return cmp.Compare(x.Name, y.Name) },
		func(x, y *User) {
			for _, u := range [...]*User{x, y} {
				if u != nil {
					c.set(field{kind: fieldUser, setting: u.Name}, userIn(x), userIn(y))
				}
			}
		})
	c.set(field{kind: fieldVersion}, versionIn(before), versionIn(after))
	merge(slices.Collect(before.ACLs()), slices.Collect(after.ACLs()),
		func(x, y *ACLSet) int { return cmp.Compare(x.key(), y.key()) },
		func(x, y *ACLSet) {
			if x = withCopiedACLs(before, x, y); x != nil {
				c.acls[x.key()] = x
			}
			for _, s := range [...]*ACLSet{x, y} {
				if s != nil {
					c.set(field{kind: fieldACLs, setting: s.key()}, aclsIn(x), aclsIn(y))
				}
			}
		})
}

func nameIn(t *Topic) value {
	if t == nil || t.InTrash() {
		return value{}
	}
	return value{true, t.Name}
}

func countIn(t *Topic) value { return value{true, strconv.Itoa(len(t.Partitions))} }

func replicasIn(ids []int32) value {
	text := make([]string, len(ids))
	for i, id := range ids {
		text[i] = strconv.Itoa(int(id))
	}
	return value{true, strings.Join(text, ",")}
}

func (v value) replicas() []int32 {
	var ids []int32
	for s := range strings.SplitSeq(v.text, ",") {
		id, err := strconv.ParseInt(s, 10, 32)
		if err != nil { // written by replicasIn
			return nil
		}
		ids = append(ids, int32(id))
	}
	return ids
}

func nodeIn(n *Node) value {
	switch {
	case n == nil:
		return value{}
	case n.Cordoned:
		return value{true, "cordoned, disk " + n.DiskID.String()}
	}
	return value{true, "disk " + n.DiskID.String()}
}

// userIn describes a user by a short hash, which changes with each password and does not help to guess it.
func userIn(u *User) value {
	if u == nil {
		return value{}
	}
	shown := User{Name: u.Name, Credentials: harmless(u.Credentials, u.Secrets)}
	return value{true, "password " + shown.entity().hash().String()[:8]}
}

func versionIn(im *Image) value { return value{true, strconv.Itoa(int(im.cluster.MetadataVersion))} }

func aclsIn(s *ACLSet) value {
	if s == nil {
		return value{}
	}
	text := make([]string, len(s.Entries))
	for i, e := range s.Entries {
		text[i] = fmt.Sprintf("%s %s %s", e.Permission, e.Principal, e.Operation)
		if e.Host != Wildcard {
			text[i] += " from " + e.Host
		}
	}
	return value{true, strings.Join(text, ", ")}
}

// changeACLs returns the change from one set of ACLs of a pattern to another one. At most one of them is nil.
func changeACLs(from, to *ACLSet) *ACLsChanged {
	if from == nil {
		return &ACLsChanged{ACLPattern: to.ACLPattern, Add: to.Entries}
	}
	ch := &ACLsChanged{ACLPattern: from.ACLPattern, Remove: slices.Clone(from.Entries)}
	if to != nil {
		ch.Add = slices.DeleteFunc(slices.Clone(to.Entries), from.has)
		ch.Remove = slices.DeleteFunc(ch.Remove, to.has)
	}
	return ch
}

// in returns the value of a field in an image. ok is false if the topic that it belongs to does not exist there.
func (f field) in(im *Image) (v value, ok bool) {
	switch f.kind {
	case fieldNode:
		return nodeIn(im.Node(f.node)), true
	case fieldUser:
		return userIn(im.User(f.setting)), true
	case fieldVersion:
		return versionIn(im), true
	case fieldMirror:
		return mirrorIn(im.Mirror(f.setting)), true
	case fieldACLs:
		s, _ := im.acls.Get([]byte(f.setting))
		return aclsIn(s), true
	case fieldSetting:
		if f.topic.IsZero() {
			return settingIn(im.Config(f.resource.Type, f.resource.Name), f.setting), true
		}
	}
	t := im.TopicByID(f.topic)
	switch {
	case f.kind == fieldName:
		return nameIn(t), true
	case t == nil:
		return value{}, false
	case f.kind == fieldPartitions:
		return countIn(t), true
	case f.kind == fieldMirrorState:
		return mirrorStateIn(t), true
	case f.kind == fieldSetting:
		return settingIn(im.Config(ResourceTopic, t.Name), f.setting), true
	}
	p := t.Partition(f.partition)
	if p == nil {
		return value{}, false
	}
	return replicasIn(p.TargetReplicas()), true
}

// Then adds later changes by the same author. Where another author has changed a field in between, only the later change counts: undoing it
// restores what the other one has set.
func (c *Changes) Then(later *Changes) {
	for f, next := range later.fields {
		if first, ok := c.fields[f]; ok && first.after == next.before {
			next.before, next.copied = first.before, first.copied || next.copied
		} else if f.kind == fieldACLs {
			c.acls[f.setting] = later.acls[f.setting]
		}
		c.fields[f] = next
	}
	maps.Copy(c.names, later.names)
	for id, lost := range later.lost {
		if c.lost[id] == nil {
			c.lost[id] = lost
		}
	}
}

// Concerns reports whether these changes may involve the entity with the given log key.
func (c *Changes) Concerns(key string) bool {
	for f := range c.fields {
		if f.key(c.names[f.topic]) == key || !f.topic.IsZero() && topicKey(c.names[f.topic]) == key {
			return true
		}
	}
	return false
}

// key returns the key of the entity in the log that the field belongs to. topic is the name of its topic.
func (f field) key(topic string) string {
	switch f.kind {
	case fieldName, fieldPartitions, fieldMirrorState:
		return topicKey(topic)
	case fieldReplicas:
		return partitionKey(topic, f.partition)
	case fieldNode:
		return nodeKey(f.node)
	case fieldUser:
		return userKey(f.setting)
	case fieldMirror:
		return mirrorKey(f.setting)
	case fieldVersion:
		return keyCluster
	case fieldACLs:
		return f.setting
	}
	if f.topic.IsZero() {
		return f.resource.Key()
	}
	return Resource{ResourceTopic, topic}.Key()
}

// Without returns a copy of the changes without the fields that occur in others.
func (c *Changes) Without(others *Changes) *Changes {
	rest := &Changes{fields: maps.Clone(c.fields), names: c.names, lost: c.lost, acls: c.acls}
	maps.DeleteFunc(rest.fields, func(f field, _ change) bool {
		_, ok := others.fields[f]
		return ok
	})
	return rest
}
