package replica

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/storage/partition"
)

// This file confirms damage, and ends the marks with their cause (F6, F7).

const (
	// recheckEvery is how often damaged ranges are read again.
	recheckEvery = time.Minute
	// surveyTime is the part of each faultEvery in which surveys begin to read a segment.
	surveyTime = faultEvery / 4
)

// damageChecks is the state of a replica's checks for damage.
type damageChecks struct {
	noDir  atomic.Bool // no file can be created in the log's directory
	wanted atomic.Bool // a survey is to begin

	mu        sync.Mutex // held during a recheck; guards the next two fields; before Replica.mu in the lock order
	checkedAt time.Time
	start     int64 // of the log at checkedAt

	// Owned by runRepairs.
	from, to int64 // what the running survey has left
	surveyed bool  // one has begun for the present damage
}

// knows reports whether a failed read from offset at has met a known range.
func (r *Replica) knows(at int64, err error) bool {
	return partition.KnownDamage(err) || slices.ContainsFunc(r.log.Damage(), func(d partition.Damage) bool { return d.From <= at && at < d.To })
}

// reread reads again what was reported as damaged. If that fails too, it finds the range and marks the replica.
func (r *Replica) reread(ctx context.Context, at int64) {
	defer r.reported.Store(false)
	time.Sleep(rereadAfter)
	to := r.log.End()                  // not the high watermark: records above it are pushed to followers too
	for scanned := at; scanned < to; { // after a gap, the cause is in a later segment
		_, _, next, err := r.log.ChecksumSome(0, max(at, r.log.Start()), to, reportBytes)
		if !errors.Is(err, partition.ErrCorrupt) || r.knows(next, err) {
			break
		}
		from := max(next, scanned)
		if scanned, err = r.log.FindDamage(ctx, from, from+1); err != nil || scanned <= from {
			r.checkFailed(ctx, err)
			break
		}
	}
	r.recheckIfDue(ctx)
}

// Survey has the whole log checked for damage in the background. It does not block.
func (r *Replica) Survey() { r.checks.wanted.Store(true) }

// survey continues that check. A damaged leader that cannot resign begins one, so that one remedy covers all its ranges.
func (r *Replica) survey(ctx context.Context, until time.Time) {
	c := &r.checks
	stuck := r.corruptAt.Load() != 0 && r.leads.Load()
	if stuck && !c.surveyed {
		r.Survey()
	}
	if c.surveyed = stuck; r.log != nil && c.from >= c.to && c.wanted.CompareAndSwap(true, false) {
		c.from, c.to = r.log.Start(), r.log.End()
	}
	for c.from < c.to && time.Now().Before(until) {
		from := max(c.from, r.log.Start())
		next, err := r.log.FindDamage(ctx, from, from+1)
		if c.from = next; err != nil || next <= from {
			r.checkFailed(ctx, err)
			c.to = 0
		}
	}
}

// recheckIfDue rechecks a log that has found or lost damage, and a damaged one after a trim and every minute.
func (r *Replica) recheckIfDue(ctx context.Context) {
	if r.log == nil {
		return
	}
	c, marked := &r.checks, r.corruptAt.Load() != 0
	due := marked != (r.log.Fault() != nil)
	if marked && !due {
		c.mu.Lock()
		due = c.start != r.log.Start() || time.Since(c.checkedAt) >= recheckEvery
		c.mu.Unlock()
	}
	if due {
		r.recheck(ctx)
	}
}

// recheck reads the damaged ranges again. It marks the replica if one is left, and ends all marks otherwise.
func (r *Replica) recheck(ctx context.Context) {
	c := &r.checks
	c.mu.Lock()
	defer c.mu.Unlock()
	generation := r.renewals.Load()
	c.checkedAt, c.start = time.Now(), r.log.Start()
	r.checkFailed(ctx, r.log.RecheckDamage(ctx))
	if fault := r.log.Fault(); fault != nil {
		r.checkDir()
		r.damaged(fault, generation)
	} else {
		c.noDir.Store(false)
		r.recovered()
	}
}

// checkDir notes whether a damaged log can be rebuilt in its directory.
func (r *Replica) checkDir() {
	if noDir := errors.Is(r.log.CheckDir(), partition.ErrCorrupt); r.checks.noDir.Swap(noDir) && !noDir {
		r.set.announce(r)
	}
}

// checkFailed logs why a check had no result, if so. The marks stay as they are.
func (r *Replica) checkFailed(ctx context.Context, err error) {
	if err != nil && ctx.Err() == nil && !errors.Is(err, partition.ErrDropped) && !errors.Is(err, partition.ErrCorrupt) {
		r.set.log.Warn("cannot check partition for damage", "partition", r.id.String(), "topic", r.Topic(), "error", err)
	}
}

// recovered ends the marks of a log that is intact again. A follower leaves ISR and ELR first: its leader may have sent the
// reset that rebuilds it, which an intact member must never get.
func (r *Replica) recovered() {
	r.mu.Lock()
	if r.corrupt == nil || r.following != nil && r.view.Counts(r.set.o.NodeID) {
		r.mu.Unlock()
		return
	}
	r.corrupt = nil
	r.corruptAt.Store(0)
	if r.following != nil && !r.log.Withdrawn() {
		r.following.Renewed()
	}
	if r.leading != nil {
		r.leading.Recovered()
		r.wantRepairs()
	}
	r.mu.Unlock()
	r.set.log.Info("partition is no longer damaged", "partition", r.id.String(), "topic", r.Topic())
	r.set.announce(r)
	r.markLinks()
	r.set.kickISR()
}
