package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/replica/core"
	"github.com/chronik-io/chronik/internal/meta/holders"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// This file gives up the damaged ranges that no donor can supply, at an operator's command (F9).

// Errors of Discard; match with errors.Is. Nothing was given up.
var (
	// ErrDiscardRefused is returned with the refusals of the current plan.
	ErrDiscardRefused = errors.New("cannot discard the damage")
	// ErrPlanChanged is returned when the current plan loses other records than the given one.
	ErrPlanChanged = errors.New("the damage has changed since the plan was made")
)

const (
	// withdrawTimeout is how long a follower may take to leave the ISR and ELR. That is checked every withdrawPoll.
	withdrawTimeout = 15 * time.Second
	withdrawPoll    = 20 * time.Millisecond
)

// DiscardPlan is what a discard gives up. Without ranges and refusals, there is no damage.
type DiscardPlan struct {
	LeaderEpoch  int32
	Ranges       []core.Range
	Transactions []CutTransaction
	Refusals     []string // why the discard is not allowed now
	// Holders says from where an operator can still get the ranges.
	Holders chronikapi.Holders
}

// covers reports whether another plan has the same ranges, and aborts no further transaction.
func (p *DiscardPlan) covers(o *DiscardPlan) bool {
	return p.LeaderEpoch == o.LeaderEpoch && slices.Equal(p.Ranges, o.Ranges) &&
		!slices.ContainsFunc(o.Transactions, func(t CutTransaction) bool {
			return t.Outcome == core.OutcomeUnknown && !slices.Contains(p.Transactions, t)
		})
}

// CutTransaction is a transaction that reaches into a discarded range.
type CutTransaction struct {
	ProducerID, FirstOffset int64
	Outcome                 core.Outcome
}

// PlanDiscard reads the whole log, asks the other replicas, and returns what Discard would give up. It returns ErrNotLeader.
func (r *Replica) PlanDiscard(ctx context.Context) (DiscardPlan, error) {
	r.mending.mu.Lock()
	defer r.mending.mu.Unlock()
	d, err := r.findDonors(ctx)
	if err != nil {
		return DiscardPlan{}, err
	}
	plan, _, err := d.plan(ctx)
	return plan, err
}

// plan implements PlanDiscard. The loss is nil unless there is something to discard, and no refusal.
func (d *donors) plan(ctx context.Context) (plan DiscardPlan, _ *partition.Loss, err error) {
	r := d.r
	plan.LeaderEpoch = d.view.LeaderEpoch
	if _, err := r.log.FindDamage(ctx, r.log.Start(), r.log.End()+1); err != nil || len(r.log.Damage()) == 0 {
		return plan, nil, err
	}
	r.noteFault()
	switch lacks := partition.MendLacksBytes(r.log); {
	case !r.set.mends():
		plan.Refusals = []string{fmt.Sprintf("metadata.version %d is not finalized", metadata.RepairVersion)}
		return plan, nil, nil
	case len(d.view.ISR) > 1:
		plan.Refusals = []string{"another replica is in sync and takes over, so the damage may be repaired without loss"}
		return plan, nil, nil
	case lacks > 0:
		plan.Refusals = []string{fmt.Sprintf("first free at least %d MiB on the disk of node %d, which has to rewrite a segment", (lacks-1)>>20+1, r.set.o.NodeID)}
		return plan, nil, nil
	}
	d.discards = true
	d.found = r.search(ctx)
	loss, err := partition.PlanLoss(ctx, r.log, d) // donors find their own damage only when they read
	if err != nil && !errors.Is(err, partition.ErrNoDonor) {
		return plan, nil, fmt.Errorf("plan discard in %s: %w", r.id, err)
	}
	if plan.Refusals = d.refusals(loss); len(plan.Refusals) > 0 {
		return plan, nil, nil
	}
	if err != nil {
		return plan, nil, err
	}
	lost, _ := d.decide(rangesOf(loss)...)
	plan.Holders = lost.Report()
	for _, s := range loss.Ranges {
		plan.Ranges = append(plan.Ranges, core.Range(s))
	}
	for _, t := range loss.Transactions {
		plan.Transactions = append(plan.Transactions, CutTransaction{t.ProducerID, t.FirstOffset, core.OutcomeOf(t.Open, t.Aborted, !t.Unknown)})
	}
	return plan, loss, nil
}

