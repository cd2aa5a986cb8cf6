package partition

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"sync"
	"sync/atomic"
)

// This file decides what may be written while the disk fills up (F2, F4).

// tightSlots is the size of the WAL on a tight disk. A disk is tight with less than that free above MinFreeBytes.
const tightSlots = 4

// spaceState is the store's state of a disk that is short of space.
type spaceState struct {
	tight      atomic.Bool
	startMoved atomic.Pointer[func(ID)]

	mu        sync.Mutex       // guards the rest; a leaf
	starved   map[*Log]*noRoom // logs in the cleaner's queue that wait for space
	leftovers []ID             // dropped logs whose directories could not be removed
}

// reserve returns the free bytes that are kept for freeing space and for starting: 32 MiB with slots of the default size.
func (o *StoreOptions) reserve() int64 {
	return int64(min(o.MinFreeBytes, uint64(o.WAL.SlotBytes)) / 2)
}

// freeSpace returns the free space of the disk that has dir. The segments and the WAL may each have a disk of
// their own. A directory that does not exist yet will be on the disk of the data directory.
func (s *Store) freeSpace(dir string) (uint64, error) {
	free, _, err := s.fs.FreeSpace(dir)
	if errors.Is(err, fs.ErrNotExist) {
		free, _, err = s.fs.FreeSpace(s.opts.Dir)
	}
	return free, err
}

// leastFree returns the least free space of the directories. If that is unknown, which checkSpace reports, only a
// failed write sets a limit.
func (s *Store) leastFree(dirs ...string) int64 {
	least := uint64(math.MaxInt64 / 2)
	for _, dir := range dirs {
		if free, err := s.freeSpace(dir); err == nil {
			least = min(least, free)
		}
	}
	return int64(least)
}

// freeBytes returns the free space for segments.
func (s *Store) freeBytes() int64 { return s.leastFree(s.topicsDir) }

// fullestFreeBytes returns the free space of the fullest disk of the store.
func (s *Store) fullestFreeBytes() int64 { return s.leastFree(s.opts.Dir, s.topicsDir, s.opts.WAL.Dir) }

// measureSpace returns the free space to which MinFreeBytes applies, and that of the WAL. A disk with only the
// WAL is sized for that, so MinFreeBytes does not apply to it.
func (s *Store) measureSpace() (free, walFree uint64, err error) {
	dirFree, dirErr := s.freeSpace(s.opts.Dir)
	topicsFree, topicsErr := s.freeSpace(s.topicsDir)
	if topicsErr != nil { // an unreadable directory is damage, and must not end the checks of the space
		topicsFree = dirFree
	}
	walFree, walErr := s.freeSpace(s.opts.WAL.Dir)
	return min(dirFree, topicsFree), walFree, cmp.Or(dirErr, walErr)
}

// room returns how many bytes may be written to segments. It is negative within the reserve.
func (s *Store) room() int64 { return s.freeBytes() - s.opts.reserve() }

// walRoom is room for records in the WAL, which can also use its zero-filled space. The fullest disk counts,
// because records leave the WAL only if there is room for segments.
func (s *Store) walRoom() int64 {
	room := s.fullestFreeBytes() - s.opts.reserve()
	if s.opts.CopyOnWrite {
		return room
	}
	return room + s.wal.Usage().FilledBytes
}

// requireRoom returns an error that wraps ErrNoSpace unless n bytes may be written to segments.
func (s *Store) requireRoom(n int64) error {
	if room := s.room(); room < n {
		return fmt.Errorf("%d bytes are missing: %w", n-room, ErrNoSpace)
	}
	return nil
}

// refusedForSpace reports whether err is a refusal of requireRoom, and nothing worse.
func refusedForSpace(err error) bool {
	return errors.Is(err, ErrNoSpace) && severity(err) == severityNoSpace
}

// low reports whether the disk was full when it was last checked. It takes no lock.
func (s *Store) low() bool { return s.noSpace.Load() || s.wal.Frugal() }

// reachesReserve reports whether n bytes of records that are exempt from Admit must be refused.
func (s *Store) reachesReserve(n int) bool { return s.low() && s.walRoom() < int64(n) }

