package storesim

import (
	"maps"
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/remote/tier/owner"
)

// damageStore lets the store lose chunks of tiered logs, go back in time and fill up. The run ends with the faults, because the checks of
// finish need every record.
func (w *world) damageStore(c *cluster) *cluster {
	b := w.bucket
	for b.lost, b.lostMs = map[string]*written{}, map[string]int64{}; w.faulty(); {
		objects := maps.Clone(b.objects)
		mark, _, _ := b.Mem.Read(background, owner.Name(c.id), 1000)
		w.sleep(w.between(100, 700))
		switch p := pick(&w.schedule, c.parts...); {
		case w.chance(10):
			w.note("store goes back in time")
			b.revert(objects)
			_ = b.Put(background, owner.Name(c.id), mark)
			w.noteOwners()
		case w.chance(10):
			b.fullUntilMs = w.now + w.lasting(800)
		case p.headIn(c.image).IsTiered():
			if chunks := w.known(p.headIn(c.image)).chunks(); len(chunks) > 0 {
				w.note("store loses a chunk")
				b.lose(pick(&w.schedule, chunks[max(len(chunks)-3, 0):]...).name)
			}
		}
	}
	w.sleep(1000)
	c.checkVerified()
	return nil
}

func (b *bucket) lose(name string) {
	if b.objects[name] != nil {
		b.w.tracef("the store loses %s", name)
		b.lost[name], b.lostMs[name] = b.objects[name], b.w.now
		_ = b.remove(name)
	}
}

// revert returns to the objects of an earlier time.
func (b *bucket) revert(objects map[string]*written) {
	for _, name := range slices.Sorted(maps.Keys(b.objects)) {
		if objects[name] == nil {
			b.lose(name)
		}
	}
	for name, o := range objects { // the order has no effect
		if b.objects[name] == nil {
			b.objects[name] = &written{o.data, o.by, b.w.now}
			_ = b.Put(background, name, o.data)
		}
	}
}

// recall makes the content of a head known although the store has lost a part of it.
func (w *world) recall(f object.Folder, h *metadata.Head) {
	var absent []string
	for name, o := range w.bucket.lost { // the order has no effect
		if w.bucket.objects[name] == nil {
			w.bucket.objects[name], absent = o, append(absent, name)
			_ = w.bucket.Put(background, name, o.data)
		}
	}
	if _, err := w.load(f, h); err != nil {
		w.failf("a head refers to an object that the store has not lost, and lacks: %v", err)
	}
	for _, name := range absent {
		_ = w.bucket.remove(name)
	}
}

// damaged reports whether objects may be lost although the cluster owns the store.
func (b *bucket) damaged() bool { return b.lostMs != nil }

// checkLastCopy checks that no record leaves the disk whose chunk was missing when the leader asked for the release (S7).
func (d *leadership) checkLastCopy(start int64) {
	b, base := d.w.bucket, d.head.LogStart
	for _, chunk := range d.w.known(d.head).chunks() {
		lostMs, lost := b.lostMs[chunk.name]
		if lost && b.objects[chunk.name] == nil && lostMs < d.askedMs && max(base, d.start) < min(chunk.end, start) {
			d.w.failf("%s deletes below %d, but the store has lost %s at %d", d.replica, start, chunk.name, lostMs)
		}
		base = chunk.end
	}
}
