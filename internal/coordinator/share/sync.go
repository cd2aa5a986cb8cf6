package share

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/coordinator/share/queue"
	"github.com/chronik-io/chronik/internal/coordinator/share/state"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/pause"
)

const (
	// maxLoads bounds the loads in flight, whose results can be large.
	maxLoads = 256
	// A fetch starts a check if the last one is older than checkAfter, and also waits for it if
	// that is older than distrustAfter (Q35). The shortest session timeout that a group may have by
	// default is longer.
	checkAfter    = 10 * time.Second
	distrustAfter = 30 * time.Second
	// retryPause follows a call that has failed. The client of the coordinator retries faster itself.
	retryPause = 100 * time.Millisecond
)

// State reaches the share coordinators. state.Client implements it.
type State interface {
	Read(ctx context.Context, k state.Key, leaderEpoch int32) (state.State, error)
	ReadRewound(ctx context.Context, k state.Key, leaderEpoch int32, to state.Rewind) (state.State, error)
	Summary(ctx context.Context, k state.Key) (state.State, error)
	Write(ctx context.Context, k state.Key, stateEpoch, leaderEpoch int32, start int64, ranges []queue.Range) error
}

// syncState is what a share partition knows of its coordinator. Every call that succeeds is a
// check: it proves that the state had not been reset when the call began.
type syncState struct {
	syncing    bool // a goroutine runs sync
	group      config.ShareGroup
	stateEpoch int32
	asked      uint64 // number of the last check that a fetch asked for
	checked    uint64 // number of the last one that has succeeded
	checkedMs  int64  // when that began
}

// use prepares the partition for a fetch. first says that the session has not fetched it before.
// It returns the number of a check that the fetch must wait for, or 0.
func (p *sharePartition) use(g *config.ShareGroup, first bool) (check uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.usedMs, p.group = p.q.nowMs(), *g
	if p.machine != nil {
		p.machine.Configure(machineSettings(g))
	}
	age := time.Duration(p.usedMs-p.checkedMs) * time.Millisecond
	if !first && age < checkAfter {
		return 0
	}
	p.asked++
	p.startSync()
	if first || age >= distrustAfter {
		return p.asked
	}
	return 0
}

// startSync makes sure that sync is running. The caller holds mu.
func (p *sharePartition) startSync() {
	if !p.syncing && p.err == nil {
		p.syncing = true
		p.q.calls.Go(p.sync)
	}
}

// call is one call to the coordinator.
type call struct {
	load    bool
	taken   bool // write came from the machine; otherwise it is empty
	write   queue.Write
	check   uint64
	beganMs int64
}

// sync loads, writes and checks the state, one call at a time, until nothing is left to do.
func (p *sharePartition) sync() {
	failing := false
	for c, ok := p.nextCall(); ok; c, ok = p.nextCall() {
		var err error
		if c.load {
			err = p.load()
		} else {
			err = p.q.o.State.Write(p.q.ctx, p.stateKey(), p.stateEpoch, p.epoch, c.write.Start, c.write.Ranges)
		}
		if final := finalError(err, c.load); final != nil {
			p.close(final)
			continue
		}
		p.finish(c, err)
		if err != nil && !failing && p.q.ctx.Err() == nil {
			p.q.warn("cannot reach the state of a share partition, retrying", p, err)
		}
		if failing = err != nil; failing {
			_ = pause.For(p.q.ctx, retryPause)
		}
	}
}

func (p *sharePartition) stateKey() state.Key {
	return state.Key{Group: p.key.group, Topic: p.key.Topic, Partition: p.key.Partition}
}

func (p *sharePartition) nextCall() (c call, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	c = call{load: p.machine == nil, check: p.asked, beganMs: p.q.nowMs()}
	if p.serving() {
		if c.write, c.taken = p.machine.TakeWrite(); !c.taken {
			c.write.Start = state.NoOffset
		}
	}
	p.syncing = p.err == nil && (c.load || c.taken || p.checked < p.asked)
	return c, p.syncing
}

// finalError returns the error with which a call's error closes the partition, or nil if the call
// has succeeded or is to be repeated.
func finalError(err error, load bool) error {
	switch {
	case err == nil:
		return nil
	case !load && state.Fenced(err):
		return errReload
	case errors.Is(err, state.ErrNotInitialized):
		return errNoState
	case state.Fenced(err), errors.Is(err, replica.ErrNotLeader):
		return replica.ErrNotLeader
	case errors.Is(err, state.ErrForeignTopic), load && !statelog.Retriable(err) && !errors.Is(err, replica.ErrHighWatermarkUnknown):
		return fmt.Errorf("%w: %v", ErrLoad, err) // without the code of the cause, which clients do not expect
	}
	return nil
}

func (p *sharePartition) finish(c call, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	outcome := queue.Unknown
	if err == nil {
		outcome, p.checked, p.checkedMs = queue.Written, c.check, c.beganMs
	}
	if c.taken {
		p.machine.Finish(outcome)
	}
	p.notify()
}

// load reads the stored state, and gives a new share partition its start offset (Q1).
func (p *sharePartition) load() error {
	select {
	case p.q.loads <- struct{}{}:
		defer func() { <-p.q.loads }()
	case <-p.q.ctx.Done():
		return statelog.ErrNotAvailable
	}
	stored, limit, err := p.readState()
	if err != nil {
		return err
	}
	p.mu.Lock()
	group := p.group
	p.mu.Unlock()
	machine, err := queue.New(machineSettings(&group), stored.Start, stored.Ranges)
	if err != nil {
		return err
	}
	p.warnIfAhead(machine.End(), limit)
	if stored.Start == state.NoOffset {
		offset, err := p.firstOffset(group.Reset)
		if err != nil {
			return err
		}
		if err := p.q.confirm(p.q.ctx, p, time.Now().Add(confirmWait)); err != nil { // a deposed leader's log ends earlier
			return statelog.Unavailable(err)
		}
		machine.Begin(offset)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.machine, p.stateEpoch = machine, stored.StateEpoch
	return nil
}

// warnIfAhead warns if the stored state reaches beyond the log although Q39 was applied: after a reset, or with a coordinator of an earlier
// release. New records at these offsets count as done.
func (p *sharePartition) warnIfAhead(end, logEnd int64) {
	if end > logEnd {
		p.q.o.Logger.Warn("share group is ahead of the log and will skip new records: stop its members and reset its offsets",
			"group", p.key.group, "topic", p.replica.Topic(), "partition", p.key.Partition, "log_end", logEnd, "skips_until", end)
	}
}

// firstOffset applies share.auto.offset.reset.
func (p *sharePartition) firstOffset(reset config.OffsetReset) (int64, error) {
	r := p.replica
	if reset.Kind == config.ResetEarliest {
		return r.LogStart(), nil
	}
	if err := r.CheckHighWatermark(); err != nil {
		return 0, err
	}
	end := r.HighWatermark()
	if reset.Kind != config.ResetByDuration {
		return end, nil
	}
	found, err := p.offsetForTime(max(time.Now().Add(-reset.Ago).UnixMilli(), 0))
	if err != nil || found.Offset < 0 {
		return end, err
	}
	return min(found.Offset, end), nil
}
