package metadata

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/uuid"
)

// This file keeps what the controller's checks have found in the store, so that the next controller
// knows it too (S18).

const (
	// MaxDamageText bounds each text in this file, in bytes.
	MaxDamageText = 512
	// MaxBackupMarks bounds BackupsMarked.Marks.
	MaxBackupMarks = 1000
	// MaxSuspects bounds StoreDoubts.Suspects.
	MaxSuspects = 1000
)

// BackupMark is a new value of Backup.Damage. An empty Damage ends the mark.
type BackupMark struct {
	Number int64  `json:"number"`
	Damage string `json:"damage,omitempty"`
}

// BackupsMarked records that checks have found backups damaged, or intact again.
type BackupsMarked struct {
	Marks []BackupMark `json:"marks"`
}

// StoreDoubts is the damage that later backups may share, and the checks that are still due.
type StoreDoubts struct {
	// Suspects are the partitions whose heads have a lost object, or are reported to have one.
	Suspects []Suspect `json:"suspects,omitempty"`
	// AllHeads is set if every head must be checked: the store has gone back in time, or there are
	// more than MaxSuspects.
	AllHeads bool `json:"allHeads,omitempty"`
	// UncheckedThrough is the highest number of a backup that may have damage without a mark, or 0.
	UncheckedThrough int64 `json:"uncheckedThrough,omitempty"`
	// Unrepaired is damage that a verification has found, and that no upload replaces.
	Unrepaired BackupMark `json:"unrepaired,omitzero"`
	// NeedsReadAll is set if only a verification that reads every byte can end Unrepaired.
	NeedsReadAll bool `json:"needsReadAll,omitempty"`
}

// Suspect is a partition in StoreDoubts.
type Suspect struct {
	TopicID   uuid.UUID `json:"topicId"`
	Partition int32     `json:"partition"`
	// Damage describes what a check has found in its head. It is empty until then.
	Damage string `json:"damage,omitempty"`
	// Chunk names an object that checks must read in full, because the store has no mark for it.
	Chunk string `json:"chunk,omitempty"`
}

// StoreDoubtsRecorded replaces Store.Doubts.
type StoreDoubtsRecorded struct {
	Doubts StoreDoubts `json:"doubts"`
}

// StoreDoubts returns the recorded doubts, which are zero without a store. Suspects is read-only.
func (im *Image) StoreDoubts() StoreDoubts {
	if im.store == nil || im.store.Doubts == nil {
		return StoreDoubts{}
	}
	return *im.store.Doubts
}

// Equal reports whether two values have the same content.
func (d StoreDoubts) Equal(other StoreDoubts) bool {
	return slices.Equal(d.Suspects, other.Suspects) &&
		d.AllHeads == other.AllHeads &&
		d.UncheckedThrough == other.UncheckedThrough &&
		d.Unrepaired == other.Unrepaired &&
		d.NeedsReadAll == other.NeedsReadAll
}

func (d StoreDoubts) check() error {
	if len(d.Suspects) > MaxSuspects {
		return fmt.Errorf("more than %d partitions are listed", MaxSuspects)
	}
	for _, s := range d.Suspects {
		if err := cmp.Or(checkDamageText(s.Damage), checkDamageText(s.Chunk)); err != nil {
			return err
		}
	}
	return checkDamageText(d.Unrepaired.Damage)
}

func checkDamageText(s string) error {
	if len(s) > MaxDamageText {
		return fmt.Errorf("a description of damage has more than %d bytes", MaxDamageText)
	}
	return checkStoreText("a description of damage", s)
}

func (e *BackupsMarked) apply(b *Batch) error {
	if len(e.Marks) == 0 || len(e.Marks) > MaxBackupMarks {
		return fmt.Errorf("the event must list 1 to %d backups", MaxBackupMarks)
	}
	for _, m := range e.Marks {
		if b.next.Backup(m.Number) == nil {
			return fmt.Errorf("backup %d does not exist", m.Number)
		}
		if err := checkDamageText(m.Damage); err != nil {
			return err
		}
	}
	for _, m := range e.Marks {
		marked := *b.next.Backup(m.Number)
		marked.Damage = m.Damage
		b.putBackup(marked)
	}
	return nil
}

func (e *StoreDoubtsRecorded) apply(b *Batch) error {
	if b.next.store == nil {
		return errors.New("the cluster has no store")
	}
	if err := e.Doubts.check(); err != nil {
		return err
	}
	s := *b.next.store
	s.Doubts = nil
	if doubts := e.Doubts; !doubts.Equal(StoreDoubts{}) {
		doubts.Suspects = append([]Suspect(nil), doubts.Suspects...)
		s.Doubts = &doubts
	}
	b.setStore(s)
	return nil
}

func init() {
	register[BackupsMarked]()
	register[StoreDoubtsRecorded]()
}

func (*BackupsMarked) Type() string       { return "BackupsMarked" }
func (*StoreDoubtsRecorded) Type() string { return "StoreDoubtsRecorded" }

func (*BackupsMarked) Version() int       { return 1 }
func (*StoreDoubtsRecorded) Version() int { return 1 }

func (*BackupsMarked) Key() string       { return keyBackups }
func (*StoreDoubtsRecorded) Key() string { return keyStore }

func (*BackupsMarked) since() int32       { return StoreDamageVersion }
func (*StoreDoubtsRecorded) since() int32 { return StoreDamageVersion }

func (e *BackupsMarked) appendFields(w *jsonWriter)       { w.tagged(e) }
func (e *StoreDoubtsRecorded) appendFields(w *jsonWriter) { w.tagged(e) }
