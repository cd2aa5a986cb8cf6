package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/replica/core"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// This file repairs a damaged leader that cannot resign, from the other replicas (F8).

const (
	// mendEvery is the interval between attempts. A failed one is followed by a pause of mendPause times its duration.
	mendEvery = time.Second
	mendPause = 4
	// describeTimeout bounds a request for a description, donateTimeout one for batches: the donor may have to scan a segment.
	describeTimeout = 3 * time.Second
	donateTimeout   = 2 * time.Minute
)

// mendState is a replica's state of repairs and discards.
type mendState struct {
	noDonor atomic.Bool
	noRoom  atomic.Bool
	count   atomic.Int64

	mu      sync.Mutex // held during a repair, plan or discard; first in the lock order. Guards the rest
	nextMs  int64      // of the next attempt, on the set's clock
	quietMs int64      // failures are not logged before then
}

// lacksDonor reports whether the last attempt found a range that no replica can supply, now or later.
func (r *Replica) lacksDonor() bool { return r.mending.noDonor.Load() }

// Mends returns how many repairs and discards have changed the log since the start. Options.Retried is called after each.
func (r *Replica) Mends() int64 { return r.mending.count.Load() }

// mends reports whether the metadata.version allows repairs and discards.
func (s *Set) mends() bool {
	im := s.throttles.image.Load()
	return im != nil && im.Cluster().MetadataVersion >= metadata.RepairVersion
}

// runMending repairs the damaged partitions that this node leads, one at a time.
func (s *Set) runMending(ctx context.Context) {
	every(ctx, mendEvery, func() {
		for _, r := range s.All() {
			switch {
			case r.corruptAt.Load() == 0 || !r.leads.Load() || ctx.Err() != nil:
				r.mending.noDonor.Store(false)
				r.mending.noRoom.Store(false)
			case r.mending.mu.TryLock():
				r.tryMend(ctx)
				r.mending.mu.Unlock()
			}
		}
	})
}

// tryMend makes an attempt if one is due. mending.mu is held.
func (r *Replica) tryMend(ctx context.Context) {
	m, began := &r.mending, r.set.since()
	if began < m.nextMs {
		return
	}
	d, err := r.findDonors(ctx)
	if err != nil || len(d.view.ISR) > 1 { // it resigns, or the others leave the ISR
		return
	}
	if r.set.mends() {
		err = r.mend(ctx, d, nil)
	}
	m.noRoom.Store(partition.LacksSpace(err))
	m.noDonor.Store(slices.ContainsFunc(d.allPieces(), func(p core.Piece) bool { return p.Prospect == core.Lost && !r.inStore(p.From) }))
	if now := r.set.since(); err != nil && ctx.Err() == nil {
		if m.nextMs = now + mendPause*(now-began); now >= m.quietMs {
			m.quietMs = now + time.Minute.Milliseconds()
			r.set.log.Warn("cannot repair damaged partition", "partition", r.id.String(), "topic", r.Topic(), "error", err)
		}
	}
}

// mend replaces what it can of the damage, and gives up the ranges of loss, which may be nil. mending.mu is held.
func (r *Replica) mend(ctx context.Context, d *donors, loss *partition.Loss) error {
	replaced, err := partition.Mend(ctx, r.log, d, loss)
	if replaced > 0 && loss == nil {
		r.set.log.Warn("repaired damaged segments", "partition", r.id.String(), "topic", r.Topic(), "segments", replaced, "donors", d.used)
	}
	changed := replaced > 0
	if errors.Is(err, partition.ErrNoDonor) {
		moved, failed := r.log.SkipStoredDamage()
		changed, err = changed || moved, errors.Join(err, failed)
	}
	if changed || err == nil {
		r.recheck(ctx)
		err = cmp.Or(err, r.log.Fault())
	}
	if changed || err == nil {
		r.markLinks()
		r.mending.count.Add(1)
		if r.set.o.Retried != nil {
			r.set.o.Retried()
		}
	}
	return err
}

// inStore reports whether consumers can get an offset from the object store once it is gone from this disk.
func (r *Replica) inStore(offset int64) bool {
	h := r.head.Load()
	return h.IsTiered() && offset < h.End
}