// checkTight decides whether the WAL is kept small. That frees space, so it ends only when the WAL can grow back.
// On a disk of its own, the WAL shrinks two slots before it would reach the reserve.
func (s *Store) checkTight(free, walFree uint64) {
	small := tightSlots * s.opts.WAL.SlotBytes
	var growth uint64
	if s.space.tight.Load() {
		growth = uint64(max(0, s.opts.WAL.MaxBytes-small) / 100 * recyclePercent)
	}
	dataTight := free < s.opts.MinFreeBytes+uint64(small)+growth
	walTight := walFree < uint64(s.opts.reserve()+2*s.opts.WAL.SlotBytes)+growth
	tight := dataTight || walTight
	free = min(free, walFree)
	s.wal.SetShrinking(tight)
	if !s.space.tight.CompareAndSwap(!tight, tight) || s.opts.WAL.MaxBytes <= small {
		return
	}
	if tight {
		s.logger.Warn("disk is too full for wal_max_bytes: keeping the write-ahead log small", "free_bytes", free, "wal_max_bytes", s.opts.WAL.MaxBytes,
			"limit_bytes", small)
	} else {
		s.logger.Info("disk has room for wal_max_bytes again", "free_bytes", free)
	}
}

// walBudget returns the size of the WAL that recycling assumes.
func (s *Store) walBudget() int64 {
	slots := s.opts.WAL.MaxBytes / s.opts.WAL.SlotBytes
	if s.space.tight.Load() {
		slots = min(slots, tightSlots)
	}
	return slots * s.opts.WAL.SlotBytes
}

// recycleFrom returns the bytes in use from which slots are recycled. A WAL that soon cannot grow recycles every sealed slot.
func (s *Store) recycleFrom() int64 {
	if s.reachesReserve(int(s.opts.reserve())) {
		return 0
	}
	return s.walBudget() / 100 * recyclePercent
}

// worthRecycling reports whether a tight disk gains from freeing the slots up to sequence last. What is not in segments by now is
// appended to the WAL again, and must leave room for drops. written is set if there was space for all segment writes.
func (s *Store) worthRecycling(last uint64, written bool) bool {
	cost, limit := int64(0), s.carryLimit()
	for _, l := range s.needing(last) {
		l.mu.Lock()
		again := l.loggedBytes(l.needed(last))
		if l.viewBytes <= limit { // see toCarry
			again = l.viewBytes
		}
		cost += again + max(l.stateBytes.Load(), l.carriedBytes+leastState)
		l.mu.Unlock()
	}
	if reserve := s.opts.reserve(); cost > max((s.walRoom()+reserve)/4*3, reserve/32) { // a few States may use the ballast
		return false
	}
	u := s.wal.Usage()
	return cost <= s.keptBytes() || written && u.UsedBytes >= u.MaxBytes/100*recyclePercent
}

// loggedBytes returns the size of the first n batches of the view, without placed and carried ones. The caller holds mu.
func (l *Log) loggedBytes(n int) (bytes int64) {
	for i := range l.view[:n] {
		if e := &l.view[i]; !e.placed() {
			bytes += e.size()
		}
	}
	return bytes
}

// unwrittenBytes returns by how much the segments grow at most if all committed batches are written to them.
func (l *Log) unwrittenBytes() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.carriedBytes + l.loggedBytes(l.find(l.hw.Load()))
}

// admitSegmentWrite is requireRoom for a turn that writes enough bytes of a log.
func (s *Store) admitSegmentWrite(l *Log, enough int64) error {
	if s.room() >= s.opts.WAL.MaxBytes { // no need to count
		return nil
	}
	return s.requireRoom(min(enough, l.unwrittenBytes()))
}

// toRelease returns how many bytes of a log to write to segments before the slots up to sequence last are freed. On a full disk the
// rest stays in the WAL, where it may be deleted before its turn.
func (s *Store) toRelease(l *Log, last uint64) int64 {
	if s.low() {
		return l.tailBytes(last)
	}
	return allBytes
}

// OnStartMoved sets a function that is called in the background, without locks, after the start of a log has moved.
func (s *Store) OnStartMoved(fn func(ID)) { s.space.startMoved.Store(&fn) }
