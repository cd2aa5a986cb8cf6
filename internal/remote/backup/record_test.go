package backup

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/uuid"
)

func (r *rig) ProposeStore(_ context.Context, _ string, decide func(*metadata.Image) ([]metadata.Event, error)) (int64, error) {
	events, err := decide(r.Image())
	if err == nil {
		r.apply(events...)
	}
	return r.Image().Offset(), err
}

// withTwoBackups begins after backups 1 and 2, which have different chunks.
func withTwoBackups(t *testing.T, version int32, test func(*leader)) {
	withLeader(t, 1, 100*time.Hour, func(l *leader) {
		l.apply(&metadata.VersionFinalized{MetadataVersion: version})
		l.uploadAndBackUp(1)
		l.want(time.Second, 2, false, "cc")
		test(l)
	})
}

func inBothVersions(t *testing.T, test func(l *leader)) {
	for _, version := range []int32{metadata.StoreDamageVersion - 1, metadata.StoreDamageVersion} {
		t.Run(fmt.Sprint("version ", version), func(t *testing.T) { withTwoBackups(t, version, test) })
	}
}

func (l *leader) uploadAndBackUp(job byte) {
	_, err := l.Again(firstPartition, 0, 0)
	l.must(err)
	l.now(job)
}

func (r *rig) verifyBackup(number int64, readAll bool) (damaged int64) {
	r.Helper()
	req := &chronikapi.ManageBackupRequest{Action: chronikapi.BackupVerify, Number: number, ReadAll: readAll, Job: uuid.New()}
	resp, err := r.d.Manage(r.Context(), req)
	if err != nil || !resp.Done {
		r.Fatalf("verify backup %d: %+v, %v", number, resp, err)
	}
	return resp.Damaged
}

func (r *rig) deleteBackup(number int64) error {
	id := catalog.IDOf(r.Image().Backup(number)).String()
	_, err := r.d.Manage(r.Context(), &chronikapi.ManageBackupRequest{Action: chronikapi.BackupDelete, ID: id})
	return err
}

func (r *rig) uncheckedBackups() (numbers []int64) {
	resp, err := r.d.Describe(r.Context(), &chronikapi.DescribeBackupsRequest{})
	if err != nil {
		r.Fatal(err)
	}
	for _, b := range resp.Backups {
		if b.Unchecked {
			numbers = append(numbers, b.Number)
		}
	}
	return numbers
}

// electWithoutChecks begins a new term, whose patrol waits until the returned function is called. It
// then continues within a minute.
func (r *rig) electWithoutChecks() (resume func()) {
	synctest.Wait()
	r.unmounted.Store(true)
	r.d.Lead(true, 2)
	synctest.Wait()
	return func() { r.unmounted.Store(false) }
}

func TestNewControllerKnowsDamageWithoutAskingTheStore(t *testing.T) {
	withTwoBackups(t, metadata.StoreDamageVersion, func(l *leader) {
		l.onDisk.Store(1)
		l.lose(true)
		if l.verifyBackup(2, true) == 0 || l.Image().Backup(2).Damage == "" {
			l.Fatal("the verification has answered before the mark was committed")
		}
		l.electWithoutChecks()
		l.want(0, 2, true, "cd")
		if u := l.d.Stats().Unrepaired; u.Backup != 2 || !u.ReadAll {
			l.Errorf("the finding is %+v", u)
		}
	})
}

func TestNewControllerRepairsWhatTheLastOneHasFound(t *testing.T) {
	inBothVersions(t, func(l *leader) {
		l.lose(false)
		l.verifyBackup(2, false)
		synctest.Wait()
		l.state.Lock()
		clear(l.again) // the partition's leader has restarted too
		l.state.Unlock()
		l.d.Lead(true, 2)
		l.want(time.Second, 3, false, "cdc")
		if l.verifyBackup(3, false) > 0 {
			l.Error("the new backup lacks the same chunk")
		}
	})
}

func TestRepairIsRequestedAgainSoonIfThereIsNoLeader(t *testing.T) {
	withTwoBackups(t, metadata.StoreDamageVersion, func(l *leader) {
		elect := func(leader, epoch int32) {
			l.apply(&metadata.SetLeader{Name: "t", TopicID: firstPartition.Topic, Leader: leader, ISR: []int32{1},
				LeaderEpoch: epoch, PartitionEpoch: epoch})
		}
		l.lose(false)
		elect(metadata.NoLeader, 1)
		l.d.Suspect(firstPartition)
		l.want(time.Second, 2, true, "cd")
		elect(1, 2)
		l.want(2*firstRetry, 3, false, "cdc")
	})
}

func TestLastIntactBackupIsNeitherDeletedNorExpired(t *testing.T) {
	inBothVersions(t, func(l *leader) {
		l.onDisk.Store(1)
		l.lose(false)
		l.verifyBackup(2, false)
		resume := l.electWithoutChecks()
		if err := l.deleteBackup(1); err == nil || !strings.Contains(err.Error(), "known to be intact") {
			l.Fatalf("before the new controller's checks: %v", err)
		}
		resume()
		l.want(48*time.Hour, 2, true, "cd")
		if err := l.deleteBackup(1); err == nil {
			l.Fatal("the last intact backup was deleted")
		}
	})
}

