package runner

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/tier/upload"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

const (
	// A partition that waits for a transaction, for its leadership or for the owner looks again after these pauses.
	firstWait, lastWait = 20 * time.Millisecond, time.Second
	// lastRetryTicks is the longest pause after a failure; the first is a tick.
	lastRetryTicks = 30
	// lastPollTicks is the longest time between two looks at a log that grows slowly.
	lastPollTicks = 16
	// turnSteps ends a turn that uploads little.
	turnSteps = 8
	// snapshotPatience is how long a failing partition keeps the files that the cleaner has replaced.
	snapshotPatience = 5 * time.Minute
	warnEvery        = 5 * time.Minute
)

// outcome is how a turn ended.
type outcome struct {
	upload.Result
	err      error
	fresh    bool // Change is to be sent
	ends     bool // and ends tiering
	waits    bool // for something that no event announces
	hw       int64
	filling  bool // the log will soon have a full chunk
	uploaded Totals
}

func isNotLeader(err error) bool { return errors.Is(err, upload.ErrNotLeader) }

// enqueue asks for a turn, and ends a pause. The caller holds mu.
func (r *Runner) enqueue(e *entry) {
	e.stopTimer()
	if e.queued || e.gone {
		return
	}
	if e.queued = true; !e.running {
		r.queue = append(r.queue, e)
		r.startWorkers()
	}
}

func (e *entry) stopTimer() {
	if e.timer != nil {
		e.timer.Stop()
		e.timer = nil
	}
}

// startWorkers starts workers for the queue. They end when it is empty. The caller holds mu.
func (r *Runner) startWorkers() {
	for n := len(r.queue); n > 0 && r.workers < r.o.Workers && r.ctx != nil && r.ctx.Err() == nil; n-- {
		r.workers++
		r.wg.Go(r.work)
	}
}

func (r *Runner) work() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for len(r.queue) > 0 && r.ctx.Err() == nil {
		e := r.queue[0]
		r.queue[0], r.queue = nil, r.queue[1:]
		if e.queued = false; e.gone {
			continue
		}
		in, stuck := e.inbox, e.err != nil && time.Since(e.errSince) > snapshotPatience
		e.inbox, e.running = inbox{}, true
		r.mu.Unlock()
		out := r.turn(r.ctx, e, in)
		if out.err != nil && stuck {
			e.p.Pause()
		}
		r.mu.Lock()
		e.running = false
		r.after(e, &out)
	}
	r.workers--
}

// turn does what was asked of a partition, and its next steps.
func (r *Runner) turn(ctx context.Context, e *entry, in inbox) (out outcome) {
	out.hw = e.leader.HighWatermark()
	if out.err = e.receive(in); out.err != nil {
		return out
	}
	r.noteOldest(e)
	var checkErr error // it stops no step, since one may end tiering
	if e.checking {
		checkErr = e.p.Check(ctx)
		e.checking, e.releasing = checkErr != nil, checkErr == nil
	}
	for range turnSteps {
		if r.step(ctx, e, &out); out.err != nil || out.State != upload.More || out.uploaded.Bytes > int64(r.upload.ChunkBytes/4) {
			break
		}
	}
	if out.err == nil && out.State == upload.Idle {
		out.err = checkErr
	}
	if e.releasing && out.State != upload.Proposed && !isNotLeader(out.err) {
		offset, ok, err := e.p.Removable(ctx)
		if ok || errors.Is(err, upload.ErrOnlyCopy) { // the next retention check looks again
			r.setHeld(e, err)
			err = e.leader.ReleaseLocal(offset) // 0 takes an earlier release back
			ok = err == nil
		}
		e.releasing, out.waits = !ok, out.waits || !ok
		if out.err == nil {
			out.err = err
		}
	}
	if v, err := e.leader.View(); err == nil && out.State == upload.Idle {
		out.filling = v.Policy.Uploads() && !v.Compact && e.p.Backlog(v) >= int64(r.upload.ChunkBytes/4)
		r.noteOldest(e)
	}
	return out
}

// setHeld records why local retention has stopped, or nil.
func (r *Runner) setHeld(e *entry, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil && e.held == nil {
		e.heldSince = time.Now()
		r.o.Logger.Warn("keeping the only copy of records", "partition", e.ID.String(), "error", err)
	}
	e.held = err
}

// receive passes requests on to the partition. It returns the refusal of a head.
func (e *entry) receive(in inbox) error {
	if in.again > 0 {
		e.p.Again(in.again)
		// The disks may have the only copy, and the last turn may have released it. Removable follows the steps, and reports a failure.
		_ = e.leader.ReleaseLocal(0)
		e.releasing = true
	}
	if in.backup != nil {
		e.done = in.backup
		e.p.Backup()
	}
	e.checking = e.checking || in.check
	if in.hurry && !in.resolved && !e.releasing { // one head after another would leave no turn for the release
		e.p.Hurry()
	}
	if !in.resolved {
		return nil
	}
	if e.p.Resolve(in.outcome); in.outcome != nil {
		e.sent = metadata.HeadChange{}
	}
	e.releasing = true
	return in.outcome
}

