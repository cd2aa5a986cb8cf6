package replica

import (
	"context"
	"time"

	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// This file carries damage and differences between replicas from one process of a node to the next.

// recheckTurns is the number of CompareEvery between two comparisons of the known differences.
const recheckTurns = 2

// verdicts are the results of this node's checks that outlast a restart.
type verdicts struct {
	hints       *partition.DamageHints
	differences *partition.Differences
	changed     chan struct{} // capacity 1: save now
}

func loadVerdicts(store *partition.Store) verdicts {
	return verdicts{
		hints:       partition.LoadDamageHints(store),
		differences: partition.LoadDifferences(store),
		changed:     make(chan struct{}, 1),
	}
}

// saveSoon has a new finding written at once, because a crash may follow. It does not block.
func (v *verdicts) saveSoon() {
	select {
	case v.changed <- struct{}{}:
	default:
	}
}

func (v *verdicts) save() {
	v.hints.Save()
	v.differences.Save()
}

// runVerdicts looks for the damage that was known before the start, and records the verdicts for the
// next one.
func (s *Set) runVerdicts(ctx context.Context) {
	v := &s.verdicts
	defer v.save()
	ticker := pause.NewTicker(faultEvery)
	defer ticker.Stop()
	for {
		v.hints.Check(ctx, func(id partition.ID) {
			if r := s.Get(id.Topic, id.Partition); r != nil {
				r.recheckIfDue(ctx)
			}
		})
		v.save()
		select {
		case <-ticker.C:
		case <-v.changed:
		case <-ctx.Done():
			return
		}
	}
}

// DamageUnchecked reports whether Damaged may lack replicas that were damaged before the start.
func (s *Set) DamageUnchecked() bool { return s.verdicts.hints.Unchecked() }

// Difference is a replica on this node whose committed records differ from another replica's.
type Difference struct {
	partition.Difference
	TopicName string
}

// Differences returns at most limit of them. It does not block.
func (s *Set) Differences(limit int) (all []Difference) {
	for _, d := range s.verdicts.differences.All() {
		if r := s.Get(d.Topic, d.Partition); r != nil && len(all) < limit {
			all = append(all, Difference{Difference: d, TopicName: r.Topic()})
		}
	}
	return all
}

// recheckDifferences compares the known differences of the partitions that this node leads, if that is
// due. So they end soon after their cause, wherever the regular comparison has got to. One call reads
// at most compareBytes, and one range of each partition.
func (c *comparer) recheckDifferences(ctx context.Context) {
	if time.Now().Before(c.recheckAt) {
		return
	}
	differences := c.s.verdicts.differences
	spare := compareBytes / rangeBytes
	c.silent = nil
	for _, d := range differences.All() {
		r := c.s.Get(d.Topic, d.Partition)
		if r == nil || r.log == nil || !r.leads.Load() || r.corruptAt.Load() != 0 {
			continue
		}
		for d.To <= r.log.HighWatermark() && ctx.Err() == nil {
			c.compareRange(ctx, r, max(d.From, r.log.Start()), d.To)
			left, differs := differences.Get(r.id)
			if !differs || left.From <= d.From || spare == 0 {
				break
			}
			d = left
			spare--
		}
	}
	c.recheckAt = time.Now().Add(recheckTurns * c.s.o.CompareEvery)
}
