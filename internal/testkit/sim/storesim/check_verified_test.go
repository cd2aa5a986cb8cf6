package storesim

import (
	"maps"
	"slices"

	"github.com/chronik-io/chronik/internal/remote/backup"
	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
)

const (
	// judgedBackups is how many of the newest complete backups a run checks, and harmedObjects how many objects it harms for each.
	judgedBackups = 2
	harmedObjects = 24
)

// checkVerified stops a cluster whose store is damaged, and checks that a complete backup restores if the product's check passes it (S18).
//
// Before the restore, it deletes or shortens random objects, and undoes only what the check notices. So one restore tests many verdicts.
func (c *cluster) checkVerified() {
	w, b := c.w, c.w.bucket
	c.stop()
	w.sleep(slowMs + lateMs)
	left := judgedBackups
	for _, committed := range slices.Backward(c.image.Backups()) {
		id := catalog.IDOf(committed)
		if !committed.Complete || left == 0 || w.failure != "" {
			continue
		}
		if !c.verifies(id) {
			w.note("check finds a backup damaged")
			continue
		}
		left--
		s, intact := w.savedBackup(c.id, id), maps.Clone(b.objects)
		if s == nil {
			w.failf("the check passes backup %s, which cannot be read", id)
			return
		}
		names := slices.Sorted(maps.Keys(intact))
		for _, i := range w.rng.Perm(len(names))[:min(len(names), harmedObjects)] {
			name, o := names[i], intact[names[i]]
			if w.chance(75) || len(o.data) == 0 {
				_ = b.remove(name)
			} else {
				b.set(name, &written{o.data[:len(o.data)-1], o.by, o.atMs})
			}
			if c.verifies(id) {
				w.tracef("backup %s passes without %s", id, name)
			} else {
				b.set(name, o)
			}
		}
		w.restore(&restoreOf{from: c, backup: s}).stop()
		w.note("checked backup restored")
		for _, name := range names {
			b.set(name, intact[name])
		}
	}
}

// verifies runs the check of `backup verify`. Its goroutines read the bucket directly, while the simulation waits.
func (c *cluster) verifies(id catalog.ID) bool {
	damage, err := backup.Verify(background, c.w.bucket, c.id, id)
	if err != nil {
		c.w.failf("cannot check backup %s: %v", id, err)
	}
	return damage == "" && err == nil
}

func (b *bucket) set(name string, o *written) {
	b.objects[name] = o
	_ = b.Put(background, name, o.data)
}
