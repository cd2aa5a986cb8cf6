package replica

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/holders"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// This file keeps what a damaged leader knows about copies of its offsets outside the replicas (F8).

const (
	// A search is repeated after searchEvery at the earliest. It reads the damaged ranges from the store,
	// so one in which all have answered is followed by a pause of searchPause times its duration.
	searchEvery = 10 * time.Second
	searchPause = 100
	// maxSearches bounds the searches that run at once.
	maxSearches = 8
	// releasePatience is how long a tiered log waits for its local start to pass the damage.
	releasePatience = 30 * time.Second
	// A node reports its last maxRepaired repairs from the store, for repairedFor.
	maxRepaired = 100
	repairedFor = time.Hour
)

// Elsewhere connects a set with the store, the backups and the sources of mirrors.
type Elsewhere interface {
	// Find returns what they have of the ranges, the preferred holder first. What cannot be checked is
	// part of the result.
	Find(ctx context.Context, q Search) []Copy
	// Release asks for a retention check of a tiered partition, which releases stored damage. It does not block.
	Release(partition.ID)
	// RecordDiscard durably counts ranges as a loss of the partition's mirror, if it has one.
	RecordDiscard(ctx context.Context, id partition.ID, ranges []holders.Range) error
}

// Search asks for copies of the damaged ranges of a log.
type Search struct {
	ID      partition.ID
	Ranges  []holders.Range // sorted and disjoint
	Start   int64           // the log start that clients see
	EpochAt func(offset int64) (epoch int32, ok bool)
}

// Copy is what a holder outside the replicas has of a range. Its state is never HoldingSupplies or
// HoldingSoon: the leader decides that.
type Copy struct {
	chronikapi.Holding
	// Read is set if the store has the range, as Stored describes it. It returns the first batches with
	// offsets in [from, to), and the offset after them. Calls must not overlap.
	Read   func(ctx context.Context, from, to int64) (batches []byte, next int64, err error)
	Stored holders.Stored
}

// elsewhereLink is a set's state of searches.
type elsewhereLink struct {
	mu       sync.Mutex // guards the rest; a leaf
	to       Elsewhere
	repaired []repairNote // oldest first
}

type repairNote struct {
	chronikapi.RepairedReplica
	at time.Time
}

// OnElsewhere sets where damaged leaders look for copies. Without it they only ask the replicas.
func (s *Set) OnElsewhere(e Elsewhere) {
	s.elsewhere.mu.Lock()
	defer s.elsewhere.mu.Unlock()
	s.elsewhere.to = e
}

func (k *elsewhereLink) get() Elsewhere {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.to
}

func (k *elsewhereLink) noteRepair(r *Replica) {
	note := repairNote{chronikapi.RepairedReplica{Topic: r.Topic(), Partition: r.id.Partition}, time.Now()}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.repaired = slices.DeleteFunc(k.repaired, func(old repairNote) bool {
		return old.RepairedReplica == note.RepairedReplica
	})
	k.repaired = append(k.repaired[max(len(k.repaired)-maxRepaired+1, 0):], note)
}

// Repaired returns the replicas that were recently repaired from the store. No other sign of their damage remains.
func (s *Set) Repaired() (recent []chronikapi.RepairedReplica) {
	s.elsewhere.mu.Lock()
	defer s.elsewhere.mu.Unlock()
	for _, note := range s.elsewhere.repaired {
		if time.Since(note.at) < repairedFor {
			recent = append(recent, note.RepairedReplica)
		}
	}
	return recent
}

// found is the result of a search. It is immutable.
type found struct {
	epoch  int32
	ranges []holders.Range
	copies []Copy
	next   time.Time // of the next search
	// storedSince is when the store of a tiered log was first found to have some of the damage; zero if it has none.
	storedSince time.Time
}

// covers reports whether the search was about all of some ranges. f may be nil.
func (f *found) covers(epoch int32, ranges []holders.Range) bool {
	if f == nil || f.epoch != epoch {
		return false
	}
	for _, r := range ranges {
		if !slices.ContainsFunc(f.ranges, func(o holders.Range) bool { return o.From <= r.From && r.To <= o.To }) {
			return false
		}
	}
	return true
}

