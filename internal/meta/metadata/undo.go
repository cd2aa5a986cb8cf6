package metadata

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/uuid"
)

// UndoKind is what a step of an undo does.
type UndoKind string

// The kinds of steps.
const (
	UndoDelete   UndoKind = "delete-topic"   // to the trash: the topic did not exist before
	UndoRestore  UndoKind = "restore-topic"  // from the trash
	UndoRecreate UndoKind = "recreate-topic" // without records, which are gone
	UndoRename   UndoKind = "rename-topic"   // it was restored from the trash under another name
	UndoSetting  UndoKind = "setting"
	UndoReplicas UndoKind = "replicas" // starts a reassignment
	UndoACLs     UndoKind = "acls"     // of one pattern
	UndoNothing  UndoKind = "none"     // the step is only reported; see its reason
)

// UndoClass is the risk of a step (B3).
type UndoClass string

// The classes of steps.
const (
	UndoSafe       UndoClass = "safe"
	UndoLossy      UndoClass = "lossy"
	UndoImpossible UndoClass = "impossible"
	UndoNever      UndoClass = "never"
)

// UndoStep undoes the change of one field.
type UndoStep struct {
	Kind  UndoKind
	Class UndoClass
	// Key is the key of the entity in the log that the step changes, such as config/topic/orders.
	Key string
	// Field is the name of the setting, or of the changed part of another entity.
	Field string
	// From is the current value and To the one before the changes; nil if there is none.
	From, To *string
	// Reason is why the step can lose records or cannot be taken.
	Reason string

	Resource  Resource  // of a setting, under its name after the steps before
	Topic     string    // the name of the topic after the step
	TopicID   uuid.UUID // zero if the step concerns no topic
	Partition int32
	Replicas  []int32
	Lost      *LostTopic   // of UndoRecreate
	ACLs      *ACLsChanged // of UndoACLs
}

// UndoPlan is a plan to undo changes.
type UndoPlan struct {
	Steps []UndoStep // in the order in which they are taken
	// Kept are changed fields that were changed again since, and therefore stay as they are.
	Kept []UndoStep
}

// UndoOptions choose what to undo.
type UndoOptions struct {
	// Only selects steps; empty for all but those that move replicas or change ACLs. See CheckUndoSelector.
	Only []string
	// RecreateEmpty recreates deleted topics whose records are gone.
	RecreateEmpty bool
	// Default returns the value of a setting that a resource does not set itself, and false if it is unknown.
	Default func(r Resource, setting string) (string, bool)
}

// PlanUndo returns the steps that undo the changes between the images before and after, given the current image (B2).
func PlanUndo(now, before, after *Image, o UndoOptions) *UndoPlan {
	return ChangesBetween(before, after).Undo(now, o)
}

// Undo returns the steps that undo the changes, given the current image (B2).
func (c *Changes) Undo(now *Image, o UndoOptions) *UndoPlan {
	u := undoing{now: now, changes: c, o: &o, deleted: map[string]bool{}, taken: map[string]bool{}, names: map[uuid.UUID]string{}}
	for _, f := range slices.SortedFunc(maps.Keys(c.fields), c.order) {
		if ch := c.fields[f]; ch.before != ch.after {
			u.field(f, ch)
		}
	}
	return &u.plan
}

// order sorts fields by kind and name. Topics that did not exist before come first, because others may need their names.
func (c *Changes) order(a, b field) int {
	existed := func(f field) int {
		if f.kind == fieldName && c.fields[f].before.set {
			return 1
		}
		return 0
	}
	return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(existed(a), existed(b)), strings.Compare(a.key(c.names[a.topic]), b.key(c.names[b.topic])),
		cmp.Compare(a.partition, b.partition), strings.Compare(a.setting, b.setting), slices.Compare(a.topic[:], b.topic[:]))
}

// undoing is the state of one call of Undo.
type undoing struct {
	now     *Image
	changes *Changes
	o       *UndoOptions
	plan    UndoPlan
	deleted map[string]bool      // names that steps free
	taken   map[string]bool      // names that steps use, in the form that colliding names share
	names   map[uuid.UUID]string // topics whose names steps change; "" for the trash
}

// nameOf returns the name that clients see for a topic after the steps so far, or "".
func (u *undoing) nameOf(id uuid.UUID) string {
	if name, ok := u.names[id]; ok {
		return name
	}
	return nameIn(u.now.TopicByID(id)).text
}

