package mirror

import (
	"context"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/group/copied"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/remote/mirror/round"
	"github.com/chronik-io/chronik/internal/uuid"
)

func (r *runner) runRounds(ctx context.Context) {
	failing := false
	for ctx.Err() == nil {
		began := time.Now()
		r.runRound(ctx)
		if err := r.status.Load().Err; ctx.Err() == nil && failing != (err != nil) {
			if failing = !failing; failing {
				r.o.Logger.Warn("rounds of offsets are incomplete", "error", err)
			} else {
				r.o.Logger.Info("rounds of offsets are complete again")
			}
		}
		_ = pause.For(ctx, max(r.o.Interval-time.Since(began), r.o.Interval/5))
	}
}

// runRound runs a round. It gives up the turn after each step, so that the last round of a promotion can replace it.
func (r *runner) runRound(ctx context.Context) {
	for first, wait := true, pollMin; r.takeTurn(ctx); first = false {
		before := r.machine.Step()
		if first {
			r.machine.Begin(r.nowMs(), r.nextNumber(), r.partitions(ctx, nil))
		} else {
			r.step(ctx, nil)
		}
		status, next := r.machine.Status(), r.machine.Step()
		r.status.Store(&status)
		r.endTurn()
		if next == round.Idle {
			return
		}
		if next == before {
			_ = pause.For(ctx, wait)
			wait = min(2*wait, pollMax)
		}
	}
}

// lastRound runs the last round for some topics. The caller holds the turn.
func (r *runner) lastRound(ctx context.Context, ids []uuid.UUID) round.Outcome {
	r.machine.BeginLast(r.nowMs(), r.nextNumber(), r.partitions(ctx, ids))
	for r.machine.Step() != round.Idle {
		r.step(ctx, ids)
	}
	return r.machine.Outcome()
}

func (r *runner) nextNumber() copied.Round {
	r.sequence++
	return copied.Round{Term: r.o.Term, Sequence: r.sequence}
}

// step does the next step of the running round, if there is one. only is nil, or has the topics of a last round.
func (r *runner) step(ctx context.Context, only []uuid.UUID) {
	m := r.machine
	short, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	switch m.Step() {
	case round.ReadStarts:
		_, origins := r.pinned(m.Topics())
		m.Starts(r.o.Source.Starts(short, origins))
	case round.ReadOffsets:
		ids, _ := r.pinned(m.Topics())
		err := r.readGroups(ctx, ids, m.AddGroups)
		r.readShares(ctx, err == nil)
		m.OffsetsRead(err)
	case round.ReadEnds:
		_, origins := r.pinned(m.Topics())
		ends, err := r.o.Source.Ends(short, origins)
		m.Ends(r.nowMs(), ends, err)
	case round.Wait:
		partitions := r.partitions(short, only)
		m.Progress(r.nowMs(), partitions)
	case round.Write:
		m.Written(r.o.Offsets.Store(ctx, m.Request()))
	case round.MoveStarts:
		m.Moved(r.moveStarts(short, m.LogStarts()))
		if only == nil {
			r.shareRoundEnded(ctx)
		}
	}
}