func TestVerificationEndsAMark(t *testing.T) {
	withTwoBackups(t, metadata.StoreDamageVersion, func(l *leader) {
		l.onDisk.Store(1)
		putBack := l.lose(false)
		l.verifyBackup(2, false)
		l.d.Lead(true, 2)
		l.want(time.Minute, 2, true, "cd")
		putBack()
		if l.verifyBackup(2, false) > 0 || l.Image().Backup(2).Damage != "" {
			l.Fatal("the mark has not ended")
		}
		l.want(time.Second, 2, false, "cc")
		if doubts := l.Image().Store().Doubts; doubts != nil {
			l.Errorf("doubts remain: %+v", doubts)
		}
	})
}

// No head has the chunk any more, so the new controller has no suspect that leads it there.
func TestMarkOfAnOlderBackupOutlastsLaterChecks(t *testing.T) {
	withTwoBackups(t, metadata.StoreDamageVersion, func(l *leader) {
		l.lose(false)
		l.uploadAndBackUp(2)
		l.verifyBackup(2, false)
		l.want(time.Second, 3, false, "cdc")
		l.d.Lead(true, 2)
		l.want(2*afterElection, 3, false, "cdc")
	})
}

func TestBackupsOfAnEarlierControllerAreUncheckedBelowVersion6(t *testing.T) {
	withTwoBackups(t, metadata.StoreDamageVersion-1, func(l *leader) {
		want := func(numbers ...int64) {
			l.Helper()
			got, pending := l.uncheckedBackups(), l.d.Stats().Unchecked
			if !slices.Equal(got, numbers) || pending != slices.Contains(numbers, 2) {
				l.Fatalf("unchecked: %v, and the newest: %t; want %v", got, pending, numbers)
			}
		}
		resume := l.electWithoutChecks()
		want(1, 2)
		resume()
		l.want(2*time.Minute, 2, false, "cc")
		want(1)

		l.apply(&metadata.VersionFinalized{MetadataVersion: metadata.StoreDamageVersion})
		resume = l.electWithoutChecks()
		want(1)
		resume()
		l.verifyBackup(1, false)
		want()
	})
}

func TestElectionInAHealthyClusterLeavesNothingUnchecked(t *testing.T) {
	withTwoBackups(t, metadata.StoreDamageVersion, func(l *leader) {
		offset := l.Image().Offset()
		l.electWithoutChecks()
		if all := l.uncheckedBackups(); len(all) > 0 || l.d.Stats().Unchecked || l.Image().Offset() != offset {
			l.Errorf("unchecked: %v; %d events", all, l.Image().Offset()-offset)
		}
	})
}

func TestReportsOutlastTheControllerThatCouldNotCheckThem(t *testing.T) {
	for name, report := range map[string]func(*leader){
		"of a reader":       func(l *leader) { l.lose(true); l.d.SuspectObject(firstPartition, l.chunk) },
		"of an older store": func(l *leader) { l.lose(false); l.d.StoreWentBack() },
	} {
		t.Run(name, func(t *testing.T) {
			withTwoBackups(t, metadata.StoreDamageVersion, func(l *leader) {
				l.store.Always(objstore.Fault{Err: objstore.ErrDenied})
				report(l)
				synctest.Wait()
				l.d.Lead(false, 0)
				l.store.Heal()
				l.d.Lead(true, 2)
				l.want(time.Second, 3, false, "cdc")
			})
		})
	}
}

func TestTextsOfTheStoreAreMadeRecordable(t *testing.T) {
	got := recordable("a\nb\xff" + strings.Repeat("ä", metadata.MaxDamageText) + "end")
	if !strings.HasPrefix(got, "a b") || len(got) > metadata.MaxDamageText || strings.ToValidUTF8(got, "") != got {
		t.Errorf("got %q", got)
	}
}

func TestDeletedTopicsThatNoLaterBackupHas(t *testing.T) {
	withTwoBackups(t, metadata.StoreDamageVersion, func(l *leader) {
		want := func(number int64, topics ...chronikapi.DeletedTopic) {
			l.Helper()
			resp, err := l.d.Describe(l.Context(), &chronikapi.DescribeBackupsRequest{Number: number, DeletedTopics: true})
			l.must(err)
			if b := resp.Backups[0]; !slices.Equal(b.DeletedTopics, topics) || b.SavedError != "" {
				l.Errorf("backup %d: %+v, %q; want %+v", number, b.DeletedTopics, b.SavedError, topics)
			}
		}
		want(2)
		l.apply(&metadata.TopicDeleted{Name: "t", TopicID: firstPartition.Topic},
			&metadata.TopicCreated{Name: "t", TopicID: uuid.UUID{2},
				Partitions: []metadata.PartitionState{{Replicas: []int32{1}, ISR: []int32{1}, Leader: 1}}})
		l.now(2)
		l.want(time.Second, 3, false, "ccc")
		want(1)
		want(2, chronikapi.DeletedTopic{Name: "t", Earlier: 1})
		want(3)
		l.must(l.deleteBackup(1))
		want(2, chronikapi.DeletedTopic{Name: "t"})
	})
}
