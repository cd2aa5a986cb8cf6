package share

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/share/queue"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// take acquires what it can from an entry that is first in its line, and leaves the line.
func (f *fetch) take(ctx context.Context, e *entry) {
	p := e.p
	if im := f.q.o.Image(); im != f.im { // rights and settings may have changed during the wait
		f.im, f.group = im, f.q.o.Settings(im, f.s.key.group)
	}
	r, err := f.q.leader(f.im, &f.r.Caller, e.id)
	if err == nil && !p.belongsTo(r) {
		p.close(errReload)
	}
	if err == nil {
		err = p.failure()
	}
	if err == nil {
		err = f.acquire(ctx, e)
	}
	p.leave(&e.place, f.group.ReadCommitted)
	switch {
	case err == nil, errors.Is(err, partition.ErrOutOfRange): // the log start has moved, and the start offset follows
	case err == errReload:
		f.resolve(e)
	default:
		f.fail(e, err)
	}
}

// acquire reads the next batches of a partition and locks records in them.
func (f *fetch) acquire(ctx context.Context, e *entry) error {
	p := e.p
	limit := p.limit(f.group.ReadCommitted)
	from, end, ok := p.next(e.check, limit)
	if !ok {
		return nil
	}
	if p.inStore(from) {
		return f.acquireStored(ctx, e, from, from+min(end-from, int64(f.records)), limit)
	}
	log := p.replica.Log().Snapshot()
	defer log.Release()
	extent, err := f.measure(&log, from, from+min(end-from, int64(f.records)), limit)
	if err != nil {
		return p.readFailed(from, err)
	}
	if extent.Bytes == 0 {
		return f.skipGap(ctx, e, from, limit)
	}
	b, keep, ok := f.r.Buffer(int(extent.Bytes), !f.acquired)
	if !ok {
		f.bytes, f.urgent = 0, true
		return nil
	}
	sent := 0
	defer func() { keep(sent) }()
	read, err := readBatches(&log, b, from, extent, f.group.ReadCommitted)
	if err != nil {
		return p.readFailed(from, err)
	}
	sent, err = f.deliver(ctx, e, &read)
	return err
}

// deliver locks records in batches and adds them to the response. It returns the number of bytes added.
func (f *fetch) deliver(ctx context.Context, e *entry, read *batches) (int, error) {
	p := e.p
	grant, err := f.lock(ctx, p, read.Read)
	if err == nil && grant.Final {
		f.records = 0 // if this partition has got nothing, the next fetch begins with it (Q33)
	}
	if err != nil || grant.Records == 0 {
		return 0, err
	}
	d := Delivery{TopicPartition: e.id, Records: read.only(grant.Batches), Acquired: grant.Ranges}
	f.Deliveries = append(f.Deliveries, d)
	f.records, f.bytes, f.acquired, e.waits = f.records-int(grant.Records), f.bytes-len(d.Records), true, false
	e.holds, f.s.acquired = true, time.Now()
	f.q.counts.acquired.Add(grant.Records)
	p.replica.Traffic().Out.Add(int64(len(d.Records)), grant.Records)
	return len(d.Records), nil
}

// measure returns the batches that hold the offsets from from to end, as far as they fit into the
// response. Its first batch may have any size.
func (f *fetch) measure(log *partition.Snapshot, from, end, limit int64) (partition.Extent, error) {
	e, err := log.Extent(from, end, f.bytes, !f.acquired)
	if err != nil || e.End >= end {
		return e, err
	}
	last, err := log.Extent(e.End, limit, 0, true) // it reaches beyond end, or follows a gap
	if first := e.Bytes == 0 && !f.acquired; err == nil && (first || e.Bytes+last.Bytes <= int64(f.bytes)) {
		return partition.Extent{Bytes: e.Bytes + last.Bytes, End: last.End}, nil
	}
	if e.Bytes > 0 {
		return e, nil // the next fetch gets the error
	}
	return e, err
}