// awaitsRelease reports whether the local start is still expected to pass the stored damage.
func (f *found) awaitsRelease() bool {
	return !f.storedSince.IsZero() && time.Since(f.storedSince) < releasePatience
}

// maySkip reports whether the local start may pass stored damage. If the store is damaged there too, the
// disk may have the only copy of the records next to it. f may be nil.
func (f *found) maySkip() bool {
	return f != nil && !slices.ContainsFunc(f.copies, func(c Copy) bool {
		return c.Holder == chronikapi.HolderStore && c.State != chronikapi.HoldingHas
	})
}

func (r *Replica) damagedRanges() (ranges []holders.Range) {
	for _, d := range r.log.Damage() {
		ranges = append(ranges, holders.Range{From: d.From, To: d.To})
	}
	return ranges
}

// runSearches looks for copies of what the damaged leaders of this node cannot get from replicas. It has
// its own goroutines, so that a store or source that hangs delays no repair from a replica.
func (s *Set) runSearches(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	turns := make(chan struct{}, maxSearches)
	every(ctx, mendEvery, func() {
		for _, r := range s.All() {
			if !r.mending.searchWanted.Swap(false) || !r.mending.searching.CompareAndSwap(false, true) {
				continue
			}
			turns <- struct{}{}
			running.Go(func() {
				r.search(ctx)
				r.mending.searching.Store(false)
				<-turns
			})
		}
	})
}

// search looks for copies of the known damage, and keeps the result.
func (r *Replica) search(ctx context.Context) *found {
	began := time.Now()
	f := &found{epoch: r.epoch.Load(), ranges: r.damagedRanges()}
	elsewhere := r.set.elsewhere.get()
	if elsewhere != nil {
		f.copies = elsewhere.Find(ctx, Search{ID: r.id, Ranges: f.ranges, Start: r.LogStart(), EpochAt: r.log.EpochAt})
	}
	if ctx.Err() != nil { // the holders have not had their time
		return f
	}
	pause := time.Duration(searchPause)
	for _, c := range f.copies {
		if c.State == chronikapi.HoldingUnknown {
			pause = mendPause
		}
		if c.Holder == chronikapi.HolderStore && c.State == chronikapi.HoldingHas {
			f.storedSince = time.Now()
		}
	}
	f.next = time.Now().Add(max(searchEvery, pause*time.Since(began)))
	if !f.storedSince.IsZero() {
		if last := r.mending.found.Load(); last != nil && !last.storedSince.IsZero() {
			f.storedSince = last.storedSince
		}
		elsewhere.Release(r.id)
	}
	r.mending.found.Store(f)
	return f
}

// holdingOf returns what a copy is good for now.
func (d *donors) holdingOf(c *Copy, own holders.Leader) chronikapi.Holding {
	h := c.Holding
	if h.State != chronikapi.HoldingHas {
		return h
	}
	repairs := c.Read != nil && c.Stored.Repairs(c.From, own) && !d.r.mending.unfit.Load()
	// A release rewrites nothing, so it gets its turn first. A discard does not wait for it.
	released := h.Holder == chronikapi.HolderStore && d.found.awaitsRelease()
	switch {
	case repairs && (d.discards || !released):
		h.State = chronikapi.HoldingSupplies
	case released:
		h.State = chronikapi.HoldingSoon
	}
	return h
}

// fetchStored returns a patch for the beginning of a part from a copy in the store.
func (d *donors) fetchStored(ctx context.Context, c *Copy, p holders.Part) (partition.Patch, error) {
	batches, next, err := c.Read(ctx, p.From, p.To)
	if err != nil {
		d.r.mending.searchWanted.Store(true) // the object may be gone by now
		return partition.Patch{}, errors.Join(partition.ErrNoDonor, err)
	}
	d.usedStore = true
	return partition.Patch{Batches: batches, Next: next}, nil
}
