package partition

import (
	"cmp"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/storage/wal"
)

// A busy log places its large batches: it writes them to their final position in the active segment, and only a reference to
// the WAL. README.md has the rules (W1 to W14).

const (
	// busyFor is how long a log counts as busy.
	busyFor = time.Second
	// waitingEntries limits the batches that are looked at to find out how much waits for a sync.
	waitingEntries = 128
	// maxPlacingLogs limits the logs that place at the same time. Each has a descriptor for it.
	maxPlacingLogs = 64
	// placingShare is the number of open segments for each such descriptor.
	placingShare = 8
)

// PlaceOptions are the thresholds of placing, in bytes. Zero fields take the defaults in brackets.
type PlaceOptions struct {
	BusyBytes    int64 // a log becomes busy when this much of it waits for a sync [256 KiB]
	PendingBytes int64 // a busy log places while this much of it waits [32 KiB]
	BatchBytes   int64 // smaller batches are not placed [4 KiB]
	StateBytes   int64 // a placing log writes a State whenever it has published this much [16 MiB]
}

func (o PlaceOptions) withDefaults() PlaceOptions {
	return PlaceOptions{BusyBytes: cmp.Or(o.BusyBytes, 256<<10), PendingBytes: cmp.Or(o.PendingBytes, 32<<10),
		BatchBytes: cmp.Or(o.BatchBytes, 4<<10), StateBytes: cmp.Or(o.StateBytes, 16<<20)}
}

// placingLogs returns how many logs may place at the same time.
func (o *StoreOptions) placingLogs() int { return min(o.MaxOpenSegments/placingShare, maxPlacingLogs) }

// placing is what the logs of a store share.
type placing struct {
	enabled atomic.Bool
	room    atomic.Int64 // bytes that may be placed before the free space must be checked again (W11)
	files   atomic.Int64 // open descriptors of placers
	inViews atomic.Int64 // bytes of placed batches that are not published
	total   atomic.Int64 // bytes placed since the start
	writes  placeWrites
	busy    []*Log // those with a placer; guarded by Store.mu
}

// placer belongs to a log that is busy or just was. Log.mu guards it.
type placer struct {
	busyUntil time.Time
	on        bool         // positions follow from the view (W5); batches are placed once stateSeq is durable
	stateSeq  uint64       // the commit of the State that turned it on
	saved     int64        // size of the active segment in the last State
	start     segmentStart // of the active segment
	file      vfs.File     // the active segment; only the WAL syncs it (W3). nil until placing begins
	fileSeq   uint64       // the last commit that syncs file
	hung      *placeWrite  // an interrupted write, which may still change the file
}

// SetPlacing sets whether busy logs may write batches straight to their segments. It is off at first, because earlier builds
// cannot replay such batches (W14).
func (s *Store) SetPlacing(enabled bool) { s.placing.enabled.Store(enabled) }

// PlacedBytes returns the size of the batches that were written straight to segments since the start.
func (s *Store) PlacedBytes() int64 { return s.placing.total.Load() }

// mayPlace reports whether the log is of a kind that places (W13, W14). The caller holds mu.
func (l *Log) mayPlace() bool {
	gaps := l.verbatim.Load() > l.segEnd.Load() || l.points.clean > 0 // those of a mirror do not matter once they have left the view
	return l.store.placing.enabled.Load() && !l.cfg.Compact && !gaps && !l.cleanWork()
}

// placeBatch tries to place a batch, after which following bytes will be appended at once. If it returns false and no error, the
// batch has to go to the WAL. The caller holds mu.
func (l *Log) placeBatch(batch []byte, h *recordbatch.Header, epoch int32, following int) (e entry, placed bool, err error) {
	if err := l.hungWrite(); err != nil {
		return e, false, err
	}
	e = sizedEntry(h, epoch)
	position := l.active.bytes + l.viewBytes
	if p := l.place; p != nil && p.on && (!l.mayPlace() || p.start.endsBefore(&e, position, l.cfg, l.store.opts.Now)) { // W7
		p.on = false
	}
	if h.Control() || !l.worthPlacing(int64(len(batch)), int64(following)) || !l.store.takeRoom(e.size()) {
		return e, false, nil
	}
	if written, err := l.writePlaced(batch, position); !written {
		return e, false, err
	}
	p := l.place
	at := placement{segment: p.start.base, position: uint32(position)}
	ref, err := l.store.wal.AppendAfter(wal.Outside{File: p.file, Bytes: e.size()}, kindPlaced, placedSize, func(dst []byte) {
		putPlaced(dst, l.id, &e, at, batch)
	}, l.sub, e.last()+1)
	if err != nil {
		return e, false, mapWALError(err)
	}
	p.fileSeq = ref.Seq
	l.store.placing.total.Add(e.size())
	return e.placedAt(at, ref.Seq), true, nil
}

