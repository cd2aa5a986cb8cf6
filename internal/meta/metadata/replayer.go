package metadata

import (
	"cmp"
	"slices"

	"github.com/chronik-io/chronik/internal/uuid"
)

// Replayer applies entries one at a time, for a reader that needs only the newest image. Apply
// copies the list of a topic's partitions for each entry that changes one of them. A Replayer
// copies the list once, and then changes its copy in place.
//
// An image that it returns is therefore valid only until the next entry, unless Freeze is called
// first. The zero value is ready for use. It must be used by one goroutine only.
type Replayer struct {
	private map[uuid.UUID]*Topic // topics that no frozen image contains
}

// Apply is like the function Apply. If the event changes one partition, im may show that change
// afterwards too; the former state of the partition is in the delta.
func (r *Replayer) Apply(im *Image, e Entry) (*Image, *Delta, error) {
	b := NewBatch(im)
	if changesOnePartition(e.Event) {
		if r.private == nil {
			r.private = make(map[uuid.UUID]*Topic)
		}
		b.private = r.private
	}
	if err := b.Apply(e.Offset, e.Event); err != nil {
		return nil, nil, err
	}
	next, d := b.Done()
	for _, t := range d.TopicsDeleted {
		delete(r.private, t.ID)
	}
	return next, d, nil
}

// Freeze makes the image that Apply returned last immutable.
func (r *Replayer) Freeze() { r.private = nil }

// changesOnePartition reports whether an event replaces one partition, and changes nothing else in its topic.
func changesOnePartition(ev Event) bool {
	switch ev.(type) {
	case *SetLeader, *UpdateISR, *AssignPartition, *MirrorLossRecorded, *MirrorHalted, *FillReported:
		return true
	}
	return false
}

// DiffEvent returns Diff(before, after) for the images around one event and its delta. For changes
// of partitions and settings it does not walk the images. It also accepts those of a Replayer.
func DiffEvent(before, after *Image, ev Event, d *Delta) []Change {
	_, changesConfig := ev.(*ConfigChanged)
	if !changesConfig && !changesOnePartition(ev) {
		return Diff(before, after)
	}
	var out differ
	rest := *d
	rest.Partitions = nil
	rest.Configs = nil
	if rest.Empty() {
		for _, r := range d.Configs {
			old, _ := before.configs.Get([]byte(r.Key()))
			cur, _ := after.configs.Get([]byte(r.Key()))
			out.pair(entityOf(old), entityOf(cur))
		}
	} else {
		out.changes = Diff(before, after)
	}
	for _, c := range d.Partitions {
		out.pair(c.Old.record(c.Topic.Name, c.Partition), c.New.record(c.Topic.Name, c.Partition))
	}
	slices.SortFunc(out.changes, func(x, y Change) int { return cmp.Compare(x.Key, y.Key) })
	return slices.CompactFunc(out.changes, func(x, y Change) bool { return x.Key == y.Key })
}
