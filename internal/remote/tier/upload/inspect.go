package upload

import (
	"context"
	"fmt"

	"github.com/chronik-io/chronik/internal/remote/tier/object"
)

// inspectedAtOnce is how many chunks are compared with one pass over a listing.
const inspectedAtOnce = 4096

// inspect looks for the chunks of the local records below an offset, unless it has found them for that offset before (S7). It calls Again
// if one is lost that the disk has whole. It fails if the disk has only a part of a lost one, which no upload can replace.
func (p *Partition) inspect(ctx context.Context, v View, offset int64) error {
	if offset <= p.inspected {
		return nil
	}
	m, err := p.manifest(ctx, v)
	if err != nil {
		return err
	}
	read, start := p.pages(ctx), max(p.log.Start(), v.Head.LogStart)
	whole, lostEnd := start, int64(0)
	if start > v.Head.LogStart {
		whole, err = boundary(m, read, start)
	}
	if err == nil {
		lostEnd, err = p.lastLost(ctx, m, read, start, offset)
	}
	if err == nil && lostEnd > 0 && lostEnd <= whole && p.putBack(ctx, m, read, start) {
		lostEnd = 0
	}
	switch {
	case err != nil:
		return fmt.Errorf("look for the chunks that the disk still has: %w", err)
	case lostEnd > whole:
		p.Again(v.Head.Sequence)
	case lostEnd > 0:
		return p.onlyCopy(m, read, start)
	default:
		p.inspected = offset
	}
	return nil
}

// putBack reports whether the chunk with an offset is intact. Its mark remains when an operator has put it back.
func (p *Partition) putBack(ctx context.Context, m *object.Manifest, read object.PageReader, offset int64) bool {
	e, _, err := m.Find(read, offset)
	if err == nil {
		_, err = object.VerifyChunk(ctx, p.o.Store, p.folder, e, nil)
	}
	return err == nil
}

// PartialCopy is an ErrOnlyCopy for a chunk, whose records the disks have from the offset From.
type PartialCopy struct {
	Object string
	From   int64
}

func (e *PartialCopy) Error() string {
	return fmt.Sprintf("%v: %s is missing or damaged, and the disks have its records only from offset %d", ErrOnlyCopy, e.Object, e.From)
}

func (e *PartialCopy) Unwrap() error { return ErrOnlyCopy }

// onlyCopy names the lost object that has the local start.
func (p *Partition) onlyCopy(m *object.Manifest, read object.PageReader, start int64) error {
	e, _, err := m.Find(read, start)
	if object.Lost(err) {
		return fmt.Errorf("%w: a page of the manifest is lost: %v", ErrOnlyCopy, err)
	} else if err != nil {
		return err
	}
	return &PartialCopy{Object: p.folder.Name(e.ID, object.KindChunk), From: start}
}

// lastLost returns the end of the last lost chunk with offsets in [from, to), or 0. It stops at a lost page, and returns the end of that.
func (p *Partition) lastLost(ctx context.Context, m *object.Manifest, read object.PageReader, from, to int64) (end int64, _ error) {
	var chunks []object.Entry
	for e, err := range m.Walk(read, from) {
		if object.Lost(err) {
			return m.Pages[m.FindPage(from)].End, nil
		} else if err != nil {
			return 0, err
		}
		if chunks, from = append(chunks, e), e.End; len(chunks) == inspectedAtOnce || from >= to {
			lost, err := p.lastUnlisted(ctx, chunks)
			if end, chunks = max(end, lost), chunks[:0]; err != nil || from >= to {
				return end, err
			}
		}
	}
	return end, nil
}

// lastUnlisted returns the end of the last of the chunks that a listing lacks, or has in another size or with a mark; 0 if there is none.
func (p *Partition) lastUnlisted(ctx context.Context, chunks []object.Entry) (end int64, _ error) {
	sizes := make(map[object.ID]int64, len(chunks))
	after, last := p.folder.Name(chunks[0].ID, ""), ""
	for _, e := range chunks {
		sizes[e.ID] = 0
		after, last = min(after, p.folder.Name(e.ID, "")), max(last, p.folder.Name(e.ID, object.KindDamaged))
	}
	for more := true; more && after < last; {
		objects, again, err := p.o.Store.List(ctx, p.folder.String(), after)
		if err != nil {
			return 0, err
		}
		for _, o := range objects {
			_, id, kind, _ := object.ParseName(o.Name)
			if _, wanted := sizes[id]; wanted && kind == object.KindDamaged {
				delete(sizes, id)
			} else if wanted && kind == object.KindChunk {
				sizes[id] = o.Size
			}
			after = o.Name
		}
		more = again && len(objects) > 0
	}
	for _, e := range chunks {
		if sizes[e.ID] != e.Size() {
			end = e.End
		}
	}
	return end, nil
}
