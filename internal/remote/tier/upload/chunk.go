package upload

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

const (
	// readStep is how much is read at once. Its checksums are verified while it is in the CPU cache.
	readStep = 512 << 10
	// readSlack is room that a read of the WAL uses beyond the batches.
	readSlack = 256
)

// cut is the next chunk while it is read.
type cut struct {
	snapshot Snapshot
	from     int64 // the draft's end, or the local start if that is higher
	extent   partition.Extent
	aborted  []object.Aborted

	open     *transactions
	next     int64 // offset after the batches that were read
	endEpoch int32
	gapsTo   int64
}

// chunk uploads the next chunk of the draft, which ends at the last stable offset at most (S3), and returns its size. That is 0 if there is
// no batch, if it would not be full but must, or if the draft was dropped.
func (p *Partition) chunk(ctx context.Context, v View, onlyFull bool) (int64, error) {
	d := p.draft
	c := cut{snapshot: d.snapshot}
	if c.snapshot == nil {
		c.snapshot = p.log.Snapshot()
		defer c.snapshot.Release()
	}
	stable := p.log.StableOffset()
	points := p.log.CleanPoints() // after the snapshot, so they cover all that the cleaner has changed in it
	c.from = max(d.end, p.log.Start())
	if h := v.head(); p.rewritten(v, d, points) || c.from > d.end && (!h.Tiered || d.end < h.End) {
		p.dropDraft()
		return 0, nil
	}
	intact := v.intactEnd(c.from, stable)
	if err := c.measure(intact, p.o.ChunkBytes); err != nil {
		return 0, p.readFailed(v, c.from, err)
	}
	if c.extent.Bytes == 0 {
		d.scanned = max(d.scanned, intact)
	}
	if c.extent.Bytes == 0 || onlyFull && c.extent.End >= stable {
		return 0, nil
	}
	e, err := p.store(ctx, v, &c)
	if err != nil || p.draft != d {
		return 0, err
	}
	d.merged = d.merged || e.Base < d.end
	d.chunks, d.end, d.scanned, d.endEpoch, d.transactions = append(d.chunks, e), e.End, e.End, c.endEpoch, c.open.spanning()
	d.verbatim = max(d.verbatim, c.gapsTo)
	if d.snapshot == nil {
		d.verbatim = max(d.verbatim, min(points.Verbatim, e.End))
	}
	if d.snapshot == nil && v.Compact { // a record that the cleaner removed here has its successor below the verbatim point
		d.atLeast = max(d.atLeast, min(points.Verbatim, stable))
	}
	return e.Size(), nil
}

// measure finds the batches of the chunk, and the aborted transactions among them.
func (c *cut) measure(stable int64, maxBytes int) (err error) {
	if c.from >= stable {
		return nil
	}
	if c.extent, err = c.snapshot.Extent(c.from, stable, maxBytes, true); err != nil {
		return err
	}
	if c.extent.Bytes == 0 { // only a read proves that the rest is a gap
		first, err := c.snapshot.Read(nil, c.from, stable, 0, true)
		if err != nil || len(first) == 0 {
			return err
		}
		c.extent.Bytes = int64(len(first))
		if c.extent.End, err = recordbatch.NextOffset(first, c.from); err != nil {
			return fmt.Errorf("%w: %w", partition.ErrCorrupt, err)
		}
	}
	c.aborted, err = c.snapshot.Aborted(c.from, c.extent.End)
	return err
}

// store reads the chunk and writes it to the store.
func (p *Partition) store(ctx context.Context, v View, c *cut) (object.Entry, error) {
	d, size := p.draft, int(c.extent.Bytes)
	before := d.transactions
	if c.from > d.end { // their markers may be in the gap
		before = nil
	}
	c.open = newTransactions(before)
	if _, err := p.o.Owner.Check(ctx); err != nil { // S6
		return object.Entry{}, err
	}
	t, err := p.tail(ctx, v, c)
	if err == nil {
		_, err = p.o.Owner.Check(ctx) // the first check may have expired while the tail was read
	}
	if err != nil || p.draft != d {
		return object.Entry{}, err
	}
	size += len(t.batches)
	buf, release, err := p.o.Memory.Take(ctx, size, readSlack+object.FooterBytes(2*size/p.o.BlockBytes+1, len(c.aborted)+len(before)+len(t.aborted)))
	if err != nil {
		return object.Entry{}, err
	}
	defer release()
	if buf, err = c.read(buf, d.end); err != nil {
		return object.Entry{}, p.readFailed(v, c.next, err)
	}
	aborted := c.open.decide(c.aborted, c.next)
	if c.open.contradicted && d.keeps && !v.Head.IsTiered() { // an unclean election has changed an outcome (S11)
		p.lose()
		return object.Entry{}, nil
	}
	base := d.end
	if t.precedes(d.end, buf, aborted) {
		base, buf, aborted = t.base, slices.Insert(buf, 0, t.batches...), slices.Concat(t.aborted, aborted)
	}
	data, e, err := object.Seal(buf, base, aborted, p.o.BlockBytes)
	if err != nil {
		return object.Entry{}, err
	}
	e.ID, e.WrittenMs = p.newID(v.Head), p.o.NowMs()
	name := p.folder.Name(e.ID, object.KindChunk)
	if err := p.o.Store.Put(ctx, name, data); err != nil {
		return object.Entry{}, fmt.Errorf("write %s: %w", name, err)
	}
	return e, nil
}

// read appends the batches to buf. base is where the chunk begins.
func (c *cut) read(buf []byte, base int64) (_ []byte, err error) {
	c.next = base
	for size := int(c.extent.Bytes); len(buf) < size; {
		at := len(buf)
		if buf, err = c.snapshot.Read(buf, max(c.next, c.from), c.extent.End, min(readStep, size-at), true); err != nil {
			return nil, err
		}
		if len(buf) == at {
			break
		}
		if err := c.verify(buf[at:]); err != nil {
			return nil, fmt.Errorf("%w: %w", partition.ErrCorrupt, err)
		}
	}
	if len(buf) == 0 {
		return nil, errors.New("the log changed while it was read")
	}
	return buf, nil
}

// verify checks the CRCs of batches (R16), and follows their offsets and transactions.
func (c *cut) verify(batches []byte) error {
	for len(batches) > 0 {
		h, err := recordbatch.VerifyCRC(batches)
		if err == nil {
			err = c.open.add(&h, batches[:h.Size()])
		}
		if err != nil {
			return err
		}
		if h.BaseOffset > c.next {
			c.gapsTo = h.BaseOffset
		}
		c.next, c.endEpoch, batches = h.LastOffset()+1, max(h.LeaderEpoch, -1), batches[h.Size():]
	}
	return nil
}

// readFailed reports damage to the replica. A read that the log start has overtaken is no failure, but drops the draft.
func (p *Partition) readFailed(v View, at int64, err error) error {
	if errors.Is(err, partition.ErrOutOfRange) && p.log.Start() > max(at, p.draft.end) {
		p.dropDraft()
		return nil
	}
	offset := max(at, p.log.Start())
	p.log.ReportCorrupt(offset, err)
	if errors.Is(err, partition.ErrCorrupt) && v.Damaged(offset) {
		return &DamageError{Offset: offset, Err: err}
	}
	return fmt.Errorf("read the log at offset %d: %w", at, err)
}
