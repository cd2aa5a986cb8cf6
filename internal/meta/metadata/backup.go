package metadata

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
)

const (
	// MaxBackups bounds the backups of a cluster. Beyond it the oldest one that is not kept expires early.
	MaxBackups = 3000
	// MaxKeptBackups bounds those of them whose KeptUntilMs has not passed.
	MaxKeptBackups = 1000
)

// Backup is a committed backup (S16). Its heads, settings and offsets are in the store.
type Backup struct {
	// Number is greater than that of all earlier backups; see Image.NextBackupNumber.
	Number int64 `json:"number"`
	// TimestampMs is when the backup began.
	TimestampMs int64 `json:"timestampMs"`
	// Complete is set if every partition contributed the records that the saved offsets need.
	Complete bool `json:"complete"`
	// KeptUntilMs is the time before which the backup does not expire, whatever the retention; 0 for none.
	KeptUntilMs int64 `json:"keptUntilMs,omitempty"`
	// Random says, with Number, where its objects are. StoredAs is the number in their names if a claim gave the backup another one, else 0.
	Random   uint64 `json:"random,string"`
	StoredAs int64  `json:"storedAs,omitempty"`
	// Damage describes a lost object that a check has found, or is empty; see BackupsMarked.
	Damage string `json:"damage,omitempty"`
}

// BackupCommitted adds a backup. There must be fewer than MaxBackups; see DecideBackup.
type BackupCommitted struct {
	Backup Backup `json:"backup"`
}

// BackupKept replaces Backup.KeptUntilMs.
type BackupKept struct {
	Number  int64 `json:"number"`
	UntilMs int64 `json:"untilMs"`
}

// BackupsExpired removes backups, whose objects the next sweep may delete. The newest complete backup never expires (S16).
type BackupsExpired struct {
	Numbers []int64 `json:"numbers"`
}

// BackupDeleted removes a backup at a user's request, also the newest complete one. The next sweep may delete its objects.
type BackupDeleted struct {
	Number int64 `json:"number"`
}

// Backups returns the backups, oldest first. The slice is read-only.
func (im *Image) Backups() []*Backup { return im.backups }

// Backup returns the backup with the number, or nil.
func (im *Image) Backup(number int64) *Backup {
	if i, ok := im.findBackup(number); ok {
		return im.backups[i]
	}
	return nil
}

func (im *Image) findBackup(number int64) (int, bool) {
	return slices.BinarySearchFunc(im.backups, number, func(b *Backup, n int64) int { return cmp.Compare(b.Number, n) })
}

// NewestCompleteBackup returns the newest complete backup, or nil.
func (im *Image) NewestCompleteBackup() *Backup {
	return im.NewestBackup(func(b *Backup) bool { return b.Complete })
}

// NewestIntactBackup returns the newest complete backup that is not marked as damaged, or nil.
func (im *Image) NewestIntactBackup() *Backup {
	return im.NewestBackup(func(b *Backup) bool { return b.Complete && b.Damage == "" })
}

// NewestBackup returns the newest backup for which wanted is true, or nil. Numbers decide, except those
// that a claim has given, which say nothing about age.
func (im *Image) NewestBackup(wanted func(*Backup) bool) (newest *Backup) {
	for _, b := range slices.Backward(im.backups) {
		if !wanted(b) {
			continue
		}
		if newest == nil || b.TimestampMs > newest.TimestampMs {
			newest = b
		}
		if b.StoredAs == 0 {
			break
		}
	}
	return newest
}

// NextBackupNumber returns the lowest number that the next backup may have. It never goes down.
func (im *Image) NextBackupNumber() int64 {
	if im.store == nil {
		return 1
	}
	return im.store.LastBackup + 1
}

// mayExpire returns the backups that no rule keeps at the time, oldest first.
func (im *Image) mayExpire(nowMs int64) []*Backup {
	complete, intact := im.NewestCompleteBackup(), im.NewestIntactBackup()
	return slices.DeleteFunc(slices.Clone(im.backups), func(b *Backup) bool {
		return b == complete || b == intact || b.KeptUntilMs > nowMs || im.Restore().Reads(b)
	})
}

// DecideExpiry returns the event that removes the backups that are older than the retention and not kept, or nil if there are none.
// The backups with the numbers in spared stay.
func DecideExpiry(im *Image, nowMs, retentionMs int64, spared ...int64) *BackupsExpired {
	var numbers []int64
	for _, b := range im.mayExpire(nowMs) {
		if b.TimestampMs < nowMs-retentionMs && !slices.Contains(spared, b.Number) {
			numbers = append(numbers, b.Number)
		}
	}
	if numbers == nil {
		return nil
	}
	return &BackupsExpired{Numbers: numbers}
}

