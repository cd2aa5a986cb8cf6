package partition

import (
	"errors"
	"fmt"
	"hash/maphash"
	"math"
	"slices"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/segment"
)

// keyHash identifies a key in 128 bits.
type keyHash [2]uint64

// keySeeds are random for each run, so that no client can find two keys with the same hash and make the cleaner drop one.
type keySeeds [2]maphash.Seed

func (s *keySeeds) hash(key []byte) keyHash {
	return keyHash{maphash.Bytes(s[0], key), maphash.Bytes(s[1], key)}
}

// cleanRun is one run of the cleaner over a log (K2, K8, K11). It reads the records between the last clean point and the new
// one to find the latest offset of each key, then rewrites the segments below the new clean point, oldest first.
type cleanRun struct {
	s      *Store
	l      *Log
	gen    uint32    // the log's viewGen at the start
	cfg    LogConfig // of the log
	from   int64     // the clean point before
	clean  int64     // the points that this run reaches
	purge  int64
	seeds  keySeeds
	latest map[keyHash]int64              // latest offset below clean of each key with records from offset from on
	aborts map[int64][]AbortedTransaction // by producer, in [from, clean); nil until a transaction is found
	live   liveOffsets                    // those in latest; set by rewrite
	pace   pacer
	list   []*segment.Segment // of the log, since the last replacement
	in     []byte             // batches that are read
	rest   []byte             // a batch without the removed records
	out    []byte             // to be written

	written      int // bytes, since the last call of pace.spend
	removed      int64
	bytesRemoved int64
}

// findLatest reads the records from the old clean point on and remembers the latest offset of each key. If there are more
// keys than fit into the memory, it lowers the new clean point to what was read.
func (r *cleanRun) findLatest() error {
	limit := int(r.s.dedupeBytes.Load() / bytesPerKey)
	r.seeds, r.latest = keySeeds{maphash.MakeSeed(), maphash.MakeSeed()}, map[keyHash]int64{}
	for at := r.from; at < r.clean; {
		var err error
		if r.in, err = r.l.Read(r.in[:0], at, r.clean, cleanBytes, true); err != nil {
			return err
		}
		if len(r.in) == 0 {
			break // only a gap is left
		}
		for b, err := range recordbatch.Batches(r.in) {
			if err != nil {
				return fmt.Errorf("%w: %w", ErrCorrupt, err)
			}
			if len(r.latest)+int(b.Count) > limit && len(r.latest) > 0 {
				r.clean, r.purge = b.BaseOffset, min(r.purge, b.BaseOffset)
				return r.raiseVerbatim()
			}
			if err := r.remember(&b); err != nil {
				return err
			}
			at = b.LastOffset() + 1
		}
		if err := r.pace.spend(len(r.in)); err != nil {
			return err
		}
	}
	return r.raiseVerbatim()
}

// remember records the offsets of the keys in a batch.
func (r *cleanRun) remember(b *recordbatch.Batch) error {
	if aborted, err := r.aborted(b); aborted || b.Control() || err != nil {
		return err
	}
	for rec, err := range recordbatch.Records(b.Bytes, 0) {
		if err != nil { // the batch survives as it is, see copyBatch
			break
		}
		if rec.Key != nil {
			r.latest[r.seeds.hash(rec.Key)] = rec.Offset
		}
	}
	return nil
}

// aborted reports whether a batch below the clean point belongs to an aborted transaction.
func (r *cleanRun) aborted(b *recordbatch.Batch) (bool, error) {
	if !b.Transactional() || b.Control() {
		return false, nil
	}
	if r.aborts == nil {
		if err := r.l.checkLists(r.from); err != nil { // a wrong outcome could not be undone
			return false, err
		}
		all, err := r.l.Aborted(r.from, r.clean)
		if err != nil {
			return false, err
		}
		r.aborts = map[int64][]AbortedTransaction{}
		for _, a := range all {
			r.aborts[a.ProducerID] = append(r.aborts[a.ProducerID], a)
		}
	}
	return slices.ContainsFunc(r.aborts[b.ProducerID], func(a AbortedTransaction) bool { return a.FirstOffset <= b.BaseOffset && b.BaseOffset < a.marker }), nil
}

