package steps

import (
	"context"
	"slices"

	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// piece is a block of a chunk on its way into the log.
type piece struct {
	chunk object.Entry
	block object.Block
	data  []byte
	// damage is the loss of a block that may have intact batches, or nil.
	damage error
}

// downloader appends some blocks while it reads the next ones.
type downloader struct {
	*Filling
	manifest    *object.Manifest
	to          int64
	ready, next []piece
}

// downloadTo appends the records that the log lacks below an offset, which is not inside a batch.
func (f *Filling) downloadTo(ctx context.Context, m *object.Manifest, to int64) error {
	d := downloader{Filling: f, manifest: m, to: to}
	from := max(f.start, f.Log.End())
	footers := make([]*object.Footer, f.Requests)
	err := f.walk(ctx, m, from, to, f.Requests, func(some []object.Entry) error {
		err := f.each(len(some), func(i int) (err error) {
			footers[i], err = f.saved.footer(ctx, some[i])
			return err
		})
		for i := 0; err == nil && i < len(some); i++ {
			for _, b := range footers[i].Blocks[footers[i].Find(from):] {
				if b.Base >= to {
					break
				}
				if err := d.add(ctx, some[i], b); err != nil {
					return err
				}
			}
		}
		return err
	})
	for err == nil && len(d.ready)+len(d.next) > 0 {
		err = d.advance(ctx)
	}
	return err
}

func (d *downloader) add(ctx context.Context, chunk object.Entry, b object.Block) error {
	d.next = slices.Grow(d.next, 1)[:len(d.next)+1] // with the buffer of an earlier piece
	p := &d.next[len(d.next)-1]
	p.chunk, p.block, p.data = chunk, b, slices.Grow(p.data[:0], b.Bytes)[:b.Bytes]
	if len(d.next) < d.Blocks && b.Bytes <= 2*object.BlockBytes { // a very large batch is read alone
		return nil
	}
	return d.advance(ctx)
}

// advance appends the pieces that are ready, and reads the next ones meanwhile.
func (d *downloader) advance(ctx context.Context) error {
	err := d.each(len(d.next)+1, func(i int) error {
		if i == len(d.next) {
			return d.appendReady(ctx)
		}
		p := &d.next[i]
		p.damage = d.saved.block(ctx, p.chunk, p.block, p.data)
		if d.maySalvage(p.block, p.damage) {
			return nil
		}
		return p.damage
	})
	d.ready, d.next = d.next, d.ready[:0]
	return err
}

func (d *downloader) appendReady(ctx context.Context) error {
	for _, p := range d.ready {
		if p.damage != nil {
			intact, err := d.intactPart(p)
			if err != nil {
				return err
			}
			p.data = intact
		}
		if p.block.End > d.to {
			p.data = p.data[:len(p.data)-len(BatchesFrom(p.data, d.to))]
		}
		if batches := BatchesFrom(p.data, max(d.start, d.Log.End())); len(batches) > 0 {
			if err := d.Log.Append(ctx, batches); err != nil {
				return err
			}
		}
		d.progress(int64(len(p.data)))
	}
	return nil
}

// BatchesFrom returns batches without those that end before an offset.
func BatchesFrom(batches []byte, offset int64) []byte {
	for len(batches) > 0 {
		h, err := recordbatch.ParseHeader(batches)
		if err != nil || h.LastOffset() >= offset || h.Size() > len(batches) { // the log refuses what is malformed
			break
		}
		batches = batches[h.Size():]
	}
	return batches
}
