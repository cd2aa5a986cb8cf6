package partition

import (
	"cmp"
	"slices"
)

const (
	// turnBytes is the minimum that a log writes to its segment in one turn, if it has that much. Each turn costs a sync.
	turnBytes = 2 << 20
	// keptPercent is the share of a slot that tails may fill before the larger ones are written. Larger tails need fewer syncs,
	// but they should still be in the WAL's memory, which is as large as a slot, when their turn comes.
	keptPercent = 75
	// smallTailsPercent is the share of the WAL that tails below readyBytes may fill together. If they grow evenly, each is
	// then written once while twice that share is appended, which is just before recycling would have to write it.
	smallTailsPercent = 20
	// smallTailsStep is the inverse of the part of that share that is freed at once, so that the search for the largest
	// tails is not repeated for every few batches.
	smallTailsStep = 32
)

// materializeReady writes as much of the tails in the WAL to segments as their limits require.
func (s *Store) materializeReady() error {
	if kept := s.keptBytes(); s.viewBytes.Load() >= kept && s.uncommitted.Load() >= min(kept, turnBytes) {
		s.countAllUncommitted() // followers do not update the count
	}
	if s.low() && s.excess() != allBytes { // F4: recycling writes what it needs
		return nil
	}
	err := s.writeLargeTails()
	if err != nil && !isDamage(err) {
		return err
	}
	if s.viewEntries.Load()*entryBytes >= s.opts.MaxIndexBytes { // many small batches: write all of them
		return worse(err, s.writeTails(s.All()))
	}
	return worse(err, s.writeTails(s.dueSmallTails()))
}

// writeLargeTails writes the larger tails to segments in turn, but only as much as excess returns. This keeps disk
// writes steady as records arrive; writing a whole slot at once would delay commits.
func (s *Store) writeLargeTails() (damage error) {
	s.mu.Lock()
	turns := len(s.ready)
	s.mu.Unlock()
	for {
		var g group
		for excess := s.excess(); turns > 0 && g.bytes <= excess && !g.full(); turns-- {
			if l := s.takeReady(); l != nil { // else dropped in the meantime
				g.add(l, max(excess-g.bytes, turnBytes))
			}
		}
		if len(g.turns) == 0 {
			return damage
		}
		err := s.writeGroup(&g)
		for _, t := range g.turns {
			s.requeue(t.l, t.err)
		}
		if err != nil && !isDamage(err) {
			return err
		}
		damage = worse(damage, err)
	}
}

// excess returns by how many bytes the committed tails exceed their share of a WAL slot, or allBytes if their index is too large.
func (s *Store) excess() int64 {
	if s.viewEntries.Load()*entryBytes >= s.opts.MaxIndexBytes/2 {
		return allBytes
	}
	return s.viewBytes.Load() - s.uncommitted.Load() - s.keptBytes()
}

// keptBytes returns how many bytes of committed batches may stay in the WAL.
func (s *Store) keptBytes() int64 { return s.opts.WAL.SlotBytes * keptPercent / 100 }

// takeReady removes the log that has waited longest from the list of larger tails. It returns nil if there is none.
func (s *Store) takeReady() (l *Log) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.ready) > 0 {
		l, s.ready[0] = s.ready[0], nil
		s.ready = s.ready[1:]
	}
	return l
}

// requeue returns a log to the list of larger tails if it still has one after a turn that ended with err. A damaged log
// stays marked as ready, so that nothing puts it there again.
func (s *Store) requeue(l *Log, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.ready = isDamage(err) || l.viewBytes >= readyBytes
	if l.ready && !isDamage(err) {
		s.addReady(l)
	}
}

// dueSmallTails returns the logs with the largest of the small tails, as many as bring these back within their share of the
// WAL. Otherwise thousands of them would all be written when the oldest slot is needed, while producers wait for it.
func (s *Store) dueSmallTails() []*Log {
	share := max(s.walBudget()/100*smallTailsPercent, s.opts.WAL.SlotBytes)
	if s.viewBytes.Load()-s.uncommitted.Load() <= share {
		return nil
	}
	type tail struct {
		l     *Log
		bytes int64
	}
	var tails []tail
	total, carry := int64(0), s.carryLimit()
	for _, l := range s.All() {
		bytes := l.smallTail()
		total += bytes
		if bytes > carry { // a smaller one needs no file
			tails = append(tails, tail{l, bytes})
		}
	}
	if total <= share {
		return nil
	}
	slices.SortFunc(tails, func(a, b tail) int { return cmp.Compare(b.bytes, a.bytes) })
	var due []*Log
	for ; len(tails) > 0 && total > share-share/smallTailsStep; tails = tails[1:] {
		due, total = append(due, tails[0].l), total-tails[0].bytes
	}
	return due
}

// smallTail returns the committed bytes of the log in the WAL, or 0 if it is in the list of larger tails or cannot be written.
func (l *Log) smallTail() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ready || l.damaged != nil || l.usable() != nil {
		return 0
	}
	l.countUncommitted()
	return l.viewBytes - l.uncommitted
}
