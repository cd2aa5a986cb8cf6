package backup

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// This file carries what is known about damage from one term to the next, through the metadata (S18).

func recordsDamage(im *metadata.Image) bool {
	return im.Cluster().MetadataVersion >= metadata.StoreDamageVersion
}

// inherit begins a term with what earlier controllers have found, and schedules their open checks.
// If the metadata cannot record that yet, everything that they may have checked is in doubt.
func (w *suspicions) inherit(im *metadata.Image) Unrepaired {
	now := time.Now()
	doubts := im.StoreDoubts()
	if !recordsDamage(im) {
		doubts.UncheckedThrough = im.NextBackupNumber() - 1
		for range im.Heads() {
			w.headsUnknown = true
			w.headsAt = now
			break
		}
	}
	if doubts.AllHeads {
		w.doubtAllHeads()
	}
	for _, recorded := range doubts.Suspects {
		s := w.of(partition.ID{Topic: recorded.TopicID, Partition: recorded.Partition})
		s.damage = recorded.Damage
		s.read = recorded.Chunk
		s.reported = recorded.Damage == ""
		s.due = now
	}
	for _, b := range im.Backups() {
		switch id := catalog.IDOf(b); {
		case b.Damage != "":
			w.damaged[id] = b.Damage
			w.backupsAt = now
		case b.Complete && b.Number <= doubts.UncheckedThrough:
			w.inherited[id] = true
			w.backupsAt = now
		}
	}
	return Unrepaired{
		Backup:  doubts.Unrepaired.Number,
		Text:    doubts.Unrepaired.Damage,
		ReadAll: doubts.NeedsReadAll,
	}
}

// recordDamage commits what the term knows and the metadata lacks. It proposes nothing if they agree.
func (t *term) recordDamage(ctx context.Context) error {
	return holding(ctx, t.recording, func() error {
		im := t.Image()
		if !recordsDamage(im) || len(t.damageEvents(im)) == 0 {
			return nil
		}
		decide := func(im *metadata.Image) ([]metadata.Event, error) {
			return t.damageEvents(im), t.ctx.Err()
		}
		ctx := metalog.WithAuthor(ctx, metadata.Author{})
		_, err := t.o.Controller.ProposeStore(ctx, "record damage of the store", decide)
		return err
	})
}

// tryRecordDamage is recordDamage for the patrol, which repeats it whenever it wakes.
func (t *term) tryRecordDamage(ctx context.Context) {
	if err := t.recordDamage(ctx); err != nil && ctx.Err() == nil {
		t.o.Logger.Warn("cannot record damage of the store; retrying", "error", err)
	}
}

// damageEvents returns the events that make an image show what the term knows.
func (t *term) damageEvents(im *metadata.Image) (events []metadata.Event) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if im.Store() == nil || t.ctx.Err() != nil { // Director.stats may belong to the next term
		return nil
	}
	var marks []metadata.BackupMark
	for _, b := range im.Backups() {
		damage := t.known.damaged[catalog.IDOf(b)]
		if (damage == "") != (b.Damage == "") {
			marks = append(marks, metadata.BackupMark{Number: b.Number, Damage: recordable(damage)})
		}
	}
	for some := range slices.Chunk(marks, metadata.MaxBackupMarks) {
		events = append(events, &metadata.BackupsMarked{Marks: some})
	}
	doubts := t.known.doubtsIn(im)
	u := t.stats.Unrepaired
	doubts.Unrepaired = metadata.BackupMark{Number: u.Backup, Damage: recordable(u.Text)}
	doubts.NeedsReadAll = u.ReadAll
	if !doubts.Equal(im.StoreDoubts()) {
		events = append(events, &metadata.StoreDoubtsRecorded{Doubts: doubts})
	}
	return events
}

// doubtsIn returns the damaged heads and the open checks as the metadata records them.
func (w *suspicions) doubtsIn(im *metadata.Image) metadata.StoreDoubts {
	doubts := metadata.StoreDoubts{AllHeads: w.doubtsAllHeads()}
	for _, b := range im.Backups() {
		if w.unchecked(b) {
			doubts.UncheckedThrough = b.Number
		}
	}
	for id, s := range w.suspects {
		explainsMark := s.read != "" && len(w.damaged) > 0
		if s.damage != "" || s.reported || !s.due.IsZero() || explainsMark {
			doubts.Suspects = append(doubts.Suspects, metadata.Suspect{
				TopicID:   id.Topic,
				Partition: id.Partition,
				Damage:    recordable(s.damage),
				Chunk:     recordable(s.read),
			})
		}
	}
	slices.SortFunc(doubts.Suspects, func(a, b metadata.Suspect) int {
		return cmp.Or(slices.Compare(a.TopicID[:], b.TopicID[:]), cmp.Compare(a.Partition, b.Partition))
	})
	if len(doubts.Suspects) > metadata.MaxSuspects {
		doubts.Suspects = doubts.Suspects[:metadata.MaxSuspects]
		doubts.AllHeads = true
	}
	return doubts
}

// recordable returns a text as the metadata accepts it. It may quote an answer of the store.
func recordable(text string) string {
	text = strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, text)
	return strings.ToValidUTF8(text[:min(len(text), metadata.MaxDamageText)], "")
}
