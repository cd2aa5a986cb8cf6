package upload

import (
	"context"
	"fmt"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
)

// stored is what a partition remembers of its manifest, so that checks need no request. The entries are read again for each new one.
type stored struct {
	ref metadata.ManifestRef
	object.State
	oldest object.Entry // the first chunk; zero if it is in a page that was not read
	last   object.Entry // zero if it is in a page
	chunks int
}

// ReadManifest reads the manifest of a head that has one.
func ReadManifest(ctx context.Context, s objstore.Store, f object.Folder, h *metadata.Head) (*object.Manifest, error) {
	id := object.ID{Sequence: h.Manifest.Sequence, Epoch: h.Manifest.Epoch, Random: h.Manifest.Random}
	m, err := object.ReadManifest(ctx, s, f, id, h.Manifest.Checksum)
	if err == nil && m.End != h.End {
		return nil, fmt.Errorf("read %s: %w: it ends at offset %d instead of %d", f.Name(id, object.KindManifest), object.ErrDamaged, m.End, h.End)
	}
	return m, err
}

// manifest reads the head's manifest.
func (p *Partition) manifest(ctx context.Context, v View) (*object.Manifest, error) {
	if _, err := p.o.Owner.Check(ctx); err != nil { // in a directory that is not mounted every object seems lost
		return nil, err
	}
	m, err := ReadManifest(ctx, p.o.Store, p.folder, v.Head)
	if err != nil {
		return nil, p.storeFailed(v, err)
	}
	if p.stored.ref != v.Head.Manifest {
		p.remember(m)
	}
	return m, nil
}

func (p *Partition) remember(m *object.Manifest) {
	p.stored = stored{State: m.State, chunks: m.Chunks(),
		ref: metadata.ManifestRef{Sequence: m.Sequence, Epoch: m.Epoch, Random: m.Random, Size: int64(m.Bytes), Checksum: m.Checksum}}
	if n := len(m.Entries); n > 0 {
		p.stored.last = m.Entries[n-1]
	}
	if len(m.Pages) == 0 && len(m.Entries) > 0 {
		p.stored.oldest = m.Entries[0]
	}
}

// recall makes p.stored describe the head's manifest; for a tiered log including its oldest chunk.
func (p *Partition) recall(ctx context.Context, v View) error {
	if p.stored.ref == v.Head.Manifest && (p.stored.oldest.End > 0 || !v.Head.Tiered) {
		return nil
	}
	m, err := p.manifest(ctx, v)
	if err != nil {
		return err
	}
	p.remember(m)
	p.stored.ref = v.Head.Manifest
	if v.Head.Tiered {
		p.stored.oldest, _, err = m.Find(p.pages(ctx), 0)
	}
	return p.storeFailed(v, err)
}

// storeFailed notes an error that means that the head refers to a lost object, and returns err.
func (p *Partition) storeFailed(v View, err error) error {
	if !object.Lost(err) {
		return err
	}
	p.lose()
	return fmt.Errorf("offsets %d to %d: %w", v.Head.LogStart, v.Head.End-1, err)
}

// pages returns a reader that keeps the last page.
func (p *Partition) pages(ctx context.Context) object.PageReader {
	var last object.Page
	var entries []object.Entry
	return func(page object.Page) (_ []object.Entry, err error) {
		if page != last || entries == nil {
			last = page
			entries, err = object.ReadPage(ctx, p.o.Store, p.folder, page)
		}
		return entries, err
	}
}
