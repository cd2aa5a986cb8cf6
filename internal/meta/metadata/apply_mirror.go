package metadata

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/uuid"
)

func (e *MirrorCreated) apply(b *Batch) error {
	m := e.Mirror
	switch {
	case m.ID.IsZero() || b.next.MirrorByID(m.ID) != nil:
		return fmt.Errorf("mirror id %s is zero or in use", m.ID)
	case b.next.Mirror(m.Name) != nil:
		return errors.New("the mirror already exists")
	case len(b.next.mirrors) >= MaxMirrors:
		return fmt.Errorf("there are %d mirrors", MaxMirrors)
	case len(m.Accepted) > 0 || m.CutOverMs != 0 || m.ACLsContinue || m.Progress.RecordedMs != 0 || m.Progress.CaughtUpMs != 0 || len(m.Progress.Lagging) > 0:
		return errors.New("a new mirror has no cut-over and no progress")
	}
	if err := m.Check(); err != nil {
		return err
	}
	m.Bootstrap, m.Topics, m.Groups = slices.Clone(m.Bootstrap), slices.Clone(m.Topics), slices.Clone(m.Groups)
	m.WriteDenies, m.Tier = slices.Clone(m.WriteDenies), slices.Clone(m.Tier)
	b.setMirror(m.Name, &m)
	return nil
}

func (e *MirrorDeleted) apply(b *Batch) error {
	if _, err := b.checkMirror(e.Name, e.MirrorID); err != nil {
		return err
	}
	for t := range walkFrom[*Topic](b.topics.root(), nil) {
		if t.ReadOnly() && !t.InTrash() && t.Mirror.MirrorID == e.MirrorID {
			return fmt.Errorf("topic %s is read-only", t.Name)
		}
	}
	var marked []string
	b.marks.root().WalkPrefix([]byte(mirrorMarkKey(e.MirrorID, "")), func(_ []byte, m any) bool {
		marked = append(marked, m.(*MirrorMark).Topic)
		return false
	})
	for _, topic := range marked {
		b.removeMark(e.MirrorID, topic)
	}
	b.setMirror(e.Name, nil)
	return nil
}

func (e *MirrorProgressRecorded) apply(b *Batch) error {
	m, err := b.checkMirror(e.Name, e.MirrorID)
	if err != nil {
		return err
	}
	if n := len(e.Progress.Lagging); n > MaxMirrorLagging {
		return fmt.Errorf("%d lagging topics are more than %d", n, MaxMirrorLagging)
	}
	next := *m
	next.Progress = e.Progress
	next.Progress.Lagging = slices.Clone(e.Progress.Lagging)
	b.setMirror(m.Name, &next)
	return nil
}

func (e *MirrorRecopyOrdered) apply(b *Batch) error {
	if _, err := b.checkMirror(e.Name, e.MirrorID); err != nil {
		return err
	}
	if !b.excludes(e.MirrorID, e.Topic) {
		return fmt.Errorf("topic %q is not excluded", e.Topic)
	}
	b.putMark(&MirrorMark{MirrorID: e.MirrorID, Topic: e.Topic, Recopy: true})
	return nil
}

// checkMirror returns the mirror of an event, whose name and id must match.
func (b *Batch) checkMirror(name string, id uuid.UUID) (*Mirror, error) {
	m := b.next.MirrorByID(id)
	if m == nil || m.Name != name {
		return nil, fmt.Errorf("no mirror %q with id %s", name, id)
	}
	return m, nil
}

// setMirror adds or replaces the mirror with a name, or removes it if m is nil.
func (b *Batch) setMirror(name string, m *Mirror) {
	all := slices.Clone(b.next.mirrors)
	i, had := slices.BinarySearchFunc(all, name, func(m *Mirror, name string) int { return strings.Compare(m.Name, name) })
	if had {
		b.exchange(all[i].hash, Hash{})
		all = slices.Delete(all, i, i+1)
	}
	if m != nil {
		m.hash = m.entity().hash()
		b.exchange(Hash{}, m.hash)
		all = slices.Insert(all, i, m)
	}
	b.next.mirrors, b.mirrors = all, true
}

func (b *Batch) excludes(mirror uuid.UUID, topic string) bool {
	m, ok := b.marks.get([]byte(mirrorMarkKey(mirror, topic)))
	return ok && !m.Recopy
}

func (b *Batch) putMark(m *MirrorMark) {
	b.removeMark(m.MirrorID, m.Topic)
	m.hash = m.entity().hash()
	b.exchange(Hash{}, m.hash)
	b.marks.put([]byte(mirrorMarkKey(m.MirrorID, m.Topic)), m)
	b.mirrors = true
}

func (b *Batch) removeMark(mirror uuid.UUID, topic string) {
	key := []byte(mirrorMarkKey(mirror, topic))
	if old, ok := b.marks.get(key); ok {
		b.exchange(old.hash, Hash{})
		b.marks.remove(key)
		b.mirrors = true
	}
}

// exclude keeps the mirror from creating a topic again that is being deleted (X17).
func (b *Batch) exclude(t *Topic) {
	if t.HasSourceName() && b.next.MirrorOf(t) != nil {
		b.putMark(&MirrorMark{MirrorID: t.Mirror.MirrorID, Topic: t.Name})
	}
}

// include removes the mark of a topic that was created or restored.
func (b *Batch) include(t *Topic) {
	if t.HasSourceName() {
		b.removeMark(t.Mirror.MirrorID, t.Name)
	}
}
