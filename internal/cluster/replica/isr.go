package replica

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/replica/core"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/pause"
)

const (
	// isrEvery is how often the ISRs of the partitions that this node leads are checked. A follower that has
	// caught up does not wait for it.
	isrEvery = 100 * time.Millisecond
	// While all nodes answer and nothing is proposed, a check only looks for lag, which takes seconds to matter.
	// It then waits calmPerReplica for each replica, but at most calmMost.
	calmPerReplica = 200 * time.Microsecond
	calmMost       = 500 * time.Millisecond
	// isrTimeout bounds one call to the controller. After it the outcome is unknown.
	isrTimeout = 2 * time.Second
	// isrBatch bounds the number of proposals in one call.
	isrBatch = 2000
	// ownGap is the delay between two checks that indicates that this process was paused, which can make
	// followers seem silent.
	ownGap = 200 * time.Millisecond
)

func (s *Set) kickISR() { poke(s.isr) }

func (s *Set) since() int64 { return time.Since(s.started).Milliseconds() }

// runISR proposes changes of ISRs, one call at a time.
func (s *Set) runISR(ctx context.Context) {
	if s.o.ChangeISR == nil {
		return
	}
	t := pause.NewTicker(isrEvery)
	defer t.Stop()
	last := time.Now()
	var calmUntil time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-t.C:
		case <-s.isr:
			calmUntil = time.Time{}
		}
		gap := time.Since(last)
		if gap < ownGap {
			gap = 0
		}
		if s.watchPace(gap > 0) || gap > 0 || time.Now().After(calmUntil) || !s.allAnswer() {
			calmUntil = time.Now().Add(s.changeISRs(ctx, gap.Milliseconds()))
		}
		last = time.Now() // the duration of the call is not a gap: acks were received meanwhile
	}
}

// allAnswer reports whether every node with a follower has answered recently, or is fenced and needs no watching.
func (s *Set) allAnswer() bool {
	im := s.throttles.image.Load()
	return !slices.ContainsFunc(s.allSenders(), func(x *sender) bool {
		return x.silent() && (im == nil || im.Broker(x.node) == nil || !im.Broker(x.node).Fenced)
	})
}

type proposalOf struct {
	r *Replica
	p *core.Proposal
}

// changeISRs checks all ISRs and proposes their changes. It returns how long the next check may wait.
func (s *Set) changeISRs(ctx context.Context, gapMs int64) (calm time.Duration) {
	now, replicas := s.nowMs(), s.All()
	var all []proposalOf
	for _, r := range replicas {
		if p := r.tick(now, gapMs, s.pace.slow); p != nil {
			all = append(all, proposalOf{r, p})
		}
	}
	if len(all) == 0 {
		return min(time.Duration(len(replicas))*calmPerReplica, calmMost)
	}
	for some := range slices.Chunk(all, isrBatch) {
		s.propose(ctx, some)
	}
	return 0
}

func (s *Set) propose(ctx context.Context, some []proposalOf) {
	changes := make([]metadata.ISRChange, len(some))
	for i, x := range some {
		changes[i] = metadata.ISRChange{TopicID: x.r.id.Topic, Partition: x.r.id.Partition, LeaderEpoch: x.p.LeaderEpoch,
			PartitionEpoch: x.p.PartitionEpoch, ISR: x.p.ISR, BrokerEpochs: x.p.BrokerEpochs, Lost: x.p.Lost, Resign: x.p.Resign, HandOver: x.p.HandOver, To: x.p.To,
			Yield: x.p.Yield, Withdrawn: x.p.Withdrawn}
	}
	ctx, cancel := context.WithTimeout(ctx, isrTimeout)
	defer cancel()
	results, err := s.o.ChangeISR(ctx, changes)
	if err == nil && len(results) != len(some) {
		err = errors.New("the number of outcomes differs from the number of changes")
	}
	if err != nil {
		s.log.Debug("ISR changes: outcome unknown", "changes", len(some), "error", err)
	}
	for i, x := range some {
		if err == nil && results[i] != nil && definite(results[i]) {
			s.log.Debug("ISR change refused", "partition", x.r.id.String(), "isr", x.p.ISR, "error", results[i])
			x.r.refusedISR(x.p)
		}
	}
}

// definite reports whether a refusal ends a proposal. One because of a stale epoch does not: the metadata
// will show the outcome.
func definite(err error) bool {
	return errors.Is(err, metadata.ErrISRChangeRefused)
}