// raiseVerbatim raises the verbatim point before the first segment is replaced, so that compacted batches are never
// read for a follower before the point covers them. The next State contains the point.
func (r *cleanRun) raiseVerbatim() error {
	l := r.l
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.viewGen != r.gen {
		return errAbandoned
	}
	l.verbatim.Store(max(l.verbatim.Load(), r.clean))
	return nil
}

// survives implements K2: below the clean point, only the latest record of each key is kept. Below the purge point,
// tombstones are removed too.
func (r *cleanRun) survives(rec recordbatch.Record) bool {
	if rec.Key == nil || rec.Value == nil && rec.Offset < r.purge {
		return false
	}
	if r.live.lacks(rec.Offset) {
		return false
	}
	latest, ok := r.latest[r.seeds.hash(rec.Key)]
	return !ok || rec.Offset >= latest
}

// finish raises the points of the log, now that all segments are durable.
func (r *cleanRun) finish() (done bool, err error) {
	l := r.l
	r.s.maint.Lock()
	defer r.s.maint.Unlock()
	if err := r.setPoints(func() { l.points = cleanPair{clean: r.clean, purge: r.purge} }); err != nil {
		return false, err
	}
	if err := r.s.saveState(l); err != nil {
		return false, err
	}
	err = r.setPoints(func() {
		l.reached = l.points
		done = !l.cleanWork() && len(l.replaced) == 0
	})
	if !done {
		signal(r.s.compact)
	}
	return done, err
}

// setPoints calls set with the log's lock held, unless the log was reset since the run began.
func (r *cleanRun) setPoints(set func()) error {
	r.l.mu.Lock()
	defer r.l.mu.Unlock()
	if err := r.l.usable(); err != nil {
		return err
	}
	if r.l.viewGen != r.gen {
		return errAbandoned
	}
	set()
	return nil
}

// cleanable returns the sealed segments that begin below the clean point.
func (r *cleanRun) cleanable() ([]*segment.Segment, error) {
	segs, err := r.l.segments()
	if err != nil || len(segs) == 0 {
		return nil, err
	}
	n := slices.IndexFunc(segs, func(s *segment.Segment) bool { return s.Base >= r.clean })
	if n < 0 {
		n = len(segs)
	}
	return segs[:min(n, len(segs)-1)], nil
}

// rewrite replaces the segments below the clean point, oldest first, by ones without the records that do not survive.
// Small neighbours are merged.
func (r *cleanRun) rewrite() error {
	segs, err := r.cleanable()
	if err != nil {
		return err
	}
	r.live = newLiveOffsets(r.from, r.clean, r.latest)
	limit := min(r.cfg.SegmentBytes, segment.MaxBytes)
	for len(segs) > 0 {
		if r.list, err = r.l.segments(); err != nil {
			return err
		}
		some := segs
		if !r.mayMerge(segs, limit) {
			some = segs[:1]
		}
		merge := len(some) > 1 && segs[0].Size.Load() < limit/2 && segs[0].Size.Load()+segs[1].Size.Load() <= limit
		if !merge {
			changes, err := r.changes(segs[0])
			if err != nil {
				return err
			}
			if !changes {
				segs = segs[1:]
				continue
			}
		}
		if err := r.requireRoomFor(segs[0]); err != nil {
			return err
		}
		n, err := r.replace(some, limit)
		if err != nil {
			return err
		}
		segs = segs[n:]
	}
	return nil
}

// replace writes one segment in place of the first ones of segs, and returns how many it replaces.
func (r *cleanRun) replace(segs []*segment.Segment, limit int64) (n int, err error) {
	w, err := r.create(segs[0])
	if err != nil {
		return 0, err
	}
	for n == 0 || n < len(segs) && w.end() < limit/2 && w.end()+segs[n].Size.Load() <= limit && segs[n].End.Load()-segs[0].Base <= math.MaxInt32 {
		if err := r.copySegment(w, segs[n]); err != nil {
			return 0, errors.Join(err, w.discard())
		}
		n++
	}
	if err = r.keepAborted(w, segs[:n]); err == nil {
		err = w.finish(segs[n-1].End.Load())
	}
	if err != nil {
		return 0, errors.Join(err, w.discard())
	}
	if err := r.publish(w, segs[:n]); err != nil {
		return 0, err
	}
	return n, r.s.freeReplaced(r.l)
}
