package partition

import (
	"fmt"
	"sort"
)

// flagUnclean marks the record of a truncation that may have gone below the high watermark.
const flagUnclean = 1

// Truncate removes all records from offset to on. A batch that contains to is removed completely. Below the high
// watermark it returns ErrTruncateBelowHighWatermark, and also ErrTruncateBelowSegments if TruncateUnclean would fail
// too.
func (l *Log) Truncate(to int64) error {
	err := l.truncate(to, false)
	if err != nil {
		l.catchUpDurable()
	}
	return err
}

// TruncateUnclean is Truncate after an unclean election. It may go below the high watermark, which is then lowered to
// the new end. Segments are never truncated: if to is below the segment end or the log start, it returns
// ErrTruncateBelowSegments and changes nothing. The caller then resets the log and fetches all of it. Afterwards, fewer
// than five batches of an idempotent producer may be remembered, or none.
func (l *Log) TruncateUnclean(to int64) error {
	err := l.truncate(to, true)
	if err != nil {
		l.catchUpDurable()
	}
	return err
}

func (l *Log) truncate(to int64, unclean bool) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.usable(); err != nil {
		return err
	}
	if to >= l.end.Load() {
		return nil
	}
	i := l.find(to)
	if i < len(l.view) {
		to = min(to, l.view[i].base)
	}
	hw := l.hw.Load()
	if to < l.segEnd.Load() || to < l.start.Load() {
		err := ErrTruncateBelowSegments
		if to < hw && !unclean {
			return fmt.Errorf("truncate %s to %d, high watermark %d, segment end %d: %w: %w", l.id, to, hw, l.segEnd.Load(),
				ErrTruncateBelowHighWatermark, err)
		}
		return fmt.Errorf("truncate %s to %d, segment end %d: %w", l.id, to, l.segEnd.Load(), err)
	}
	if to < hw && !unclean {
		return fmt.Errorf("truncate %s to %d, high watermark %d: %w", l.id, to, hw, ErrTruncateBelowHighWatermark)
	}
	flags := []byte{0}
	if unclean {
		flags[0] = flagUnclean
	}
	l.sub = l.newSub()
	p := prefix{id: l.id, epoch: l.leaderEpoch, offset: to}
	if _, err := l.store.appendSmall(kindTruncate, p, flags, l.sub, to); err != nil {
		return fmt.Errorf("truncate %s: %w", l.id, mapWALError(err))
	}
	if to < hw {
		l.hw.Store(to)
		// A segment being written now may contain the removed records.
		l.viewGen++
	}
	l.beforeRemoval()
	l.cut(to)
	l.moves.notify()
	l.rewrites.Add(1)
	l.lowerDurable(to)
	return nil
}

// lowerDurable applies a lower log end to the durable end. The caller holds mu.
func (l *Log) lowerDurable(to int64) {
	l.durableMu.Lock()
	l.durable.Store(min(l.durable.Load(), to))
	l.durableMu.Unlock()
}

// catchUpDurable applies what became durable while marks were ignored, because a truncation replaced the subscription
// and then failed. It calls the hook on another goroutine, because the caller may hold a lock that the hook takes.
func (l *Log) catchUpDurable() {
	seq := l.store.wal.DurableSeq()
	l.mu.Lock()
	gen := l.subGen
	end := int64(-1)
	k := l.find(l.movedEnd) // moved batches were already durable
	if i := k + sort.Search(len(l.view)-k, func(i int) bool { return l.view[k+i].seq > seq && !l.view[k+i].carried() }); i > 0 {
		end = l.view[i-1].last() + 1
	}
	l.mu.Unlock()
	if hook := l.hook.Load(); end >= 0 && l.raiseDurable(gen, end) && hook != nil {
		go (*hook)(end)
	}
}

// cut removes everything from offset to on, which is not below the segment end. The caller holds mu.
func (l *Log) cut(to int64) {
	i := l.find(to)
	if i < len(l.view) && l.view[i].base < to {
		i++
	}
	l.dropViewBack(i)
	l.end.Store(to)
	n := len(l.epochs)
	for n > 0 && l.epochs[n-1].start >= to {
		n--
	}
	l.epochs = l.epochs[:n]
	l.producers.truncate(to)
	l.noteTransactional()
	l.countFrom = min(l.countFrom, to)
}
