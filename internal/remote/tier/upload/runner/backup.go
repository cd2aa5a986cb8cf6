package runner

import (
	"fmt"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/remote/tier/upload"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// Backup begins step 3 of an attempt of a backup (S16) for those partitions for which it has not begun, and that the node leads in the given
// epoch. It does not block. When a partition's head has all records below the high watermark, done is called with it, from another goroutine;
// the head of an empty log may be nil. done must not block. It is not called if the leadership ends or a later attempt begins.
func (r *Runner) Backup(attempt uint64, parts []Led, done func(partition.ID, *metadata.Head)) {
	entries := make([]*entry, 0, len(parts))
	for _, led := range parts {
		if e := r.entry(led); e != nil {
			entries = append(entries, e)
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range entries {
		if !e.backedUp || e.attempt != attempt {
			e.backedUp, e.attempt, e.inbox.backup = true, attempt, done
			r.expect(e)
		}
	}
}

// Waiting says why a partition is not done with a backup.
func (r *Runner) Waiting(id partition.ID) string {
	r.mu.Lock()
	e := r.entries[id]
	if e == nil {
		r.mu.Unlock()
		return upload.ErrNotLeader.Error()
	}
	state, notReady, err := e.state, e.notReady, e.err
	r.mu.Unlock()
	switch {
	case notReady:
		return upload.ErrNotReady.Error()
	case err != nil:
		return err.Error()
	case state == upload.Proposed:
		return "its head is being committed"
	case state == upload.Early:
		return "the controller has not yet advanced the object owner"
	case state == upload.Blocked:
		if t, ok := blocker(e); ok {
			return fmt.Sprintf("the transaction of producer %d is open since offset %d", t.ProducerID, t.FirstOffset)
		}
		return "a transaction is ending"
	}
	return "it is uploading"
}

// Stuck returns the error of a tiered partition whose last turn has failed on a lost object that its disk cannot replace, or nil (S18).
// For a partition whose log is damaged, it may return an upload.DamageError.
func (r *Runner) Stuck(id partition.ID) (err error) {
	if err := r.stoppedByDamage(id); err != nil {
		return err
	}
	r.mu.Lock()
	e := r.entries[id]
	if e != nil && !e.running && e.inbox.backup == nil && e.state == upload.Idle && object.Lost(e.err) {
		err = e.err
	}
	r.mu.Unlock()
	if err == nil {
		return nil
	}
	if v, refusal := e.leader.View(); refusal != nil || !v.Head.IsTiered() || e.leader.Start() <= v.Head.LogStart {
		return nil
	}
	return err
}

// blocker returns the oldest open transaction of a partition.
func blocker(e *entry) (first partition.OpenTransaction, ok bool) {
	for _, t := range e.leader.OpenTransactions() {
		if !ok || t.FirstOffset < first.FirstOffset {
			first, ok = t, true
		}
	}
	return first, ok
}

// Again reports that the head with a sequence number refers to a lost object. If the node leads the partition, the next head replaces the
// chunks that the disk has whole. Local retention stops until then, and a tiered log does not wait for a backup.
func (r *Runner) Again(id partition.ID, sequence int64) {
	if r.changed.Swap(false) {
		r.list()
	}
	r.mu.Lock()
	e := r.entries[id]
	r.mu.Unlock()
	if e == nil {
		return
	}
	_ = e.leader.ReleaseLocal(0) // the turn may be long in coming; it repeats this, and reports a failure
	r.mu.Lock()
	defer r.mu.Unlock()
	if !e.gone {
		e.inbox.again, e.inbox.check = max(e.inbox.again, sequence), true
		r.expect(e)
	}
}
