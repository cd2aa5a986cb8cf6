package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
	"github.com/chronik-io/chronik/internal/remote/tier/owner"
)

// Errors of requests, besides those of the controller.
var (
	// ErrRefused is returned for a request that a client should not simply repeat.
	ErrRefused = errors.New("request about backups has failed")
	// ErrUnavailable is returned for a request that may succeed soon.
	ErrUnavailable = errors.New("backups are not available yet")
)

func refuse(format string, args ...any) error {
	return &controller.Refusal{Reason: ErrRefused, Message: fmt.Sprintf(format, args...)}
}

// failed explains an error of the store.
func failed(what string, err error) error {
	if owner.NeedsClaim(err) {
		return refuse("Cannot %s: %v. See: chronikctl store claim --help", what, err)
	}
	return refuse("Cannot %s: %v.", what, err)
}

const (
	// answerWithin is how long a request waits for its job to end.
	answerWithin = 250 * time.Millisecond
	// storeWithin is how long a request waits for the store, if it has an answer without it.
	storeWithin = 4 * time.Second
	// maxJobs is how many jobs of a kind a term remembers. A forgotten one begins again.
	maxJobs = 64
	// maxKeep bounds a duration of `backup keep`.
	maxKeep = 101 * 365 * 24 * time.Hour
)

// jobs remembers the newest maxJobs.
type jobs[T any] []job[T]

type job[T any] struct {
	id    [16]byte
	state T
}

func (all jobs[T]) find(id [16]byte) (state T) {
	if i := slices.IndexFunc(all, func(j job[T]) bool { return j.id == id }); i >= 0 {
		return all[i].state
	}
	return state
}

func (all *jobs[T]) add(id [16]byte, state T) {
	*all = append(slices.Delete(*all, 0, max(len(*all)+1-maxJobs, 0)), job[T]{id, state})
}

// await reports whether done is closed within answerWithin.
func (t *term) await(ctx context.Context, done <-chan struct{}) (bool, error) {
	select {
	case <-done:
		return true, nil
	case <-t.ctx.Done():
		return false, metalog.ErrNotController
	case <-ctx.Done():
	case <-time.After(answerWithin):
	}
	return false, nil
}

// Manage takes, keeps, verifies or deletes a backup.
func (d *Director) Manage(ctx context.Context, req *chronikapi.ManageBackupRequest) (*chronikapi.ManageBackupResponse, error) {
	t, err := d.Current()
	if err != nil {
		return nil, err
	}
	if req.From != "" && req.Action != chronikapi.BackupVerify || req.From == "" && req.Cluster != "" {
		return nil, refuse("Only a verification takes a URL, and a cluster needs one.")
	}
	if req.From == "" {
		if err := t.checkStore(); err != nil {
			return nil, err
		}
	}
	switch req.Action {
	case chronikapi.BackupNow:
		return t.now(ctx, req.Job)
	case chronikapi.BackupKeep:
		return t.keep(ctx, catalog.Selector{Number: req.Number, ID: req.ID}, req.KeepMs)
	case chronikapi.BackupVerify:
		return t.verify(ctx, req)
	case chronikapi.BackupDelete, chronikapi.BackupDeleteAny:
		return t.delete(ctx, req)
	}
	return nil, refuse("The action %.40q is unknown.", req.Action)
}

// checkStore says why this node cannot use the cluster's store, if the metadata or its configuration tell.
func (t *term) checkStore() error {
	switch im := t.Image(); {
	case im.Cluster().MetadataVersion < metadata.StoreVersion:
		return refuse("Backups are not available at metadata.version %d. When all nodes run the new release, run: chronikctl cluster upgrade --finalize",
			im.Cluster().MetadataVersion)
	case im.Store() == nil && t.o.Store == nil:
		return refuse("The cluster has no store. Set url in a [store] section on every node, and restart the nodes one by one.")
	case t.o.Store == nil:
		return refuse("Node %d is the controller, and has no [store] section. The cluster's store is %s.", t.o.NodeID, im.Store().URL)
	case im.Store() == nil:
		if err := t.o.SetupError(); err != nil && !errors.Is(err, owner.ErrNotCreated) {
			return failed("set up the store "+t.o.Store.String(), err)
		}
		return &controller.Refusal{Reason: ErrUnavailable, Message: "The store " + t.o.Store.String() + " is being set up."}
	}
	return nil
}

func (t *term) now(ctx context.Context, id [16]byte) (*chronikapi.ManageBackupResponse, error) {
	t.mu.Lock()
	a := t.attempts.find(id)
	if a == nil {
		if t.requested == nil {
			t.requested = &attempt{author: metalog.AuthorOf(ctx), done: make(chan struct{})}
		}
		a = t.requested
		t.attempts.add(id, a)
		t.Wake()
	}
	t.mu.Unlock()
	switch done, err := t.await(ctx, a.done); {
	case err != nil:
		return nil, err
	case !done:
		return &chronikapi.ManageBackupResponse{Running: progressOf(t.Stats().Running)}, nil
	case a.err != nil:
		return nil, failed("take a backup", a.err)
	}
	resp := &chronikapi.ManageBackupResponse{Done: true, Backup: infoOf(a.backup, true)}
	if a.publishErr != nil {
		resp.Warning = fmt.Sprintf("a restore may not find the backup yet: %v", a.publishErr)
	}
	return resp, nil
}

func (t *term) keep(ctx context.Context, named catalog.Selector, keepMs int64) (*chronikapi.ManageBackupResponse, error) {
	b, err := findBackup(t.Image(), named)
	if err != nil {
		return nil, err
	}
	untilMs := keepMs
	switch {
	case keepMs == 0, keepMs == catalog.Forever:
	case keepMs < 0, keepMs > maxKeep.Milliseconds():
		return nil, refuse("A backup can be kept for up to 100 years, or until it is released.")
	default:
		untilMs += t.o.Clock.Now().UnixMilli()
	}
	if err := t.o.Controller.KeepBackup(ctx, b.Number, untilMs); err != nil {
		return nil, err
	}
	kept := *b
	kept.KeptUntilMs = untilMs
	ctx, cancel := context.WithTimeout(ctx, storeWithin)
	defer cancel()
	resp := &chronikapi.ManageBackupResponse{Done: true, Backup: t.describeOwn(ctx, &kept, false)}
	if err := t.publish(ctx); err != nil {
		resp.Warning = fmt.Sprintf("other clusters do not see the change yet: %v", err)
	}
	return resp, nil
}
