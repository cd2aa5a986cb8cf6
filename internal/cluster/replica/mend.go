package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/replica/core"
	"github.com/chronik-io/chronik/internal/meta/holders"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// This file repairs a damaged leader that cannot resign, from the other replicas or the store (F8).
// Package holders decides who supplies what.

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
	holders atomic.Pointer[chronikapi.Holders] // as the last attempt found them
	noRoom  atomic.Bool
	count   atomic.Int64

	found                   atomic.Pointer[found] // by the last search
	searchWanted, searching atomic.Bool
	unfit                   atomic.Bool // the log has refused batches from the store

	mu      sync.Mutex // held during a repair, plan or discard; first in the lock order. Guards the rest
	nextMs  int64      // of the next attempt, on the set's clock
	quietMs int64      // failures are not logged before then
}

// forget ends the state of a replica that is intact, or does not lead.
func (m *mendState) forget() {
	m.holders.Store(nil)
	m.found.Store(nil)
	m.noRoom.Store(false)
	m.unfit.Store(false)
}

// Holders returns who else has the damaged offsets of a leader. It is zero until they have been asked.
func (r *Replica) Holders() chronikapi.Holders {
	if h := r.mending.holders.Load(); h != nil {
		return *h
	}
	return chronikapi.Holders{}
}

// NeedsOperator reports whether a leader cannot get past its damage by itself, now or later.
func NeedsOperator(h chronikapi.Holders) bool {
	return h.Remedy == chronikapi.RemedyRecopy || h.Remedy == chronikapi.RemedyDiscard
}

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
				r.mending.forget()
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
	d.publish()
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
		r.set.log.Warn("repaired damaged segments", "partition", r.id.String(), "topic", r.Topic(), "segments", replaced,
			"donors", d.used, "from_store", d.usedStore)
	}
	if d.usedStore && loss == nil && (replaced > 0 || err == nil) {
		r.set.elsewhere.noteRepair(r)
	}
	if d.usedStore && errors.Is(err, partition.ErrBadBatch) { // repeating it would keep the operator waiting for ever
		r.mending.unfit.Store(true)
	}
	changed := replaced > 0
	unrepaired := errors.Is(err, partition.ErrNoDonor) || partition.LacksSpace(err)
	if unrepaired && d.found.maySkip() {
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

// donors are the other holders of the offsets during one repair, plan or discard. It implements partition.Donors.
type donors struct {
	r       *Replica
	view    *core.View
	goal    int64       // the clean point that the followers work towards
	answers []core.Copy // the latest of each node
	used    []int32     // the nodes that have supplied a patch

	found     *found // copies outside the replicas; nil until a search has covered the damage
	discards  bool   // it serves a plan or a discard
	usedStore bool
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
	if f := r.mending.found.Load(); f.covers(d.view.LeaderEpoch, r.damagedRanges()) {
		d.found = f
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

// decide returns who has some ranges. Its holdings begin with those of the replicas, of which it returns the number.
func (d *donors) decide(ranges ...holders.Range) (_ holders.Answer, replicas int) {
	log := d.r.describe()
	own := holders.Leader{Verbatim: log.Verbatim, Clean: log.Clean, Compacts: log.Compacts}
	var holdings []chronikapi.Holding
	var kept []holders.Range
	for _, x := range ranges {
		kept = append(kept, holders.Range{From: max(x.From, log.Start), To: x.To})
		for _, p := range d.pieces(partition.Span(x)) {
			if p.Prospect == core.Lost {
				continue
			}
			own.Waits = own.Waits || p.Prospect != core.Repairable
			holdings = append(holdings, chronikapi.Holding{From: p.From, To: p.To, Holder: chronikapi.HolderReplica,
				State: replicaStates[p.Prospect], Name: strconv.Itoa(int(p.Node))})
		}
	}
	replicas = len(holdings)
	if d.found != nil {
		for i := range d.found.copies {
			holdings = append(holdings, d.holdingOf(&d.found.copies[i], own))
		}
	}
	return holders.Decide(kept, holdings), replicas
}

var replicaStates = map[core.Prospect]string{
	core.Unanswered: chronikapi.HoldingUnknown,
	core.Later:      chronikapi.HoldingSoon,
	core.Repairable: chronikapi.HoldingSupplies,
}

// publish makes the answer for the remaining damage visible, and asks for a search if one is due.
func (d *donors) publish() {
	m, ranges := &d.r.mending, d.r.damagedRanges()
	answer, _ := d.decide(ranges...)
	searched := d.found.covers(d.view.LeaderEpoch, ranges)
	due := !answer.Repairable()
	if searched {
		due = time.Now().After(d.found.next)
	}
	if due && d.r.set.mends() {
		m.searchWanted.Store(true)
	}
	if !searched && answer.Any(holders.Lost) { // nothing is lost before all were asked
		m.holders.Store(nil)
		return
	}
	report := answer.Report()
	m.holders.Store(&report)
}

// Offer implements partition.Donors.
func (d *donors) Offer(s partition.Span) bool {
	answer, _ := d.decide(holders.Range(s))
	return answer.Repairable()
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
		answer, replicas := d.decide(holders.Range(s))
		pieces := d.pieces(s)
		if len(answer.Parts) == 0 || len(pieces) == 0 || pieces[0].From != s.From {
			return partition.Patch{}, partition.ErrOutOfRange // the log start has moved
		}
		part, p := answer.Parts[0], pieces[0]
		switch {
		case part.Prospect == holders.Lost:
			return partition.Patch{Next: part.To, Lost: true}, nil
		case part.Prospect != holders.Repairable:
			return partition.Patch{}, errors.Join(fmt.Errorf("%w: %s", partition.ErrNoDonor, obstacle(answer, part)), failed)
		case part.Holding >= replicas:
			return d.fetchStored(ctx, &d.found.copies[part.Holding-replicas], part)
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

// obstacle says why a part can neither be repaired now nor be discarded.
func obstacle(a holders.Answer, p holders.Part) string {
	h, offsets := a.HolderOf(p), fmt.Sprintf("offsets %d to %d", p.From, p.To-1)
	switch {
	case h.Holder == chronikapi.HolderStore && p.Prospect == holders.Unanswered:
		return fmt.Sprintf("the object store has not answered, and may have %s: see chronikctl store status", offsets)
	case h.Holder == chronikapi.HolderStore:
		return fmt.Sprintf("the object store has %s, and is about to serve them", offsets)
	case p.Prospect == holders.Unanswered:
		return fmt.Sprintf("node %s has not answered, and may have %s", h.Name, offsets)
	}
	return fmt.Sprintf("node %s can supply %s once it has caught up and compacted its log", h.Name, offsets)
}
