package partition

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
)

// With thousands of partitions, segment writes are small and most of their time is spent waiting for syncs. So several
// logs are written as a group: their syncs overlap, and a directory that they share is synced once.
const (
	// groupLogs limits the logs of a group, and with that how long it holds Store.maint. Their directories and the three above
	// them can be synced at once.
	groupLogs = maxWriters - 3
	// groupBytes ends a group. More unsynced data would delay WAL commits. It also bounds the buffers in use.
	groupBytes = 4 << 20
	// maxWriters limits the goroutines that write a group.
	maxWriters = 32
	// writersShare is the inverse of the share of open segments that they may use. The rest is for readers.
	writersShare = 4
)

// writers returns how many goroutines write a group.
func (o *StoreOptions) writers() int { return min(max(o.MaxOpenSegments/writersShare, 1), maxWriters) }

// cachedSegments returns how many segments may be open. Each writer also opens one directory or list of aborted transactions
// at a time. The descriptors for that, except the first, come out of those of the segments, which have three each. So do
// those of the logs that place.
func (o *StoreOptions) cachedSegments() int {
	return o.MaxOpenSegments - (o.writers()+o.placingLogs()+1)/3
}

// turn is the part of one log in a group.
type turn struct {
	l            *Log
	enough, seal int64         // see materializeSome
	m            *materializer // set while something is written and not published
	err          error
}

// group collects logs that are written together.
type group struct {
	turns []turn
	bytes int64 // an estimate of what they will write
}

// add gives a log a turn to write enough bytes, unless it has one: a log must not have two writers.
func (g *group) add(l *Log, enough int64) {
	if slices.ContainsFunc(g.turns, func(t turn) bool { return t.l == l }) {
		return
	}
	g.turns = append(g.turns, turn{l: l, enough: enough, seal: noSeal})
	l.mu.Lock()
	defer l.mu.Unlock()
	g.bytes += min(enough, l.viewBytes+l.carriedBytes)
}

func (g *group) full() bool { return len(g.turns) >= groupLogs || g.bytes >= groupBytes }

// writeTails writes everything below the high watermarks of logs to segments, in groups. Damage in one log does not stop
// the others.
func (s *Store) writeTails(logs []*Log) error {
	return s.writeSome(logs, func(*Log) int64 { return allBytes })
}

// writeSome is writeTails that stops after enough bytes of each log.
func (s *Store) writeSome(logs []*Log, enough func(*Log) int64) (damage error) {
	for len(logs) > 0 {
		var g group
		for ; len(logs) > 0 && !g.full(); logs = logs[1:] {
			g.add(logs[0], enough(logs[0]))
		}
		err := s.writeGroup(&g)
		if err != nil && !isDamage(err) {
			return err
		}
		damage = worse(damage, err)
	}
	return damage
}

// writeGroup writes a group, without the logs that cannot be used any more, and marks those that it finds damaged. It
// returns the worst error of the turns.
func (s *Store) writeGroup(g *group) error {
	if err := s.ending(); err != nil {
		return err
	}
	s.maint.Lock()
	defer s.maint.Unlock()
	g.turns = slices.DeleteFunc(g.turns, func(t turn) bool {
		t.l.mu.Lock()
		defer t.l.mu.Unlock()
		return t.l.usable() != nil
	})
	s.takeTurns(g.turns)
	var err error
	for _, t := range g.turns {
		if isDamage(t.err) { // one partition must not stop the node
			t.l.setDamaged(t.err)
		}
		err = worse(err, t.err)
	}
	return err
}

// takeTurns writes and syncs the segments of different logs in parallel, then the directories with new entries, and only
// then publishes anything. It sets the error of each turn. Store.maint is held.
func (s *Store) takeTurns(turns []turn) {
	s.inParallel(len(turns), func(i int) {
		t := &turns[i]
		t.m, t.err = s.writeSegments(t.l, t.enough, t.seal)
	})
	var dirs []string
	for _, t := range turns {
		if t.m != nil {
			dirs = append(dirs, t.m.dirs...)
		}
	}
	synced := s.syncDirs(dirs)
	for i := range turns {
		t := &turns[i]
		if t.m == nil {
			continue
		}
		err := synced
		if isDamage(err) { // of one directory, which may be another log's
			err = s.syncDirs(t.m.dirs)
		}
		if err == nil {
			err = t.m.publish()
		}
		t.m, t.err = nil, t.m.conclude(err)
	}
}

// syncDirs syncs each of the directories once, in parallel.
func (s *Store) syncDirs(dirs []string) (worst error) {
	dirs = slices.Compact(slices.Sorted(slices.Values(dirs)))
	errs := make([]error, len(dirs))
	s.inParallel(len(dirs), func(i int) {
		if err := s.fs.SyncDir(dirs[i]); err != nil {
			errs[i] = fmt.Errorf("sync directory %s: %w", dirs[i], err)
		}
	})
	for _, err := range errs {
		worst = worse(worst, err)
	}
	return worst
}

// inParallel calls fn for 0 to n-1 on a limited number of goroutines, including the caller's, and waits for all calls.
func (s *Store) inParallel(n int, fn func(i int)) {
	var taken atomic.Int64
	work := func() {
		for i := int(taken.Add(1)) - 1; i < n; i = int(taken.Add(1)) - 1 {
			fn(i)
		}
	}
	var others sync.WaitGroup
	for range min(n, s.opts.writers()) - 1 {
		others.Go(work)
	}
	work()
	others.Wait()
}
