package partition

import (
	"fmt"
	"sort"
)

// EpochEnd implements OffsetForLeaderEpoch. It returns the largest epoch <= epoch and its end offset, or -1, -1 if
// epoch is higher than all in the log.
func (l *Log) EpochEnd(epoch int32) (foundEpoch int32, end int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := len(l.epochs)
	if epoch < 0 || n == 0 || epoch > l.epochs[n-1].epoch {
		return -1, -1
	}
	if epoch == l.epochs[n-1].epoch {
		return epoch, l.end.Load()
	}
	i := 0 // the first entry above epoch
	for l.epochs[i].epoch <= epoch {
		i++
	}
	if i == 0 {
		return epoch, l.epochs[0].start
	}
	return l.epochs[i-1].epoch, l.epochs[i].start
}

// LeaderEpoch returns the latest leader epoch of the log, or -1.
func (l *Log) LeaderEpoch() int32 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.leaderEpoch
}

// SetLeaderEpoch records that epoch starts at the log end. Appends with lower epochs fail from now on. The entry
// becomes durable with the first append of the epoch.
func (l *Log) SetLeaderEpoch(epoch int32) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.usable(); err != nil {
		return err
	}
	if epoch < l.leaderEpoch {
		return fmt.Errorf("set epoch of %s to %d, current epoch %d: %w", l.id, epoch, l.leaderEpoch, ErrStaleLeaderEpoch)
	}
	l.startEpoch(epoch, l.end.Load())
	return nil
}

// NoteLeaderEpoch makes a follower reject batches from leaders with lower epochs. It records nothing: the epoch is in
// the metadata, and the lineage gets it with the first record of that epoch. It also works on a log with a fault,
// because the leader will reset that log.
func (l *Log) NoteLeaderEpoch(epoch int32) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.gone != nil {
		return l.gone
	}
	if epoch < l.leaderEpoch {
		return fmt.Errorf("note epoch %d of %s, current epoch %d: %w", epoch, l.id, l.leaderEpoch, ErrStaleLeaderEpoch)
	}
	l.leaderEpoch = epoch
	return nil
}

// LastEpoch returns the leader epoch of the last record, or -1 if the log is empty.
func (l *Log) LastEpoch() int32 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lastEpoch()
}

func (l *Log) lastEpoch() int32 {
	epoch, _ := l.epochAt(l.end.Load() - 1)
	return epoch
}

// EpochAt returns the leader epoch of the record at offset, or -1 and false if the log does not contain it.
func (l *Log) EpochAt(offset int64) (epoch int32, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.epochAt(offset)
}

func (l *Log) epochAt(offset int64) (epoch int32, ok bool) {
	if offset < l.start.Load() || offset >= l.end.Load() {
		return -1, false
	}
	i := sort.Search(len(l.epochs), func(i int) bool { return l.epochs[i].start > offset })
	if i == 0 {
		return -1, false
	}
	return l.epochs[i-1].epoch, true
}

// Lineage returns a copy of the leader epochs and their start offsets, oldest first. The last ones may not have records
// yet.
func (l *Log) Lineage() []EpochStart {
	l.mu.Lock()
	defer l.mu.Unlock()
	out := make([]EpochStart, len(l.epochs))
	for i, e := range l.epochs {
		out[i] = EpochStart{Epoch: e.epoch, Start: e.start}
	}
	return out
}

// startEpoch records that epoch starts at offset start, unless it is the current one. It replaces entries without
// records, left by leaders that never appended. The caller holds mu.
func (l *Log) startEpoch(epoch int32, start int64) {
	l.leaderEpoch = max(l.leaderEpoch, epoch)
	n := len(l.epochs)
	if n > 0 && l.epochs[n-1].epoch == epoch {
		return
	}
	for n > 0 && l.epochs[n-1].start >= start {
		n--
	}
	l.epochs = l.epochs[:n:n]
	if n > 0 && l.epochs[n-1].epoch >= epoch {
		return
	}
	l.epochs = append(l.epochs, epochStart{epoch: epoch, start: start})
}

// Verbatim returns the verbatim point without a lock. It may be below the log start.
func (l *Log) Verbatim() int64 { return l.verbatim.Load() }
