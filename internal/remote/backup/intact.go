package backup

import (
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
)

// This file decides which backups count as intact when one is deleted or expires (S18).

// doubtBackups records that new damage is known, which any backup may share until it is judged.
func (w *suspicions) doubtBackups() { w.generation++ }

// unchecked reports whether a complete backup without known damage cannot count as intact yet.
func (w *suspicions) unchecked(b *metadata.Backup) bool {
	id := catalog.IDOf(b)
	if !b.Complete || w.damaged[id] != "" {
		return false
	}
	return w.inherited[id] || w.passed[id] < w.generation
}

// pass records that a check, which began in a generation, has found no damage in a backup.
func (w *suspicions) pass(id catalog.ID, generation int, allHeads bool) {
	w.passed[id] = max(w.passed[id], generation)
	if allHeads {
		delete(w.inherited, id)
	}
	if allHeads && generation == w.generation { // otherwise the mark may be newer than the check
		delete(w.damaged, id)
	}
}

// lastIntact returns the numbers of the newest backup that is known to be intact, and of the later
// ones that are not checked yet.
func (t *term) lastIntact(im *metadata.Image) (numbers []int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	w := &t.known
	intact := im.NewestBackup(func(b *metadata.Backup) bool {
		return b.Complete && w.damaged[catalog.IDOf(b)] == "" && !w.unchecked(b)
	})
	for _, b := range im.Backups() {
		later := intact == nil || b.Number > intact.Number || b.TimestampMs > intact.TimestampMs
		if b == intact || (later && w.unchecked(b)) {
			numbers = append(numbers, b.Number)
		}
	}
	return numbers
}

// generationNow returns suspicions.generation.
func (t *term) generationNow() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.known.generation
}