func (u *undoing) field(f field, ch change) {
	cur, ok := f.in(u.now)
	if !ok || cur == ch.before {
		return
	}
	name := u.changes.names[f.topic]
	if f.kind != fieldName && !f.topic.IsZero() {
		if name = u.nameOf(f.topic); name == "" {
			return // the topic stays deleted
		}
	}
	s := UndoStep{Key: f.key(name), Field: f.setting, From: cur.pointer(), To: ch.before.pointer(), Topic: name, TopicID: f.topic, Partition: f.partition}
	switch f.kind {
	case fieldName:
		u.topic(&s, ch)
	case fieldPartitions:
		s.Kind, s.Class, s.Field, s.Reason = UndoNothing, UndoImpossible, "partitions", "partitions are never removed"
	case fieldSetting:
		s.Kind, s.Class, s.Resource = UndoSetting, UndoSafe, f.resource
		if !f.topic.IsZero() {
			s.Resource = Resource{ResourceTopic, name}
		}
		if slices.Contains(securitySettings, f.setting) {
			s.Kind, s.Class, s.Reason = UndoNothing, UndoNever, "security has its own commands: chronikctl cluster security --help"
		} else if ch.copied {
			s.Kind, s.Class, s.Reason = UndoNothing, UndoNever, reasonCopied
		} else {
			u.classify(&s, cur, ch.before)
		}
	case fieldReplicas:
		s.Kind, s.Class, s.Field, s.Replicas = UndoReplicas, UndoSafe, "replicas", ch.before.replicas()
		if len(s.Replicas) < len(cur.replicas()) {
			s.Class, s.Reason = UndoLossy, "fewer replicas have the records"
		}
	case fieldNode:
		s.Kind, s.Class, s.Field, s.Reason = UndoNothing, UndoNever, "member", "nodes have their own commands: chronikctl cluster --help"
	case fieldUser:
		s.Kind, s.Class, s.Field, s.Reason = UndoNothing, UndoNever, "password", "users have their own commands: chronikctl user --help"
	case fieldMirror, fieldMirrorState:
		s.Kind, s.Class, s.Field, s.Reason = UndoNothing, UndoNever, "mirror", reasonMirror
	case fieldVersion:
		s.Kind, s.Class, s.Field, s.Reason = UndoNothing, UndoNever, "metadata.version", "a finalized version is never lowered"
	case fieldACLs:
		s.Kind, s.Class, s.Field, s.Reason = UndoNothing, UndoNever, "acls", "they may have been changed for a reason; --only acls includes them"
		if namesACLs(u.o.Only, s.Key) {
			now, _ := u.now.acls.Get([]byte(s.Key))
			s.Kind, s.Class, s.Reason, s.ACLs = UndoACLs, UndoSafe, "", changeACLs(now, u.changes.acls[s.Key])
		}
	}
	switch {
	case !selects(u.o.Only, &s):
	case cur != ch.after:
		u.plan.Kept = append(u.plan.Kept, s)
	default:
		u.take(s)
	}
}

// topic completes the step for a topic that was created, deleted or renamed.
func (u *undoing) topic(s *UndoStep, ch change) {
	s.Field = "name"
	if !ch.before.set && ch.copied {
		s.Kind, s.Class, s.Topic, s.Reason = UndoNothing, UndoNever, ch.after.text, reasonCopied
		return
	}
	if !ch.before.set {
		s.Kind, s.Class, s.Topic, s.Reason = UndoDelete, UndoLossy, ch.after.text, "the topic did not exist; it goes to the trash with its records"
		return
	}
	s.Topic, s.Key = ch.before.text, topicKey(ch.before.text)
	t := u.now.TopicByID(s.TopicID)
	switch {
	case !u.free(s.Topic):
		s.Kind, s.Class, s.Reason = UndoNothing, UndoImpossible, "another topic has the name or a similar one now; chronikctl topic restore has --replace and --as for that"
	case ch.after.set:
		s.Kind, s.Class = UndoRename, UndoSafe
	case t != nil:
		s.Kind, s.Class = UndoRestore, UndoSafe
	case ch.copied:
		s.Kind, s.Class, s.Reason = UndoNothing, UndoImpossible, reasonRecopy
	case u.o.RecreateEmpty && u.changes.lost[s.TopicID] != nil:
		s.Kind, s.Class, s.Reason, s.Lost = UndoRecreate, UndoSafe, "its records are gone; it comes back empty", u.changes.lost[s.TopicID]
	default:
		s.Kind, s.Class, s.Reason = UndoNothing, UndoImpossible, "its records are gone; --recreate-empty creates it without them"
	}
}

// free reports whether a topic can get the name after the steps so far.
func (u *undoing) free(name string) bool {
	if u.taken[unify(name)] {
		return false
	}
	if u.now.Topic(name) != nil && !u.deleted[name] {
		return false
	}
	other := u.now.CollidingTopic(name)
	return other == "" || u.deleted[other]
}

func (u *undoing) take(s UndoStep) {
	u.plan.Steps = append(u.plan.Steps, s)
	switch s.Kind {
	case UndoDelete:
		u.deleted[s.Topic], u.names[s.TopicID] = true, ""
	case UndoRename:
		u.deleted[*s.From] = true
		u.taken[unify(s.Topic)], u.names[s.TopicID] = true, s.Topic
	case UndoRestore:
		u.taken[unify(s.Topic)], u.names[s.TopicID] = true, s.Topic
	case UndoRecreate:
		u.taken[unify(s.Topic)] = true
	}
}