// DecideBackup returns the events that commit a backup, and make room for it if there are MaxBackups. It returns none if the backup is already
// committed.
func DecideBackup(im *Image, backup Backup, nowMs int64) ([]Event, error) {
	if b := im.Backup(backup.Number); b != nil && b.Random == backup.Random {
		return nil, nil
	}
	if err := im.checkNextBackup(&backup); err != nil {
		return nil, err
	}
	commit := &BackupCommitted{Backup: backup}
	if len(im.backups) < MaxBackups {
		return []Event{commit}, nil
	}
	old := im.mayExpire(nowMs)
	if len(old) == 0 {
		return nil, fmt.Errorf("all %d backups are kept", len(im.backups))
	}
	return []Event{&BackupsExpired{Numbers: []int64{old[0].Number}}, commit}, nil
}

func (im *Image) checkNextBackup(b *Backup) error {
	switch {
	case im.store == nil:
		return errors.New("the cluster has no store")
	case b.Number < im.NextBackupNumber():
		return fmt.Errorf("the next backup has the number %d, not %d", im.NextBackupNumber(), b.Number)
	}
	return b.check()
}

func (b *Backup) check() error {
	if b.Number < 1 || b.Number >= 1<<62 || b.StoredAs < 0 || b.KeptUntilMs < 0 {
		return fmt.Errorf("backup %d has an invalid number or time", b.Number)
	}
	return checkDamageText(b.Damage)
}

func (e *BackupCommitted) apply(b *Batch) error {
	if len(b.next.backups) >= MaxBackups {
		return fmt.Errorf("there are %d backups", MaxBackups)
	}
	if err := b.next.checkNextBackup(&e.Backup); err != nil {
		return err
	}
	b.putBackup(e.Backup)
	return nil
}

func (e *BackupKept) apply(b *Batch) error {
	old := b.next.Backup(e.Number)
	if old == nil || e.UntilMs < 0 {
		return errors.New("no such backup, or the time is negative")
	}
	kept := *old
	kept.KeptUntilMs = e.UntilMs
	b.putBackup(kept)
	return nil
}

func (e *BackupsExpired) apply(b *Batch) error {
	gone, complete := make(map[*Backup]bool, len(e.Numbers)), b.next.NewestCompleteBackup()
	for _, n := range e.Numbers {
		old := b.next.Backup(n)
		if old == nil || gone[old] || old == complete {
			return fmt.Errorf("backup %d does not exist, is listed twice, or is the newest complete one", n)
		}
		gone[old] = true
	}
	b.removeBackups(func(old *Backup) bool { return gone[old] })
	return nil
}

func (e *BackupDeleted) apply(b *Batch) error {
	gone := b.next.Backup(e.Number)
	if gone == nil {
		return fmt.Errorf("backup %d does not exist", e.Number)
	}
	b.removeBackups(func(old *Backup) bool { return old == gone })
	return nil
}

const (
	keyBackups   = "backups"
	backupPrefix = "backup/"
)

func backupKey(number int64) string { return backupPrefix + strconv.FormatInt(number, 10) }

func (b *Backup) entity() record { return taggedRecord(backupKey(b.Number), b) }

// putBackup adds a backup that passes check, or replaces the one with its number. The cluster must have a store.
func (b *Batch) putBackup(backup Backup) {
	if s := *b.next.store; backup.Number > s.LastBackup {
		s.LastBackup = backup.Number
		b.setStore(s)
	}
	all := slices.Clone(b.next.backups)
	if i, ok := b.next.findBackup(backup.Number); ok {
		b.exchange(all[i].entity().hash(), Hash{})
		all[i] = &backup
	} else {
		all = slices.Insert(all, i, &backup)
	}
	b.exchange(Hash{}, backup.entity().hash())
	b.next.backups, b.backupsChanged = all, true
}

// removeBackups removes the backups for which gone returns true.
func (b *Batch) removeBackups(gone func(*Backup) bool) {
	var rest []*Backup
	for _, old := range b.next.backups {
		if gone(old) {
			b.exchange(old.entity().hash(), Hash{})
		} else {
			rest = append(rest, old)
		}
	}
	b.next.backups, b.backupsChanged = rest, true
}
