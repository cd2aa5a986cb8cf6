package metadata

import (
	"errors"
	"slices"
	"strings"
	"testing"
)

func TestDamageOfTheStoreIsRecorded(t *testing.T) {
	im := stored(t)
	for n := int64(1); n <= 3; n++ {
		im = mustApply(t, im, &BackupCommitted{Backup{Number: n, TimestampMs: n, Complete: true}})
	}
	mark := &BackupsMarked{[]BackupMark{{3, "missing"}}}
	doubts := StoreDoubts{Suspects: []Suspect{{TopicID: idA, Damage: "missing"}}}
	im = mustApply(t, im, &VersionFinalized{MetadataVersion: StoreDamageVersion - 1})
	for _, ev := range []Event{mark, &StoreDoubtsRecorded{doubts}} {
		if _, _, err := Apply(im, Entry{im.Offset() + 1, ev}); !errors.Is(err, ErrVersion) {
			t.Errorf("%s before its version: %v", ev.Type(), err)
		}
	}

	clean := mustApply(t, im, &VersionFinalized{MetadataVersion: StoreDamageVersion})
	claim := &BackupsClaimed{Last: 3}
	for _, b := range clean.Backups() {
		claim.Backups = append(claim.Backups, *b)
	}
	im = reload(t, mustApply(t, clean, mark, &StoreDoubtsRecorded{doubts}, claim))
	if im.NewestIntactBackup().Number != 2 || !im.StoreDoubts().Equal(doubts) {
		t.Fatalf("after a claim and a snapshot: %+v, %+v", im.Backup(3), im.StoreDoubts())
	}
	if ev := DecideExpiry(im, 100, 1); !slices.Equal(ev.Numbers, []int64{1}) {
		t.Errorf("backups %v expire", ev.Numbers)
	}
	if ended := mustApply(t, im, &BackupsMarked{[]BackupMark{{Number: 3}}}, &StoreDoubtsRecorded{}); ended.Hash() != clean.Hash() {
		t.Errorf("after the end of the damage: %v", Diff(clean, ended))
	}

	for _, ev := range []Event{
		&BackupsMarked{},
		&BackupsMarked{[]BackupMark{{4, "missing"}}},
		&BackupsMarked{[]BackupMark{{1, "two\nlines"}}},
		&BackupsMarked{[]BackupMark{{1, strings.Repeat("x", MaxDamageText+1)}}},
		&StoreDoubtsRecorded{StoreDoubts{Suspects: make([]Suspect, MaxSuspects+1)}},
	} {
		if _, _, err := Apply(im, Entry{im.Offset() + 1, ev}); err == nil {
			t.Errorf("%.80v is accepted", ev)
		}
	}
}
