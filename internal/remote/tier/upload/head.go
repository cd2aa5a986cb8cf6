package upload

import (
	"context"
	"errors"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
)

// finish proposes the draft as the next head, unless that would change nothing. The head then meets a goal, which may be nil.
func (p *Partition) finish(ctx context.Context, v View, meets *goal) (Result, error) {
	c, err := p.change(ctx, v, p.draft)
	if errors.Is(err, errEarly) {
		return Result{State: Early}, nil
	}
	if err != nil {
		return Result{}, err
	}
	h := v.head()
	if c.Manifest != h.Manifest || c.LogStart != h.LogStart || c.Tiered != h.Tiered {
		// The draft stays: if the head is refused, another can use its chunks. Its snapshot is no longer needed.
		if d := p.draft; d.snapshot != nil {
			d.snapshot.Release()
			d.snapshot = nil
		}
		next := proposal{change: c, meets: meets, replaces: !p.draft.keeps || p.draft.replacesFrom > 0 || c.Manifest.IsZero(), addsFrom: c.End}
		if chunks := p.draft.chunks; len(chunks) > 0 {
			next.addsFrom = chunks[0].Base
		}
		return p.propose(next), nil
	}
	p.lost = p.lost && !h.Manifest.IsZero()
	p.dropDraft()
	if meets == nil {
		return Result{State: Blocked}, nil
	}
	return p.reached(v), nil
}

// change returns the head of a draft, and stores its manifest if it needs a new one.
func (p *Partition) change(ctx context.Context, v View, d *draft) (metadata.HeadChange, error) {
	h, start, tiered := v.head(), p.logStart(v, d), v.Head.IsTiered() || v.begins()
	var r Retention
	if h.Tiered {
		var err error
		if r, err = p.log.Retention(d.end); err != nil {
			return metadata.HeadChange{}, err
		}
		if start, err = p.startOfChunks(d, start); err != nil {
			return metadata.HeadChange{}, err
		}
	}
	if d.keeps && len(d.chunks) == 0 && start == h.LogStart && start < h.End {
		if err := p.recall(ctx, v); err != nil {
			return metadata.HeadChange{}, err
		}
		if p.stored.Tiered == tiered && !(h.Tiered && p.expires(h, r)) {
			return p.kept(v, start, tiered), nil
		}
	}
	old, read := &object.Manifest{}, p.pages(ctx)
	var err error
	if d.keeps && start < h.End {
		if old, err = p.manifest(ctx, v); err != nil {
			return metadata.HeadChange{}, err
		}
		if old, err = d.keptOf(old, read); err != nil {
			return metadata.HeadChange{}, p.storeFailed(v, err)
		}
	}
	if h.Tiered {
		if start, err = retained(r, old, read, d.chunks, start); err != nil {
			return metadata.HeadChange{}, p.storeFailed(v, err)
		}
	}
	if start >= d.end {
		return p.empty(v, start, tiered), nil
	}
	return p.write(ctx, v, d, old, read, object.State{LogStart: start, End: d.end, EndEpoch: d.endEpoch, Verbatim: d.verbatim, Clean: d.clean,
		Compact: d.compact, Delete: d.delete, Tiered: tiered, WrittenMs: p.o.NowMs(), Transactions: d.transactions})
}

// startOfChunks raises the start of a tiered log past what was deleted while the draft was read. Its chunks may lack these records, and a
// claim knows no other start than the manifest's.
func (p *Partition) startOfChunks(d *draft, start int64) (int64, error) {
	now, err := p.log.View()
	if err != nil || len(d.chunks) == 0 {
		return start, err
	}
	return max(start, now.head().LogStart), nil
}

// write stores a manifest with the chunks of old and of the draft that end after the log start (S8).
func (p *Partition) write(ctx context.Context, v View, d *draft, old *object.Manifest, read object.PageReader, s object.State) (c metadata.HeadChange, err error) {
	if err := p.checkOwner(ctx, v.head()); err != nil {
		return c, err
	}
	b := object.Builder{Store: p.o.Store, Folder: p.folder, PageEntries: p.o.PageEntries, NewID: func() object.ID { return p.newID(v.Head) }}
	if err := b.Keep(read, old, s.LogStart); err != nil {
		return c, p.storeFailed(v, err)
	}
	for _, e := range d.chunks[object.FindEntry(d.chunks, s.LogStart):] {
		if err := b.Add(ctx, e); err != nil {
			return c, err
		}
	}
	m, err := b.Finish(ctx, s)
	if err != nil {
		return c, err
	}
	p.remember(m)
	c = p.empty(v, s.LogStart, s.Tiered)
	c.Manifest, c.End, c.EndEpoch, c.Bytes, c.Spanning = p.stored.ref, m.End, m.EndEpoch, m.ChunkBytes(), int32(len(m.Transactions))
	return c, nil
}

var errEarly = errors.New("the object owner has not reached the head")

// checkOwner returns nil if the manifest after h may be written (S6). Otherwise a copy of the cluster that lacks h could still take over,
// and sweep the chunks of a manifest that a later claim adopts as the newest.
func (p *Partition) checkOwner(ctx context.Context, h metadata.Head) error {
	reached, err := p.o.Owner.Check(ctx)
	if err != nil {
		return err
	}
	if p.awaited.sequence != h.Sequence { // each move of the log start raises the head's offset, and must not prolong the wait
		p.awaited.sequence, p.awaited.offset = h.Sequence, h.Offset
	}
	if reached < p.awaited.offset {
		return errEarly
	}
	return nil
}

// empty returns a head without chunks.
func (p *Partition) empty(v View, start int64, tiered bool) metadata.HeadChange {
	return metadata.HeadChange{TopicID: p.folder.Topic, Partition: p.folder.Partition, LeaderEpoch: p.epoch, Sequence: v.Head.NextSequence(),
		LogStart: start, End: start, EndEpoch: -1, Tiered: tiered}
}

// kept returns a head with the present manifest.
func (p *Partition) kept(v View, start int64, tiered bool) metadata.HeadChange {
	h, c := v.head(), p.empty(v, start, tiered)
	c.Manifest, c.End, c.EndEpoch, c.Bytes, c.Spanning = h.Manifest, h.End, h.EndEpoch, h.Bytes, h.Spanning
	return c
}

// ending returns the head that ends tiering, or gives up the chunks of a topic that is not backed up. It needs no store.
func (p *Partition) ending(v View) metadata.HeadChange {
	h, start := v.head(), p.log.Start()
	if h.Tiered {
		start = max(start, h.LogStart)
	}
	if v.Policy.BackedUp && start < h.End {
		return p.kept(v, start, false)
	}
	return p.empty(v, start, false)
}
