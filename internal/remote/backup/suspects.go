package backup

import (
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// suspect is a partition of which an object was reported lost (S18).
type suspect struct {
	due, checked time.Time // of the patrol's next and last check; due is zero if none is needed
	reported     bool      // since the patrol's last check
	read         string    // a chunk that checks read in full, because it has no mark

	damage   string // of the head with the sequence number; empty if that has passed
	sequence int64
	pause    time.Duration // between the last check and the next, while there is damage

	asked    time.Time // when its leader last agreed to a repair
	askedFor string    // the last object that this repair replaces
	askedIn  int32     // the leader epoch in which it was last requested
}

// endCheck schedules the next check if there is damage. The pause doubles up to checkEvery, so that a
// repair begins soon after the partition has a leader again, and the finding ends soon after a remedy.
func (s *suspect) endCheck() {
	s.reported = false
	s.checked = time.Now()
	if s.damage == "" {
		s.pause = 0
		s.due = time.Time{}
		return
	}
	s.pause = min(max(2*s.pause, firstRetry), checkEvery)
	s.due = s.checked.Add(s.pause)
}

// suspicions is what a term knows about damage. Director.mu guards it.
type suspicions struct {
	// suspects has at most the partitions of the topics and tombstones in the metadata.
	suspects map[partition.ID]*suspect
	// damaged describes the first damage of each backup that has some.
	damaged map[catalog.ID]string
	// wentBack counts how often the store has gone back in time, and cleared for how many of these all heads have been checked since.
	wentBack, cleared int
	// headsUnknown is set until all heads have been checked, if an earlier controller could not record damage.
	headsUnknown bool
	// generation counts how often new damage has become known. passed has, for each backup, the latest
	// generation in which a check of it began that found nothing.
	generation int
	passed     map[catalog.ID]int
	// inherited has the backups that an earlier controller has left unchecked, or may have found damaged.
	inherited map[catalog.ID]bool
	// lastCopy is the result of the last findLastCopy. lastCopyAt is when the next one is due, or zero.
	lastCopy   int64
	lastCopyAt time.Time
	// These say when to check all heads, the backups, and random chunks. The first two may be zero.
	headsAt, backupsAt, sampleAt time.Time
	news                         chan struct{} // capacity 1: wakes the patrol
}

func newSuspicions() suspicions {
	now := time.Now()
	return suspicions{
		suspects:  map[partition.ID]*suspect{},
		damaged:   map[catalog.ID]string{},
		passed:    map[catalog.ID]int{},
		inherited: map[catalog.ID]bool{},
		headsAt:   now.Add(afterElection),
		sampleAt:  now.Add(sampleEvery),
		news:      make(chan struct{}, 1),
	}
}

// Suspect reports that an object of a partition seems lost. It does not block. Only the controller takes notice.
func (d *Director) Suspect(id partition.ID) {
	if t, err := d.Current(); err == nil {
		t.suspecting(func(w *suspicions) { w.report(id) })
	}
}

// SuspectObject reports an object of a partition that a reader has found missing or damaged. It does
// not block. Only the controller takes notice.
func (d *Director) SuspectObject(id partition.ID, name string) {
	if t, err := d.Current(); err == nil {
		t.suspectObject(id, name)
	}
}

func (t *term) suspectObject(id partition.ID, name string) {
	if s, _ := t.suspectNow(id); s.damage == "" {
		t.suspecting(func(w *suspicions) { w.report(id).read = name })
	}
}

// StoreWentBack reports that the store is in an earlier state than before. It does not block. Only the controller takes notice.
func (d *Director) StoreWentBack() {
	if t, err := d.Current(); err == nil {
		d.o.Logger.Error("the store has gone back to an earlier state; checking all partitions")
		t.suspecting(func(w *suspicions) {
			w.doubtAllHeads()
			clear(t.described)
		})
	}
}

// doubtAllHeads schedules a check of all heads and backups.
func (w *suspicions) doubtAllHeads() {
	w.wentBack++
	w.headsAt = time.Now()
	w.doubtBackups()
}

// doubtsAllHeads reports whether any head may have damage until the next check of all of them.
func (w *suspicions) doubtsAllHeads() bool { return w.cleared < w.wentBack || w.headsUnknown }

// suspecting calls fn under the lock, and wakes the patrol.
func (t *term) suspecting(fn func(*suspicions)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	fn(&t.known)
	select {
	case t.known.news <- struct{}{}:
	default:
	}
}

// suspectNow returns a copy of what is known about a partition, and whether its next head needs a check.
func (t *term) suspectNow(id partition.ID) (s suspect, doubted bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if known := t.known.suspects[id]; known != nil {
		s = *known
	}
	return s, s.damage != "" || s.reported || !s.due.IsZero() || t.known.doubtsAllHeads()
}

func (w *suspicions) of(id partition.ID) *suspect {
	if w.suspects[id] == nil {
		w.suspects[id] = &suspect{}
	}
	return w.suspects[id]
}

// report schedules the check of a partition.
func (w *suspicions) report(id partition.ID) *suspect {
	s := w.of(id)
	s.reported = true
	if next := s.checked.Add(checkEvery); s.due.IsZero() || next.Before(s.due) {
		s.due = next
	}
	return s
}

// note records the outcome of the check of a head, unless a later head has been checked. It reports whether the damage is news.
func (w *suspicions) note(id partition.ID, h *metadata.Head, found []damage) bool {
	if len(found) == 0 && w.suspects[id] == nil {
		return false
	}
	s := w.of(id)
	if h != nil && h.Sequence < s.sequence {
		return false
	}
	was := s.damage
	s.damage, s.sequence = describeDamage(found), h.NextSequence()-1
	if (was == "") != (s.damage == "") {
		w.backupsAt = time.Now()
	}
	news := was == "" && s.damage != ""
	if news {
		w.doubtBackups()
	}
	return news
}

// forget drops the backups that have expired, and the partitions that no longer matter.
func (w *suspicions) forget(im *metadata.Image) {
	live := make(map[catalog.ID]bool, len(im.Backups()))
	for _, b := range im.Backups() {
		live[catalog.IDOf(b)] = true
	}
	maps.DeleteFunc(w.damaged, func(id catalog.ID, _ string) bool { return !live[id] })
	maps.DeleteFunc(w.inherited, func(id catalog.ID, _ bool) bool { return !live[id] })
	maps.DeleteFunc(w.passed, func(id catalog.ID, _ int) bool {
		return !live[id] && id.Number < im.NextBackupNumber() // a later one is being committed
	})
	maps.DeleteFunc(w.suspects, func(id partition.ID, s *suspect) bool {
		idle := s.due.IsZero() && !s.reported && s.damage == "" && time.Since(s.checked) > uploadEvery
		return idle && len(w.damaged) == 0 && w.backupsAt.IsZero() || im.TopicByID(id.Topic) == nil && im.Tombstone(id.Topic) == nil
	})
}

// finding returns damage that the next backup would have, or else that of the newest complete one.
func (w *suspicions) finding(im *metadata.Image) Unrepaired {
	u := w.ofHeads(im)
	if b := im.NewestCompleteBackup(); u.Backup == 0 && b != nil && w.damaged[catalog.IDOf(b)] != "" {
		u = Unrepaired{Backup: b.Number, Text: w.damaged[catalog.IDOf(b)]}
	}
	return u
}

// ofHeads returns damage that the next backup would have.
func (w *suspicions) ofHeads(im *metadata.Image) (u Unrepaired) {
	for id, s := range w.suspects {
		if t := im.TopicByID(id.Topic); t != nil && !t.InTrash() && s.damage > u.Text {
			u = Unrepaired{Backup: max(im.NextBackupNumber()-1, 1), Text: s.damage}
		}
	}
	return u
}

// withDelay doubles a retention while damage is known or all heads are in doubt, because an older backup may be the only intact one. It does
// not in a full store, where the repair needs the space.
func (t *term) withDelay(retentionMs int64) int64 {
	t.mu.Lock()
	doubted := t.known.cleared < t.known.wentBack
	t.mu.Unlock()
	if s := t.Stats(); (doubted || s.Unrepaired.Backup != 0) && !s.Full() {
		return 2 * retentionMs
	}
	return retentionMs
}

// headCheckOf returns the check of a partition. A mark is believed while the damage is known and nothing new is reported.
func (t *term) headCheckOf(id partition.ID) *headCheck {
	im := t.Image()
	s, _ := t.suspectNow(id)
	p := &headCheck{store: t.o.Store, folder: object.Folder{Cluster: im.Cluster().ID, Topic: id.Topic, Partition: id.Partition}, topic: id.Topic.String(),
		count: func(verified) {}, read: s.read, believe: s.damage != "" && !s.reported}
	if topic := im.TopicByID(id.Topic); topic != nil {
		p.topic = topic.Name
	}
	return p
}

// examine returns the damage of a head. What is missing from a store that the cluster does not own, such as an empty mount point, is an error.
func (t *term) examine(ctx context.Context, p *headCheck, h *metadata.Head) ([]damage, error) {
	err := p.check(ctx, h)
	if err == nil && p.found.Damaged > 0 {
		_, err = t.o.Owner.Advance(ctx, 0) // only reads
	}
	return p.found.Damage, err
}

// vet implements steps.Options.Vet. It makes no request for a partition that is not in doubt.
func (t *term) vet(ctx context.Context, id partition.ID, h *metadata.Head, loss string) string {
	if loss != "" {
		t.suspectObject(id, loss)
	}
	if _, doubted := t.suspectNow(id); !doubted {
		return ""
	}
	found, err := t.examine(ctx, t.headCheckOf(id), h)
	if err != nil {
		return fmt.Sprintf("its objects may be damaged, and cannot be checked: %v", err)
	}
	t.suspecting(func(w *suspicions) {
		if w.note(id, h, found) {
			w.report(id)
		}
	})
	if len(found) == 0 {
		return ""
	}
	return "the store has lost " + describeDamage(found)
}

// verifiedHead records the damage that `backup verify` has found in a partition, after repair has dealt with it.
func (w *suspicions) verifiedHead(id partition.ID, head *metadata.Head, found []damage) {
	s := w.of(id)
	var shared []damage
	for _, d := range found {
		if d.Problem != problemMissing {
			s.read = d.Object
		}
		if d.Repair != unaffected {
			shared = append(shared, d)
		}
	}
	if s.checked = time.Now(); len(shared) > 0 {
		w.note(id, head, shared)
		s.due = s.checked.Add(checkEvery)
	}
}

// verifiedBackup records the outcome of `backup verify`. After a pass all known damage is checked again, because it may have been put right.
// The verification began in the given generation.
func (w *suspicions) verifiedBackup(id catalog.ID, r verified, generation int, readAll bool) {
	unmarked := false // a chunk is damaged that only a full read shows
	for _, s := range w.suspects {
		unmarked = unmarked || s.read != ""
	}
	switch {
	case r.Damaged > 0:
		w.damaged[id] = describeDamage(r.Damage)
		w.doubtBackups()
	case readAll || !unmarked:
		w.pass(id, generation, true)
	default: // the patrol reads that chunk
		delete(w.inherited, id)
	}
	if len(w.damaged) > 0 {
		w.backupsAt = time.Now()
	}
	for _, s := range w.suspects {
		if r.Damaged == 0 && s.damage != "" {
			s.reported, s.due = true, time.Now()
		}
	}
}
