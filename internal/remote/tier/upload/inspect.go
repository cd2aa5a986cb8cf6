package upload

import (
	"context"
	"fmt"

	"github.com/chronik-io/chronik/internal/remote/tier/object"
)

// inspectedAtOnce is how many chunks are compared with one pass over a listing.
const inspectedAtOnce = 4096

// inspect calls Again if the store lacks a chunk that the disk has whole, or marks it as damaged. It looks once in a leader epoch, because
// only the former leader may know what a verification has reported (S3).
func (p *Partition) inspect(ctx context.Context, v View) error {
	if p.inspected {
		return nil
	}
	m, err := p.manifest(ctx, v)
	if err != nil {
		return err
	}
	intact, err := p.intactOnDisk(ctx, m, v.Head.LogStart)
	if err != nil && !object.Lost(err) {
		return fmt.Errorf("look for the chunks that the disk still has: %w", err)
	}
	if p.inspected = true; !intact {
		p.Again(v.Head.Sequence)
	}
	return nil
}

// intactOnDisk reports whether all chunks that a repair would replace seem intact.
func (p *Partition) intactOnDisk(ctx context.Context, m *object.Manifest, from int64) (_ bool, err error) {
	read := p.pages(ctx)
	if start := p.log.Start(); start > from {
		if from, err = boundary(m, read, start); err != nil {
			return false, err
		}
	}
	var chunks []object.Entry
	for e, err := range m.Walk(read, from) {
		if err != nil {
			return false, err
		}
		if chunks = append(chunks, e); len(chunks) == inspectedAtOnce {
			if ok, err := p.listed(ctx, chunks); !ok {
				return false, err
			}
			chunks = chunks[:0]
		}
	}
	return p.listed(ctx, chunks)
}

// listed reports whether a listing has each of the chunks in its size, and without a mark.
func (p *Partition) listed(ctx context.Context, chunks []object.Entry) (bool, error) {
	if len(chunks) == 0 {
		return true, nil
	}
	sizes, found := make(map[object.ID]int64, len(chunks)), 0
	after, last := p.folder.Name(chunks[0].ID, ""), ""
	for _, e := range chunks {
		sizes[e.ID] = e.Size()
		after, last = min(after, p.folder.Name(e.ID, "")), max(last, p.folder.Name(e.ID, object.KindDamaged))
	}
	for more := true; more && after < last; {
		objects, again, err := p.o.Store.List(ctx, p.folder.String(), after)
		if err != nil {
			return false, err
		}
		for _, o := range objects {
			_, id, kind, _ := object.ParseName(o.Name)
			if size, wanted := sizes[id]; wanted && kind == object.KindDamaged {
				return false, nil
			} else if wanted && kind == object.KindChunk && o.Size == size {
				found++
			}
			after = o.Name
		}
		more = again && len(objects) > 0
	}
	return found == len(sizes), nil
}