// skipGap handles a partition from which nothing was read. If compaction has left nothing below the
// limit, the offsets are archived (Q11). Otherwise the next batch is left to a later fetch.
func (f *fetch) skipGap(ctx context.Context, e *entry, from, limit int64) error {
	if e.p.replica.Log().SizeUpTo(from, limit, 1) > 0 || e.p.inStore(from) { // they may just have left the disk
		e.waits = false
		return nil
	}
	_, err := f.lock(ctx, e.p, queue.Read{From: from, End: limit})
	return err
}

// lock acquires records of a read. It confirms the leadership before, so that no delivery is
// counted in vain (Q19), and afterwards (Q34).
func (f *fetch) lock(ctx context.Context, p *sharePartition, read queue.Read) (queue.Grant, error) {
	if f.confirm.IsZero() {
		f.confirm = time.Now().Add(confirmWait)
	}
	if err := f.q.confirm(ctx, p, f.confirm); err != nil {
		return queue.Grant{}, err
	}
	read.Confirmed = true
	want := queue.Fetch{Member: f.s.owner, MaxRecords: int64(f.records), BatchSize: int64(f.r.BatchSize), RecordLimit: f.r.RecordLimit,
		HasOthers: f.acquired}
	grant := p.acquire(f.s, want, read)
	f.urgent = f.urgent || f.s.isClosed() || ctx.Err() != nil
	err := f.q.confirm(ctx, p, f.confirm)
	if err != nil {
		p.release(f.s.owner)
	}
	return grant, err
}

func (p *sharePartition) readFailed(at int64, err error) error {
	if !errors.Is(err, partition.ErrOutOfRange) {
		p.replica.ReportCorrupt(at, err)
		p.q.warn("share fetch failed", p, err)
	}
	return err
}

// batches are consecutive batches of a log.
type batches struct {
	queue.Read
	bytes []byte
	ends  []int // position after each batch
}

// readBatches reads an extent into b. The log verifies the checksums.
func readBatches(log *partition.Snapshot, b []byte, from int64, e partition.Extent, committed bool) (batches, error) {
	out := batches{Read: queue.Read{From: from}, bytes: b}
	at := from
	for len(out.bytes) < int(e.Bytes) {
		known := len(out.bytes)
		var err error
		if out.bytes, err = log.Read(out.bytes, at, e.End, int(e.Bytes)-known, true); err != nil {
			return out, err
		}
		if len(out.bytes) == known {
			break
		}
		if at, err = out.describe(known); err != nil {
			return out, err
		}
	}
	if !committed {
		return out, nil
	}
	aborted, err := log.Aborted(from, at)
	for _, t := range aborted {
		out.Aborted = append(out.Aborted, queue.Aborted{Producer: t.ProducerID, First: t.FirstOffset})
	}
	return out, err
}

// describe adds the batches from a position on, and returns the offset after them.
func (b *batches) describe(position int) (next int64, err error) {
	for batch, err := range recordbatch.Batches(b.bytes[position:]) {
		if err != nil {
			return 0, fmt.Errorf("read share partition at %d: %w: %w", b.From, partition.ErrCorrupt, err)
		}
		position += len(batch.Bytes)
		next = batch.LastOffset() + 1
		b.ends = append(b.ends, position)
		b.Batches = append(b.Batches, queue.Batch{First: batch.BaseOffset, Last: next - 1, Producer: batch.ProducerID,
			Transactional: batch.Transactional(), Control: batch.Control(), Empty: batch.Count == 0})
	}
	return next, nil
}

// only moves the batches with the given indexes to the front, and returns them.
func (b *batches) only(indexes []int) []byte {
	n := 0
	for _, i := range indexes {
		begin := 0
		if i > 0 {
			begin = b.ends[i-1]
		}
		if begin != n {
			copy(b.bytes[n:], b.bytes[begin:b.ends[i]])
		}
		n += b.ends[i] - begin
	}
	return b.bytes[:n]
}
