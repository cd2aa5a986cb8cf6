package metadata

import (
	"slices"
	"strings"
)

// A rollback never undoes a cut-over, or what a mirror copied (X17). It only reports such changes, with these reasons.
const (
	reasonMirror = "mirrors have their own commands: chronikctl mirror --help"
	reasonCopied = "a mirror copied it"
	reasonRecopy = "its records are gone, and it was read-only; chronikctl mirror recopy copies it again"
)

// mirrors adds the mirrors that were created or deleted.
func (c *Changes) mirrors(before, after *Image) {
	for _, m := range slices.Concat(before.mirrors, after.mirrors) {
		c.set(field{kind: fieldMirror, setting: m.Name}, mirrorIn(before.Mirror(m.Name)), mirrorIn(after.Mirror(m.Name)))
	}
}

func mirrorIn(m *Mirror) value {
	if m == nil {
		return value{}
	}
	return value{true, "from " + strings.Join(m.Bootstrap, ",") + ", id " + m.ID.String()}
}

func mirrorStateIn(t *Topic) value { return value{t.Mirror != nil, string(t.MirrorState())} }

// mirrorTopic adds the change of a topic's mirror state, and marks the changes that its mirror may have made. x and y are the topic
// before and after, and either may be nil. The other changes of the topic must have been added.
func (c *Changes) mirrorTopic(x, y *Topic, before, after *Image) {
	switch {
	case x == nil && y.Mirror != nil:
		c.markCopied(field{kind: fieldName, topic: y.ID})
	case x == nil || x.Mirror == nil:
	case y == nil || y.InTrash():
		if x.ReadOnly() {
			c.markCopied(field{kind: fieldName, topic: x.ID})
		}
	default:
		c.set(field{kind: fieldMirrorState, topic: x.ID}, mirrorStateIn(x), mirrorStateIn(y))
	}
	if x == nil || y == nil || !x.ReadOnly() {
		return
	}
	for _, name := range slices.Concat(sortedKeys(before.Config(ResourceTopic, x.Name)), sortedKeys(after.Config(ResourceTopic, y.Name))) {
		if IsCopiedSetting(name) {
			c.markCopied(field{kind: fieldSetting, topic: x.ID, setting: name})
		}
	}
}

func (c *Changes) markCopied(f field) {
	if ch, ok := c.fields[f]; ok {
		ch.copied = true
		c.fields[f] = ch
	}
}

// withCopiedACLs returns x, the ACLs of a pattern in the image before, with the changes that mirrors made to them until y. An undo then
// leaves these changes alone. Nil stands for no ACLs.
func withCopiedACLs(before *Image, x, y *ACLSet) *ACLSet {
	if (x == nil || len(x.Copied) == 0) && (y == nil || len(y.Copied) == 0) {
		return x
	}
	out := &ACLSet{}
	if x != nil {
		out.ACLPattern = x.ACLPattern
		for _, e := range x.Entries {
			if m := before.MirrorByID(x.copiedBy(e)); m == nil || !m.CopiesACLs() || y.has(e) ||
				before.MovedTopics().Hold(ACL{x.ACLPattern, e}, true) {
				out.Entries = append(out.Entries, e)
			}
		}
	}
	if y != nil {
		out.ACLPattern = y.ACLPattern
		for _, c := range y.Copied {
			if !x.has(c.ACLEntry) {
				out.Entries = append(out.Entries, c.ACLEntry)
			}
		}
	}
	if len(out.Entries) == 0 {
		return nil
	}
	slices.SortFunc(out.Entries, compareACLEntries)
	return out
}

// has reports whether the set, which may be nil, contains an entry.
func (s *ACLSet) has(e ACLEntry) bool {
	if s == nil {
		return false
	}
	_, ok := slices.BinarySearchFunc(s.Entries, e, compareACLEntries)
	return ok
}