// refusals returns why the damage may not be discarded, with one reason for each holder. loss is nil if it could not be planned.
func (d *donors) refusals(loss *partition.Loss) (all []string) {
	answer, _ := d.decide(d.r.damagedRanges()...)
	named := map[string]bool{}
	for _, p := range answer.Parts {
		if p.Prospect == holders.Lost || p.Prospect == holders.Repairable {
			continue
		}
		if h := answer.HolderOf(p); !named[h.Holder+h.Name] {
			named[h.Holder+h.Name] = true
			all = append(all, obstacle(answer, p))
		}
	}
	// The loss decides, because a donor reports a lost list of aborted transactions only with the batches that need it.
	if len(all) > 0 || loss == nil || len(loss.Ranges) > 0 {
		return all
	}
	if d.usedStore {
		return []string{"the object store has the damaged records, so the leader repairs them without loss"}
	}
	return []string{"other replicas have all damaged records, so the leader repairs them without loss"}
}

// Discard gives up exactly the ranges of a plan, repairs all other damage, and has the followers rebuilt. It returns when that is durable
// on this node. After an error other than ErrDiscardRefused and ErrPlanChanged, some ranges may be gone; a new plan has the rest.
func (r *Replica) Discard(ctx context.Context, accepted DiscardPlan) error {
	r.mending.mu.Lock()
	defer r.mending.mu.Unlock()
	d, err := r.findDonors(ctx)
	if err != nil {
		return err
	}
	plan, loss, err := d.plan(ctx)
	switch {
	case err != nil:
		return err
	case len(plan.Refusals) > 0:
		return fmt.Errorf("%w: %s", ErrDiscardRefused, strings.Join(plan.Refusals, "; "))
	case !accepted.covers(&plan):
		return ErrPlanChanged
	case loss == nil:
		return nil
	}
	withdrawn := sync.OnceValue(func() error { return d.withdraw(ctx) })
	recorded := sync.OnceValue(func() error { return r.recordDiscard(ctx, loss) })
	loss.Confirm = func() error {
		if err := recorded(); err != nil {
			return err
		}
		return cmp.Or(withdrawn(), ctx.Err(), d.unchanged())
	}
	r.compacts.Store(true) // pushes must carry the verbatim point
	if err := r.mend(ctx, d, loss); partition.LacksSpace(err) {
		return fmt.Errorf("the discard is incomplete: free space on the disk of node %d, and repeat it: %w", r.set.o.NodeID, err)
	} else if err != nil {
		return fmt.Errorf("discard damage in %s: %w", r.id, err)
	}
	r.set.log.Warn("discarded damaged records", "partition", r.id.String(), "topic", r.Topic(), "ranges", plan.Ranges, "transactions", len(plan.Transactions))
	return nil
}

// recordDiscard counts a loss for the partition's mirror. It precedes the first gap, so that no crash leaves
// a copy that seems complete.
func (r *Replica) recordDiscard(ctx context.Context, loss *partition.Loss) error {
	elsewhere := r.set.elsewhere.get()
	if elsewhere == nil {
		return nil
	}
	return elsewhere.RecordDiscard(ctx, r.id, rangesOf(loss))
}

func rangesOf(loss *partition.Loss) (ranges []holders.Range) {
	for _, s := range loss.Ranges {
		ranges = append(ranges, holders.Range(s))
	}
	return ranges
}

// unchanged returns an error unless this node still leads the replicas that were asked.
func (d *donors) unchanged() error {
	if !d.r.StillLeads(d.view.LeaderEpoch) {
		return ErrNotLeader
	}
	for _, node := range d.r.followers() {
		if d.view.Member(node) == nil {
			return fmt.Errorf("node %d was added to the partition", node)
		}
	}
	return nil
}

// withdraw marks all followers for a rebuild, and waits until they have left the ISR and ELR. It precedes the first
// gap, so that no crash or clean election brings their logs back.
func (d *donors) withdraw(ctx context.Context) error {
	r := d.r
	counts := func(node int32) bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		return r.leading == nil || r.leading.Pending() || r.view.Counts(node)
	}
	for _, m := range d.view.Members {
		if m.ID == r.set.o.NodeID {
			continue
		}
		if _, err := d.ask(ctx, m.ID, withdrawTimeout, MendRequest{Withdraw: true}); err != nil {
			return fmt.Errorf("mark the log of node %d: %w", m.ID, err)
		}
		for began := time.Now(); counts(m.ID); time.Sleep(withdrawPoll) {
			if err := cmp.Or(ctx.Err(), r.checkEpoch(d.view.LeaderEpoch)); err != nil {
				return err
			}
			if time.Since(began) > withdrawTimeout {
				return fmt.Errorf("the controller has not taken node %d out of the ISR and ELR", m.ID)
			}
		}
	}
	return nil
}
