package backup

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
	"github.com/chronik-io/chronik/internal/remote/objstore"
)

// yieldAfter is how long a backup waits for a full store before it lets a sweep go first. The error of an upload may be outdated until then.
const yieldAfter = 5 * time.Second

// retention returns the retention of the cluster, which is the longest of its nodes (S16). known is false if some node's may be longer.
func (t *term) retention(ctx context.Context) (longest time.Duration, known bool) {
	longest, unknown := t.o.Retentions(ctx)
	longest, paused := max(longest, t.o.Retention), ""
	if len(unknown) > 0 {
		paused = fmt.Sprintf("store.backup_retention of node %d is unknown until it answers with this release, or is removed", unknown[0])
		if t.Stats().ExpiryPaused == "" {
			t.o.Logger.Warn("no backup expires while the retention of a node is unknown", "nodes", unknown)
		}
	}
	t.update(func(s *Stats) { s.Retention, s.ExpiryPaused = longest, paused })
	return longest, paused == ""
}

// Full reports whether the running backup, the last one, or publishing has found the store full.
func (s Stats) Full() bool {
	if s.Running != nil && lackSpace(s.Running.Waiting) || objstore.Full(s.Err) || objstore.Full(s.PublishErr) {
		return true
	}
	return s.Last != nil && lackSpace(s.Last.Gaps)
}

func lackSpace(gaps []catalog.Gap) bool {
	return slices.ContainsFunc(gaps, func(g catalog.Gap) bool { return objstore.SaysFull(g.Reason) })
}

// makeRoom starts a sweep if the store is full, at most once in publishInterval.
func (t *term) makeRoom() {
	if !t.Stats().Full() {
		return
	}
	t.mu.Lock()
	due := !time.Now().Before(t.roomAt)
	if due {
		t.roomAt = time.Now().Add(t.shortened(publishInterval, time.Minute))
	}
	t.mu.Unlock()
	if due {
		t.o.Sweep()
	}
}

// yielding returns the pause of a backup, which fails if the backup waits for space while a sweep waits for the backup.
func (t *term) yielding(began time.Time) func(context.Context, time.Duration) error {
	return func(ctx context.Context, d time.Duration) error {
		if p := t.Stats().Running; p != nil && lackSpace(p.Waiting) && time.Since(began) >= yieldAfter {
			if t.makeRoom(); t.waiting.Load() > 0 {
				return fmt.Errorf("%w, so the sweep goes first", objstore.ErrFull)
			}
		}
		return pause.For(ctx, d)
	}
}

// delete removes a backup from the metadata, and starts a sweep. It needs no write to the store.
func (t *term) delete(ctx context.Context, req *chronikapi.ManageBackupRequest) (*chronikapi.ManageBackupResponse, error) {
	if req.ID == "" {
		return nil, refuse("A backup is deleted only by its id.")
	}
	im, anyBackup := t.Image(), req.Action == chronikapi.BackupDeleteAny
	for _, b := range im.Backups() { // it is missing if the request is repeated, or it has just expired
		if catalog.IDOf(b).String() != req.ID {
			continue
		}
		if !anyBackup && b != im.NewestCompleteBackup() && slices.Contains(t.lastIntact(im), b.Number) {
			return nil, refuse("No later backup than %d is known to be intact. Repeat the command to see the new plan, "+
				"or check the newest one: chronikctl backup verify", b.Number)
		}
		if err := t.o.Controller.DeleteBackup(ctx, b.Number, b.Random, anyBackup); err != nil {
			return nil, err
		}
	}
	t.o.Sweep()
	return &chronikapi.ManageBackupResponse{Done: true}, nil
}
