package backup

import (
	"context"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
)

func (r *rig) retentions(context.Context) (longest time.Duration, unknown []int32) {
	r.locked(func() { longest, unknown = r.longest, r.unknown })
	return longest, unknown
}

func (r *rig) DeleteBackup(_ context.Context, number int64, _ uint64, _ bool) error {
	r.apply(&metadata.BackupDeleted{Number: number})
	return nil
}

func (r *rig) swept() (n int) {
	r.locked(func() { n = r.sweeps })
	return n
}

func TestLongestRetentionCounts(t *testing.T) {
	withRig(t, 0, func(r *rig) {
		r.locked(func() { r.longest = 5 * time.Hour })
		r.createTopic()
		r.now(1)
		r.now(2)
		if r.after(4*time.Hour, 2, 2); r.Image().Backup(1) == nil {
			r.Fatal("the controller's own retention has counted")
		}
		r.locked(func() { r.unknown = []int32{3} })
		if r.after(4*time.Hour, 2, 2); r.Image().Backup(1) == nil || !strings.Contains(r.d.Stats().ExpiryPaused, "node 3") {
			r.Fatalf("while a retention is unknown: %+v", r.d.Stats())
		}
		r.locked(func() { r.unknown = nil })
		if r.after(time.Hour, 2, 2); r.Image().Backup(1) != nil || r.d.Stats().ExpiryPaused != "" {
			r.Errorf("afterwards: %+v", r.d.Stats())
		}
	})
}

func TestBackupInAFullStoreLetsTheSweepGoFirst(t *testing.T) {
	withRig(t, time.Hour, func(r *rig) {
		r.locked(func() { r.blocked, r.waits = true, "write a chunk: "+syscall.ENOSPC.Error() })
		r.createTopic()
		if r.after(time.Minute, 0, 0); r.swept() != 1 || !r.d.Stats().Full() || r.d.Stats().Failed != 0 {
			r.Fatalf("%d sweeps, %+v", r.swept(), r.d.Stats())
		}
		_ = r.d.Exclusively(r.Context(), func() error {
			r.after(0, 0, 0)
			r.block(false)
			return nil
		})
		if r.after(time.Minute, 1, 1); r.d.Stats().Full() || r.Image().NewestCompleteBackup() == nil {
			r.Errorf("%+v", r.d.Stats())
		}
	})
}

func TestDeleteNeedsAnIDAndMayBeRepeated(t *testing.T) {
	withRig(t, 0, func(r *rig) {
		r.apply(&metadata.VersionFinalized{MetadataVersion: metadata.BackupDeletionVersion})
		r.createTopic()
		r.now(1)
		r.now(2)
		req := &chronikapi.ManageBackupRequest{Action: chronikapi.BackupDelete}
		if _, err := r.d.Manage(r.Context(), req); err == nil {
			r.Fatal("a request without an id has succeeded")
		}
		req.ID = catalog.IDOf(r.Image().Backup(1)).String()
		for range 2 {
			if _, err := r.d.Manage(r.Context(), req); err != nil || r.Image().Backup(1) != nil || r.Image().Backup(2) == nil || r.swept() == 0 {
				r.Errorf("%v, %d sweeps", err, r.swept())
			}
		}
	})
}

func TestExpiryContinuesSoonAfterTheNodesAnswer(t *testing.T) {
	withRig(t, 100*time.Hour, func(r *rig) {
		r.locked(func() { r.unknown = []int32{2} })
		r.createTopic()
		time.Sleep(5 * time.Second)
		if r.d.Stats().ExpiryPaused == "" {
			t.Fatal("expiry is not paused")
		}
		r.locked(func() { r.unknown = nil })
		if time.Sleep(10 * time.Second); r.d.Stats().ExpiryPaused != "" {
			t.Error("expiry is still paused")
		}
	})
}
