package mirrorsim

import (
	"slices"

	"github.com/chronik-io/chronik/internal/remote/mirror/copier"
	"github.com/chronik-io/chronik/internal/remote/mirror/round"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

const (
	// maxWaitMs is how long the source holds a fetch that finds nothing.
	maxWaitMs = 1000
	// A new leader's high watermark lacks the batches of at most lagMs, for at most as long. The cleaner leaves younger ones than minAgeMs.
	lagMs    = 400
	minAgeMs = 1000
)

// sourceBatch is a batch that the source has or had.
type sourceBatch struct {
	batch
	log            *sourceLog
	txn            *transaction
	appendedMs     int64
	horizonMs      int64 // from when the cleaner removes its tombstones or its marker; 0 until it has decided that
	bornIn, lostIn int   // values of source.rewrites; lostIn is 0 while it belongs to the log
}

// sourceLog is a partition of the source, as Kafka has it. What is appended is committed at once.
type sourceLog struct {
	w     *world
	topic *sourceTopic
	name  round.Name

	batches    []*sourceBatch
	history    []*record // all that were appended and not lost
	start, end int64
	open       map[int64]int64 // first offsets of open transactions, by producer
	changedMs  int64           // when end last changed

	epoch               int32
	downUntilMs         int64
	lagging, lagUntil   int64 // the high watermark of a new leader, and for how long
	fetches             []func()
	cleaned, uncopyable bool // it has ever lost records to the cleaner, or had a batch that no mirror can copy
}

func (l *sourceLog) highWatermark() int64 {
	if l.w.now < l.lagUntil {
		return max(l.lagging, l.start)
	}
	return l.end
}

func (l *sourceLog) stableOffset() int64 {
	stable := l.highWatermark()
	for _, first := range l.open {
		stable = min(stable, first)
	}
	return max(stable, l.start)
}

func (l *sourceLog) available() bool {
	return l.w.source.reachable() && !l.topic.deleted && l.w.now >= l.downUntilMs
}

func (l *sourceLog) append(b batch, txn *transaction) {
	recordbatch.PatchLeaderEpoch(b.bytes, l.epoch)
	added := &sourceBatch{batch: b, log: l, txn: txn, appendedMs: l.w.now, bornIn: l.w.source.rewrites}
	l.w.source.remember(added)
	l.batches, l.history, l.end, l.changedMs = append(l.batches, added), append(l.history, b.records...), b.end, l.w.now
	for _, r := range b.records {
		r.in = added
	}
	l.track(added)
	l.w.tracef("source %v: %v", l.name, &b)
	l.wake()
}

func (l *sourceLog) track(b *sourceBatch) {
	if _, open := l.open[b.producer]; b.kind == data && b.transactional && !open {
		l.open[b.producer] = b.base
	} else if b.kind.marker() {
		delete(l.open, b.producer)
	}
}

// wake answers the fetches that wait.
func (l *sourceLog) wake() {
	waiting := l.fetches
	l.fetches = nil
	for _, answer := range waiting {
		answer()
	}
}

// elect begins a leader epoch. The new leader's high watermark may lag.
func (l *sourceLog) elect() {
	w := l.w
	l.epoch++
	l.lagging = l.highWatermark()
	for i := len(l.batches) - 1; i >= 0 && w.now-l.batches[i].appendedMs < lagMs && w.chance(80); i-- {
		l.lagging = min(l.lagging, l.batches[i].base)
	}
	if w.now >= l.lagUntil {
		l.lagUntil = w.now + w.between(1, lagMs)
		w.after(l.lagUntil-w.now, l.wake)
	}
	if w.chance(25) {
		l.downUntilMs = min(w.now+w.between(50, 5000), w.calmMs)
	}
	w.tracef("source %v: epoch %d, high watermark %d of %d, down until %d", l.name, l.epoch, l.highWatermark(), l.end, l.downUntilMs)
	l.wake()
}

// electUnclean elects a leader that lacks the last batches.
func (l *sourceLog) electUnclean() {
	keep := max(len(l.batches)-int(l.w.between(1, 4)), 0)
	if keep == len(l.batches) || l.batches[keep].base < l.start {
		return
	}
	l.w.note("source loses records")
	l.lose(keep)
	l.epoch++
	for range l.w.between(0, 5) { // before the mirror notices
		l.w.source.produce(l, plainProducer, nil, 1)
	}
	if l.name.Topic == outTopic && l.w.chance(50) {
		l.deleteRecords(l.end - 1)
	}
	l.wake()
}

// lose removes the batches from an index on, which must exist.
func (l *sourceLog) lose(keep int) {
	if l.end = l.start; keep > 0 {
		l.end = l.batches[keep-1].end
	}
	l.w.source.rewrite(l, l.end)
	l.batches, l.lagUntil, l.changedMs = l.batches[:keep], 0, l.w.now
	l.history = slices.DeleteFunc(l.history, func(r *record) bool { return r.offset >= l.end })
	clear(l.open)
	for _, b := range l.batches {
		l.track(b)
	}
	l.w.tracef("source %v: truncated to %d", l.name, l.end)
}

// deleteRecords moves the log start, also into a batch.
func (l *sourceLog) deleteRecords(to int64) {
	l.start = max(l.start, min(to, l.highWatermark()))
	l.batches = slices.DeleteFunc(l.batches, func(b *sourceBatch) bool { return b.end <= l.start })
	l.w.tracef("source %v: start %d", l.name, l.start)
}

// clean is one pass of Kafka's cleaner.
func (l *sourceLog) clean() {
	w, stable := l.w, l.stableOffset()
	n := 0
	latest, lastOf := map[byte]*record{}, map[int64]*sourceBatch{}
	for i, b := range l.batches {
		lastOf[b.producer] = b
		if i == n && b.end <= stable && w.now-b.appendedMs >= minAgeMs {
			n++
			for _, r := range b.records {
				if r.committed() {
					latest[r.key] = r
				}
			}
		}
	}
	var kept []*sourceBatch
	remains := map[*transaction]bool{}
	for i, b := range l.batches[:n] {
		left := l.thin(b, latest, remains)
		if left == nil && (i == n-1 || b.producer >= 0 && lastOf[b.producer] == b) { // for the end offset, and for the producer's state
			left = b.with(emptied(&b.batch))
		}
		if left != b {
			l.cleaned = true
			w.tracef("source %v: cleans %v", l.name, &b.batch)
		}
		if left != nil {
			kept = append(kept, left)
		}
	}
	l.batches = append(kept, l.batches[n:]...)
}

// with returns the batch with other contents.
func (b *sourceBatch) with(contents batch) *sourceBatch {
	c := *b
	c.batch = contents
	return &c
}

// thin returns what the cleaner leaves of a batch, or nil. remains collects the transactions that still have records.
func (l *sourceLog) thin(b *sourceBatch, latest map[byte]*record, remains map[*transaction]bool) *sourceBatch {
	w := l.w
	if b.kind == empty || b.kind == control {
		return nil
	}
	expired := b.horizonMs > 0 && w.now >= b.horizonMs
	if b.horizonMs == 0 && (b.kind == data || !remains[b.txn]) {
		b.horizonMs = w.now + w.deleteRetentionMs
	}
	if b.kind.marker() && expired {
		w.note("source removes a marker")
		return nil
	}
	var left []*record
	for _, r := range b.records {
		if r.cleaned = latest[r.key] != r || r.tombstone && expired; !r.cleaned {
			left, remains[b.txn] = append(left, r), true
		}
	}
	switch len(left) {
	case len(b.records):
		return b
	case 0:
		return nil
	}
	c := b.with(b.batch)
	c.records = left
	c.bytes, _, _ = recordbatch.Filter(nil, b.bytes, func(r recordbatch.Record) bool { return !w.recordOf(r.Key).cleaned })
	w.source.remember(c)
	return c
}

// fetch serves a Fetch with read_uncommitted. mayWait is false once it has waited.
func (l *sourceLog) fetch(r copier.Request, mayWait bool, respond func(copier.Response, bool)) {
	w, hw := l.w, l.highWatermark()
	res := copier.Response{Connection: w.source.connection, LogStart: l.start, HighWatermark: hw}
	switch {
	case !l.available() || r.LeaderEpoch != l.epoch:
		respond(res, false)
	case r.Offset < l.start || r.Offset > l.end:
		respond(copier.Response{Connection: res.Connection, OutOfRange: true}, true)
	case r.Offset >= hw && mayWait:
		answered := false
		answer := func() {
			if !answered {
				answered = true
				l.fetch(r, false, respond)
			}
		}
		l.fetches = append(l.fetches, answer)
		w.after(maxWaitMs, answer)
	case r.Offset < hw && w.fault(w.throttlePercent):
		w.note("source throttles")
		w.after(w.between(10, 300), func() { respond(res, true) })
	default:
		res.Batches = l.read(r.Offset, hw)
		respond(res, true)
	}
}

// read returns some batches from the one that contains an offset or follows it. The last may be cut off.
func (l *sourceLog) read(offset, hw int64) (bytes []byte) {
	w, left := l.w, l.w.between(1, l.w.fetchBatches)
	for _, b := range l.batches {
		switch {
		case b.end <= offset || b.base >= hw || offset >= hw:
		case left > 0:
			bytes, left = append(bytes, b.bytes...), left-1
		default:
			return append(bytes, b.bytes[:w.rng.IntN(len(b.bytes))]...)
		}
	}
	return bytes
}

// list serves a ListOffsets. A new leader refuses all but Earliest until its high watermark has caught up (KIP-207).
func (l *sourceLog) list(timestamp int64) (offset int64, ok bool) {
	switch {
	case !l.available():
		return 0, false
	case timestamp == copier.Earliest:
		return l.start, true
	case l.highWatermark() < l.end:
		return 0, false
	case timestamp == copier.Latest:
		return l.end, true
	}
	for _, r := range l.history {
		if r.offset >= l.start && !r.cleaned && r.timestampMs >= timestamp {
			return r.offset, true
		}
	}
	return copier.None, true
}
