package partition

import (
	"errors"
	"fmt"
	"time"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/segment"
)

// This file lets the cleaner work on a disk that is short of space (F5).

// recountAfter is how long the cleaner relies on a count of survivors, which reads the log.
const recountAfter = time.Minute

// noRoom is the error of a run that needs more space than the disk has above its reserve.
type noRoom struct {
	bytes int64 // to be written
	at    time.Time
}

func (e *noRoom) Error() string {
	return fmt.Sprintf("%v: it has to write %d bytes", errNoRoom, e.bytes)
}
func (e *noRoom) Unwrap() error { return errNoRoom }

// roomToClean returns a *noRoom unless the cleaner may write n bytes.
func (s *Store) roomToClean(n int64) error {
	if s.room() < n {
		return &noRoom{bytes: n, at: time.Now()}
	}
	return nil
}

// cleanIfRoom is cleanLog, unless the space is still missing for which the log's last run has ended.
func (s *Store) cleanIfRoom(l *Log) (done bool, err error) {
	k := &s.space
	k.mu.Lock()
	lack := k.starved[l]
	k.mu.Unlock()
	if lack != nil && time.Since(lack.at) < recountAfter && s.room() < lack.bytes && s.Get(l.id) == l {
		return false, nil
	}
	done, err = s.cleanLog(l)
	k.mu.Lock()
	defer k.mu.Unlock()
	if delete(k.starved, l); errors.As(err, &lack) {
		k.starved[l] = lack
	}
	return done, err
}

// CompactionLacks returns how many more bytes must be free before all logs that wait for space can be compacted, or 0.
func (s *Store) CompactionLacks() (bytes int64) {
	room := s.room()
	s.space.mu.Lock()
	defer s.space.mu.Unlock()
	for _, lack := range s.space.starved {
		bytes = max(bytes, lack.bytes-room)
	}
	return bytes
}

// stopAt lowers the points of a run to what K3 allows below the log's own stable offset, and reports whether there is anything to clean.
// A full follower does not reach the leader's clean point before it has freed space.
func (r *cleanRun) stopAt(stable int64) (bool, error) {
	newest, err := r.l.newestBatch(stable)
	r.clean, r.purge = newest, min(r.purge, newest)
	if err != nil {
		return false, r.outcome(err)
	}
	return newest > r.from, nil
}

// mayMerge reports whether a merged segment of at most limit bytes leaves MinFreeBytes on the disk.
func (r *cleanRun) mayMerge(segs []*segment.Segment, limit int64) bool {
	size := int64(0)
	for i := 0; i < len(segs) && size < limit; i++ {
		size += segs[i].Size.Load()
	}
	return r.s.freeBytes()-min(size, limit) >= int64(r.s.opts.MinFreeBytes)
}

// requireRoomFor returns a *noRoom unless the survivors of a segment fit on the disk.
func (r *cleanRun) requireRoomFor(s *segment.Segment) error {
	if r.s.room() >= s.Size.Load() {
		return nil
	}
	defer func(records, bytes int64) { r.removed, r.bytesRemoved = records, bytes }(r.removed, r.bytesRemoved)
	var size byteCount
	if err := r.eachBatch(s, func(b recordbatch.Batch) (bool, error) { return true, r.copyBatch(&size, &b) }); err != nil {
		return err
	}
	return r.s.roomToClean(int64(size + size/100)) // with their indexes
}

// batchSink takes the batches that survive.
type batchSink interface{ add(batch []byte) error }

// byteCount is a batchSink that only counts.
type byteCount int64

func (n *byteCount) add(batch []byte) error {
	*n += byteCount(len(batch))
	return nil
}