// donors are the other replicas during one repair, plan or discard. It implements partition.Donors.
type donors struct {
	r       *Replica
	view    *core.View
	goal    int64       // the clean point that the followers work towards
	answers []core.Copy // the latest of each node
	used    []int32     // the nodes that have supplied a patch
}

// findDonors asks all other replicas to describe their logs.
func (r *Replica) findDonors(ctx context.Context) (*donors, error) {
	r.mu.Lock()
	d, err := &donors{r: r, view: r.view}, r.CheckLeader(-1)
	if r.leading != nil {
		d.goal = r.points().Clean
	}
	r.mu.Unlock()
	if err != nil || !r.set.mends() {
		return d, err
	}
	for _, m := range d.view.Members {
		if m.ID == r.set.o.NodeID {
			continue
		}
		if a, err := d.ask(ctx, m.ID, describeTimeout, MendRequest{}); err == nil { // the others count as core.Unanswered
			d.answers = append(d.answers, a.Copy)
		}
	}
	return d, ctx.Err()
}

func (d *donors) ask(ctx context.Context, node int32, timeout time.Duration, q MendRequest) (MendAnswer, error) {
	if d.r.set.o.Donate == nil {
		return MendAnswer{}, errors.ErrUnsupported
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	q.Topic, q.Partition, q.LeaderEpoch = d.r.id.Topic, d.r.id.Partition, d.view.LeaderEpoch
	return d.r.set.o.Donate(ctx, node, &q)
}

func (d *donors) pieces(s partition.Span) []core.Piece {
	own := d.r.describe()
	own.Goal = d.goal
	return core.PlanRepair(d.view, &own, d.answers, core.Range(s))
}

// allPieces returns the pieces of all known damage.
func (d *donors) allPieces() (all []core.Piece) {
	for _, x := range d.r.log.Damage() {
		all = append(all, d.pieces(partition.Span{From: x.From, To: x.To})...)
	}
	return all
}

// Offer implements partition.Donors.
func (d *donors) Offer(s partition.Span) bool {
	return !slices.ContainsFunc(d.pieces(s), func(p core.Piece) bool { return p.Prospect != core.Repairable })
}

// Fetch implements partition.Donors. Batches are judged by the description that comes with them.
func (d *donors) Fetch(ctx context.Context, s partition.Span) (partition.Patch, error) {
	var asked core.Piece
	var a MendAnswer
	var failed error
	for range 2 * len(d.view.Members) {
		if err := d.r.checkEpoch(d.view.LeaderEpoch); err != nil {
			return partition.Patch{}, err
		}
		pieces := d.pieces(s)
		if len(pieces) == 0 || pieces[0].From != s.From {
			return partition.Patch{}, partition.ErrOutOfRange // the log start has moved
		}
		p := pieces[0]
		switch {
		case p.Prospect == core.Lost:
			return partition.Patch{Next: p.To, Lost: true}, nil
		case p.Prospect != core.Repairable:
			return partition.Patch{}, errors.Join(fmt.Errorf("%w: %s", partition.ErrNoDonor, obstacle(p)), failed)
		case a.Next > s.From && p.Node == asked.Node && p.Settle == asked.Settle && p.To >= min(a.Next, asked.To):
			if p.Verbatim > 0 {
				d.r.compacts.Store(true) // pushes must carry the verbatim point
			}
			if !slices.Contains(d.used, p.Node) {
				d.used = append(d.used, p.Node)
			}
			return partition.Patch{Batches: a.Batches, Next: a.Next, Verbatim: p.Verbatim}, nil
		}
		asked = p
		d.answers = slices.DeleteFunc(d.answers, func(c core.Copy) bool { return c.Node == p.Node })
		if a, failed = d.ask(ctx, p.Node, donateTimeout, MendRequest{From: p.From, To: p.To, Settle: p.Settle}); failed == nil {
			d.answers = append(d.answers, a.Copy)
		}
	}
	return partition.Patch{}, errors.New("the other replicas changed on every attempt")
}

// obstacle says why a piece can neither be repaired now nor be discarded.
func obstacle(p core.Piece) string {
	if p.Prospect == core.Unanswered {
		return fmt.Sprintf("node %d has not answered, and may have offsets %d to %d", p.Node, p.From, p.To-1)
	}
	return fmt.Sprintf("node %d can supply offsets %d to %d once it has caught up and compacted its log", p.Node, p.From, p.To-1)
}
