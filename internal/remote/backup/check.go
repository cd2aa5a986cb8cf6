package backup

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
	"github.com/chronik-io/chronik/internal/remote/tier/owner"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/uuid"
)

const (
	// maxChecks bounds the verifications that run at once.
	maxChecks = 2
	// abandonAfter is how long a verification continues while no client asks for it.
	abandonAfter = 15 * time.Second
)

var errAbandoned = errors.New("the client has not asked for it in time")

// check is a verification that a client waits for.
type check struct {
	verification
	abandon *time.Timer
	done    chan struct{} // closed when err is set
	err     error
	backup  chronikapi.BackupInfo // guarded by Director.mu
}

func (t *term) verify(ctx context.Context, req *chronikapi.ManageBackupRequest) (*chronikapi.ManageBackupResponse, error) {
	c, err := t.checkFor(req)
	if err != nil {
		return nil, err
	}
	done, err := t.await(ctx, c.done)
	if err != nil || t.ctx.Err() != nil {
		return nil, metalog.ErrNotController
	} else if done && c.err != nil {
		return nil, c.err
	}
	r := c.Result()
	resp := &chronikapi.ManageBackupResponse{Done: done, Partitions: r.Partitions, Objects: r.Objects, Bytes: r.Bytes, Damaged: r.Damaged}
	if done {
		resp.Damage = r.Damage
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	resp.Backup = c.backup
	return resp, nil
}

// checkFor returns the verification of a job, which it starts if it is new.
func (t *term) checkFor(req *chronikapi.ManageBackupRequest) (*check, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch c := t.checks.find(req.Job); {
	case t.ctx.Err() != nil:
		return nil, metalog.ErrNotController
	case c != nil:
		c.abandon.Reset(abandonAfter)
		return c, nil
	case t.checking == maxChecks:
		return nil, refuse("%d verifications are running. Try again when one has ended.", maxChecks)
	}
	ctx, cancel := context.WithCancelCause(t.ctx)
	c := &check{verification: verification{ReadAll: req.ReadAll}, done: make(chan struct{}), abandon: time.AfterFunc(abandonAfter, func() { cancel(errAbandoned) })}
	t.checks.add(req.Job, c)
	t.checking++
	t.Go(func() {
		defer close(c.done)
		defer cancel(nil)
		if req.From == "" {
			c.err = t.checkOwn(ctx, c, catalog.Selector{Number: req.Number, ID: req.ID})
		} else {
			c.err = t.checkStored(ctx, c, req)
		}
		t.mu.Lock()
		defer t.mu.Unlock()
		t.checking--
	})
	return c, nil
}

func (t *term) checkOwn(ctx context.Context, c *check, named catalog.Selector) error {
	b, err := findBackup(t.Image(), named)
	if err != nil {
		return err
	}
	generation := t.generationNow()
	_ = t.publish(ctx) // a descriptor that is still missing afterwards is reported as damage
	c.Store, c.Repair = t.o.Store, func(ctx context.Context, topic uuid.UUID, n int32, damaged *metadata.Head, found []damage) {
		if t.wrongStore(ctx) == nil {
			head := t.Image().Head(topic, n)
			t.repair(ctx, topic, n, damaged, found, c.ReadAll)
			t.suspecting(func(w *suspicions) { w.verifiedHead(partition.ID{Topic: topic, Partition: n}, head, found) })
		}
	}
	d, err := catalog.ReadCommitted(ctx, c.Store, t.Image().Cluster().ID, catalog.IDOf(b))
	if err := t.runCheck(ctx, c, d, err, chronikapi.BackupInfo{Number: b.Number, ID: catalog.IDOf(b).String(), KeptUntilMs: b.KeptUntilMs}); err != nil {
		return err
	}
	r := c.Result()
	switch {
	case r.Damaged == 0:
	case t.Image().Backup(b.Number) == nil:
		return refuse("Backup %d has expired during its verification. To prevent that, see: chronikctl backup keep --help", b.Number)
	default:
		if err := t.wrongStore(ctx); err != nil {
			return failed(fmt.Sprintf("verify backup %d", b.Number), err)
		}
		t.o.Logger.Error("backup is damaged", "backup", b.Number, "objects", r.Damaged, "object", r.Damage[0].Object, "reason", r.Damage[0].Problem)
	}
	t.update(func(s *Stats) { s.Unrepaired = s.Unrepaired.after(b.Number, c.ReadAll, r) })
	t.suspecting(func(w *suspicions) { w.verifiedBackup(catalog.IDOf(b), r, generation, c.ReadAll) })
	return t.recordDamage(t.ctx) // before the answer, which a restart must not contradict
}

// wrongStore returns an error if this node sees another store than the one with the backups, such as an empty mount point. What is missing
// there is no damage.
func (t *term) wrongStore(ctx context.Context) error {
	_, err := t.o.Owner.Advance(ctx, 0) // only reads
	if errors.Is(err, owner.ErrMissing) || errors.Is(err, owner.ErrOtherURL) || errors.Is(err, owner.ErrEarlier) {
		return err
	}
	return nil
}

func (t *term) checkStored(ctx context.Context, c *check, req *chronikapi.ManageBackupRequest) error {
	s, found, _, err := t.findStored(ctx, req.From, req.Cluster, catalog.Selector{Number: req.Number, ID: req.ID})
	if err != nil {
		return err
	}
	b, err := newestStored(s, found)
	if err != nil {
		return failed("verify a backup", err)
	}
	entries := make([]catalog.Entry, len(found))
	for i := range found {
		entries[i] = found[i].Entry
	}
	if question := catalog.Ambiguous(ctx, s, b.cluster, entries, b.ID.Number); question != "" {
		return refuse("%s", question)
	}
	c.Store = s
	d, err := catalog.Read(ctx, s, b.cluster, b.ID)
	return t.runCheck(ctx, c, d, err, chronikapi.BackupInfo{Number: b.ID.Number, ID: b.ID.String(), KeptUntilMs: b.KeptUntilMs})
}

// runCheck takes the outcome of reading the descriptor, and what is known without it.
func (t *term) runCheck(ctx context.Context, c *check, d *catalog.Descriptor, err error, listed chronikapi.BackupInfo) error {
	info := chronikapi.BackupInfo{}
	if err == nil {
		info = infoOf(d, true)
	} else {
		info.Error = err.Error()
	}
	info.Number, info.ID, info.KeptUntilMs = listed.Number, listed.ID, listed.KeptUntilMs
	t.mu.Lock()
	c.backup = info
	t.mu.Unlock()
	if err == nil {
		err = c.Run(ctx, d)
	}
	if err = c.Note(err); err != nil {
		return failed(fmt.Sprintf("verify backup %d", listed.Number), err)
	}
	return nil
}
