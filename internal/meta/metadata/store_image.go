package metadata

import (
	"cmp"
	"fmt"
	"slices"
)

// This file puts the entities of the store into deltas, snapshots and diffs.

// storeDelta completes the delta of a batch, whose image is im.
func (b *Batch) storeDelta(im *Image, d *Delta) {
	d.Store, d.Backups = b.storeChanged, b.backupsChanged
	for id, old := range b.oldHeads {
		if t := im.TopicByID(id.topic); t != nil && t.Partition(id.partition) != nil {
			d.Heads = append(d.Heads, HeadDelta{Topic: t, Partition: id.partition, Old: old, New: im.Head(id.topic, id.partition)})
		}
	}
	slices.SortFunc(d.Heads, compareHeadDeltas)
}

// storeRecords yields the entities of the store. It returns false if yield does.
func (im *Image) storeRecords(yield func(record) bool) bool {
	for _, r := range [...]*record{entityOf(im.store), entityOf(im.sweep)} {
		if r != nil && !yield(*r) {
			return false
		}
	}
	for _, b := range im.backups {
		if !yield(b.entity()) {
			return false
		}
	}
	for h := range walk(im.heads) {
		if !yield(h.entity()) {
			return false
		}
	}
	return true
}

// addStored adds a record of the store, whose key begins with kind.
func (l *loader) addStored(kind string, r record, h Hash) error {
	switch kind {
	case keyStore:
		l.im.store = &Store{hash: h}
		return cmp.Or(strictUnmarshal(r.value, l.im.store), sameKey(r.key, kind))
	case keySweep:
		l.im.sweep = &sweepEntity{hash: h}
		return cmp.Or(strictUnmarshal(r.value, l.im.sweep), sameKey(r.key, kind))
	case "backup":
		b := &Backup{}
		if err := strictUnmarshal(r.value, b); err != nil {
			return err
		}
		l.im.backups = append(l.im.backups, b)
		return cmp.Or(b.check(), sameKey(r.key, backupKey(b.Number)))
	case "head":
		e := &headEntity{hash: h}
		if err := strictUnmarshal(r.value, &e.PartitionHead); err != nil {
			return err
		}
		l.heads.put(headIndex(e.TopicID, e.Partition), e)
		return cmp.Or(e.check(), sameKey(r.key, headKey(e.TopicID, e.Partition)))
	}
	return ErrUnknownEvent
}

// finishStored completes an image that has its topics.
func (l *loader) finishStored() error {
	slices.SortFunc(l.im.backups, compareBackups) // the keys are not in numeric order
	for h := range l.im.Heads() {
		if l.im.TopicByID(h.TopicID) == nil {
			return fmt.Errorf("%s without its topic", headKey(h.TopicID, h.Partition))
		}
	}
	return nil
}

func compareBackups(x, y *Backup) int { return cmp.Compare(x.Number, y.Number) }

// DiffWithoutRoutine is Diff without what routine events change: heads, backups, doubts and the last sweep.
func DiffWithoutRoutine(a, b *Image) []Change {
	plain := func(im Image) *Image {
		im.heads, im.backups, im.sweep = emptyImage.heads, nil, nil
		if im.store != nil {
			s := *im.store
			s.LastBackup = 0
			s.Doubts = nil
			im.store = &s
		}
		return &im
	}
	return Diff(plain(*a), plain(*b))
}

// HeadsBetween returns Delta.Heads for two images that are any number of events apart.
func HeadsBetween(old, cur *Image) []HeadDelta {
	var all []HeadDelta
	for h := range cur.Heads() {
		t, p := cur.Partition(h.TopicID, h.Partition)
		if was := old.Head(h.TopicID, h.Partition); p != nil && (was == nil || *was != h.Head) {
			all = append(all, HeadDelta{Topic: t, Partition: h.Partition, Old: was, New: &h.Head})
		}
	}
	for h := range old.Heads() {
		if t, p := cur.Partition(h.TopicID, h.Partition); p != nil && cur.Head(h.TopicID, h.Partition) == nil {
			all = append(all, HeadDelta{Topic: t, Partition: h.Partition, Old: &h.Head})
		}
	}
	slices.SortFunc(all, compareHeadDeltas)
	return all
}

func compareHeadDeltas(x, y HeadDelta) int {
	return cmp.Or(cmp.Compare(x.Topic.Name, y.Topic.Name), cmp.Compare(x.Partition, y.Partition))
}

// stored compares the entities of the store.
func (d *differ) stored(a, b *Image) {
	d.pair(entityOf(a.store), entityOf(b.store))
	d.pair(entityOf(a.sweep), entityOf(b.sweep))
	merge(a.backups, b.backups, compareBackups, func(x, y *Backup) { d.pair(entityOf(x), entityOf(y)) })
	if a.heads == b.heads {
		return
	}
	merge(slices.Collect(walk(a.heads)), slices.Collect(walk(b.heads)),
		func(x, y *headEntity) int {
			return cmp.Or(slices.Compare(x.TopicID[:], y.TopicID[:]), cmp.Compare(x.Partition, y.Partition))
		},
		func(x, y *headEntity) { d.pair(entityOf(x), entityOf(y)) })
}
