package upload

import (
	"context"
	"slices"

	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

const (
	// mergeBytes is the default of Options.MergeBytes. Each kept backup holds its own version of the last chunk, so it is small.
	mergeBytes = 64 << 10
	// mergeFrom is the default of Options.MergeFrom. Fewer chunks are cheap to read, and not worth the request for a merge.
	mergeFrom = 16
	// mergeWindowMs is the longest period whose uploads share a chunk.
	mergeWindowMs = 24 * 3600 * 1000
)

// tail is the content of the head's last chunk, which the next chunk repeats and replaces (S3). The zero value stands for no merge.
type tail struct {
	base    int64
	batches []byte
	aborted []object.Aborted
}

// mergeable reports whether the next chunk may replace the head's last one.
//
// The disk must have all of that chunk, so that a merged one can be repaired whenever its parts could. No transaction may span E, because an
// unclean election can move its marker, and the two lists of aborted transactions would then disagree (S4).
func (p *Partition) mergeable(v View, c *cut) bool {
	d, last := p.draft, p.stored.last
	return d.keeps && len(d.chunks) == 0 && d.replacesFrom == 0 && !p.lost && len(d.transactions) == 0 &&
		p.stored.ref == v.head().Manifest && p.stored.chunks >= p.o.MergeFrom && last.End == c.from &&
		last.Base >= max(p.log.Start(), v.head().LogStart) && last.Size()+c.extent.Bytes <= int64(p.o.MergeBytes)
}

// sameWindow reports whether the last chunk was written in the present period. A chunk expires with its newest record, so the period of a
// tiered log is at most a quarter of its retention.
func (p *Partition) sameWindow(v View) (bool, error) {
	now, window := p.o.NowMs(), int64(mergeWindowMs)
	if v.Head.IsTiered() {
		r, err := p.log.Retention(v.Head.End)
		if err != nil {
			return false, err
		}
		for window > 1 && r.ExpiredBeforeMs > now-4*window {
			window /= 2
		}
	}
	return p.stored.last.WrittenMs/window == now/window, nil
}

// tail reads the head's last chunk if the next one is to replace it. The batches come from the store, so a merge changes no stored record.
// If the chunk is lost, the draft is dropped for a repair.
func (p *Partition) tail(ctx context.Context, v View, c *cut) (tail, error) {
	if !p.mergeable(v, c) {
		return tail{}, nil
	}
	if same, err := p.sameWindow(v); !same {
		return tail{}, err
	}
	last := p.stored.last
	data := make([]byte, last.Size())
	footer, err := object.ReadChunk(ctx, p.o.Store, p.folder, last, data)
	if object.Lost(err) {
		p.Again(v.Head.Sequence)
		return tail{}, nil
	} else if err != nil {
		return tail{}, err
	}
	return tail{base: last.Base, batches: data[:last.DataBytes], aborted: footer.Aborted}, nil
}

// precedes reports whether there is a tail, and nothing in it overlaps the batches and aborted transactions from an offset on.
func (t tail) precedes(offset int64, batches []byte, aborted []object.Aborted) bool {
	first, err := recordbatch.ParseHeader(batches)
	return len(t.batches) > 0 && err == nil && first.BaseOffset >= offset &&
		!slices.ContainsFunc(t.aborted, func(a object.Aborted) bool { return a.Marker >= offset }) &&
		!slices.ContainsFunc(aborted, func(a object.Aborted) bool { return a.First < offset })
}