func (r *Runner) step(ctx context.Context, e *entry, out *outcome) {
	if out.Result, out.err = e.p.Step(ctx); out.Bytes > 0 {
		out.uploaded.Bytes, out.uploaded.Chunks = out.uploaded.Bytes+out.Bytes, out.uploaded.Chunks+1
	}
	switch out.State {
	case upload.Reached:
		if e.done != nil {
			e.done(e.ID, out.Head)
		}
		e.done, out.State = nil, upload.More
	case upload.Proposed:
		// Otherwise it is in flight, or committed and soon visible.
		out.fresh, out.waits, e.sent = out.Change != e.sent, out.Change == e.sent, out.Change
		if v, err := e.leader.View(); err == nil {
			out.ends = v.Head.IsTiered() && !out.Change.Tiered
		}
	case upload.Blocked, upload.Early:
		out.waits = true
	}
}

// after schedules what follows a turn. The caller holds mu.
func (r *Runner) after(e *entry, out *outcome) {
	r.totals.Bytes, r.totals.Chunks = r.totals.Bytes+out.uploaded.Bytes, r.totals.Chunks+out.uploaded.Chunks
	if e.gone || isNotLeader(out.err) || r.ctx.Err() != nil {
		r.remove(e)
		e.p.Pause()
		return
	}
	e.state, e.notReady = out.State, errors.Is(out.err, upload.ErrNotReady)
	asked := e.inbox.backup != nil || e.inbox.check
	if out.fresh {
		r.proposals = append(r.proposals, proposal{e: e, change: out.Change, alone: out.ends, since: time.Now()})
	}
	finished := !asked && !e.p.HasGoal() && !e.checking
	damaged := errors.Is(out.err, partition.ErrCorrupt) // the heads of others do not wait for a repair
	if out.State == upload.Proposed || finished || damaged {
		r.settle(e)
	}
	pause := r.nextPause(e, out)
	switch {
	case e.queued:
		r.queue = append(r.queue, e)
	case pause > 0:
		var timer *time.Timer
		timer = time.AfterFunc(pause, func() {
			r.mu.Lock()
			defer r.mu.Unlock()
			if e.timer == timer {
				r.enqueue(e)
			}
		})
		e.timer = timer
	case out.State == upload.More:
		r.enqueue(e)
	}
}

// nextPause records the result of a turn, and returns when to try again without being asked, or 0. The caller holds mu.
func (r *Runner) nextPause(e *entry, out *outcome) time.Duration {
	switch {
	case e.notReady && !e.p.HasGoal() && !e.checking: // poll finds it
		e.seenEnd, e.pause = -1, 0
		r.Changed()
	case e.notReady || overtaken(out.err):
		e.pause = min(max(2*e.pause, firstWait), lastWait)
	case out.err != nil:
		r.totals.Failures++
		r.setError(e, out.err)
		e.pause = min(max(2*e.pause, r.o.Tick), lastRetryTicks*r.o.Tick)
		return e.pause/2 + rand.N(e.pause/2+1)
	case out.waits && !out.fresh:
		r.setError(e, nil)
		longest := lastWait
		if out.State == upload.Idle { // it waits for the owner, which costs requests
			longest = max(longest, lastRetryTicks*r.o.Tick)
		}
		e.pause = min(max(2*e.pause, firstWait), longest)
	case out.fresh: // a head that is refused again and again remains a failure
		return 0
	default:
		r.setError(e, nil)
		if e.pollTicks = min(2*e.pollTicks+1, lastPollTicks); out.filling || out.uploaded.Chunks > 0 {
			e.pollTicks = 0
		}
		e.seenEnd, e.pollAt, e.pause = out.hw, time.Now().Add(time.Duration(e.pollTicks)*r.o.Tick), 0
	}
	return e.pause
}

// overtaken reports whether a head was refused because of metadata that this node is about to apply.
func overtaken(err error) bool {
	return errors.Is(err, metadata.ErrHeadEpoch) || errors.Is(err, metadata.ErrHeadSequence) || errors.Is(err, metadata.ErrHeadUnknown)
}

// setError records the failure of a partition, or its end, and logs what is news about the node. The caller holds mu.
func (r *Runner) setError(e *entry, err error) {
	now := time.Now()
	switch {
	case err != nil && e.err == nil:
		r.failing, e.errSince = r.failing+1, now
	case err == nil && e.err != nil:
		r.failing--
	}
	e.err = err
	switch {
	case err != nil && (r.lastWarning.IsZero() || now.Sub(r.lastWarning) >= warnEvery):
		r.lastWarning, r.warned = now, true
		r.o.Logger.Warn("cannot upload to the store", "partition", e.ID.String(), "partitions", r.failing, "error", err)
	case r.failing == 0 && r.warned && !e.gone:
		r.warned = false
		r.o.Logger.Info("uploads to the store work again")
	}
}