// worthPlacing notes whether a batch makes the log busy, and reports whether it is to be placed (W1). The caller holds mu.
func (l *Log) worthPlacing(size, following int64) bool {
	s := l.store
	if size < s.opts.Place.BatchBytes || !l.mayPlace() {
		return false
	}
	durable, waiting := s.wal.DurableSeq(), size+following
	for i := len(l.view) - 1; i >= max(0, len(l.view)-waitingEntries) && waiting < s.opts.Place.BusyBytes && l.view[i].seq > durable; i-- {
		waiting += l.view[i].size()
	}
	if waiting >= s.opts.Place.BusyBytes {
		l.markBusy()
	}
	p := l.place
	return p != nil && p.on && p.stateSeq <= durable && waiting >= s.opts.Place.PendingBytes
}

// markBusy makes the maintenance look after the log, which ends when it has not been called for busyFor. The caller holds mu.
func (l *Log) markBusy() {
	s := l.store
	if l.place == nil {
		l.place = new(placer)
		s.mu.Lock()
		s.placing.busy = append(s.placing.busy, l)
		s.mu.Unlock()
		s.poke()
	}
	l.place.busyUntil = s.opts.Now().Add(busyFor)
}

// takeRoom reports whether n more bytes can be placed without passing the low-water mark of free space (W11).
func (s *Store) takeRoom(n int64) bool {
	return !s.noSpace.Load() && s.placing.room.Add(-n) >= 0
}

// endPlacing makes batches go to the WAL until the maintenance begins placing again (W5). The caller holds mu.
func (l *Log) endPlacing() {
	if l.place != nil {
		l.place.on = false
	}
}

// beforeRemoval is called when a record that may remove batches from the view was enqueued, and is not applied yet. The
// caller holds mu.
func (l *Log) beforeRemoval() {
	l.endPlacing()
	if l.placedBytes > 0 {
		l.removalSeq = l.store.wal.LastSeq() + 1 // the record may be deferred
	}
}

// noteState is called when a State was enqueued. The caller holds mu.
func (l *Log) noteState(seq uint64, carries bool) {
	p := l.place
	if p == nil {
		return
	}
	if carries { // the sizes of carried batches are not in the view
		p.on = false
	}
	if !p.on {
		p.stateSeq = seq
	}
	p.saved = l.active.bytes
}

// placedEnd returns the offset and the position after the last placed batch of the view, or zeros. The caller holds mu.
func (l *Log) placedEnd() (offset, position int64) {
	for i := len(l.view) - 1; i >= 0 && l.placedBytes > 0; i-- {
		if e := &l.view[i]; e.placed() {
			return e.last() + 1, int64(e.off) + e.size()
		}
	}
	return 0, 0
}

// settlePlaced ends placing and returns placedEnd. When it returns, no crash can revive a reference to anything after that
// position, and nothing writes there: the caller may overwrite it or cut it off (W6). Store.maint is held, or the list of
// segments is not read yet.
func (l *Log) settlePlaced() (offset, position int64, err error) {
	l.mu.Lock()
	l.endPlacing()
	offset, position = l.placedEnd()
	removal := l.removalSeq
	var hung *placeWrite
	if l.place != nil {
		hung = l.place.hung
	}
	l.mu.Unlock()
	if hung != nil {
		<-hung.done
	}
	if removal > l.store.wal.DurableSeq() {
		err = l.store.syncWAL()
	}
	return offset, position, err
}
