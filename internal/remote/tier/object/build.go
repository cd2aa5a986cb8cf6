package object

import (
	"context"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/remote/objstore"
)

// Builder writes a manifest from a stream of entries, and holds at most one page of them. After an error it must not be used again.
type Builder struct {
	Store  objstore.Store
	Folder Folder
	// NewID names a page or the manifest: the sequence number and epoch of the new head (S2), and a new random part.
	NewID       func() ID
	PageEntries int // [PageEntries, which is also the limit]

	pages   []Page
	entries []Entry
}

// Keep begins with the chunks of m, a manifest in the same folder, that end after offset from. It reads at most one page, and must be
// called before Add.
func (b *Builder) Keep(read PageReader, m *Manifest, from int64) error {
	b.pages = slices.Clone(m.Pages[m.FindPage(from):])
	b.entries = slices.Clone(m.Entries[FindEntry(m.Entries, from):])
	if len(b.pages) == 0 || b.pages[0].Base >= from {
		return nil
	}
	entries, err := read(b.pages[0])
	if err != nil {
		return err
	}
	b.pages[0] = b.pages[0].summarized(entries[FindEntry(entries, from):])
	return nil
}

// Add adds the next chunk, which begins where the last one ends. It stores a page when one is full.
func (b *Builder) Add(ctx context.Context, e Entry) error {
	size := PageEntries
	if b.PageEntries > 0 {
		size = min(size, b.PageEntries)
	}
	if len(b.entries) >= size {
		if err := checkEntries(b.entries); err != nil {
			return fmt.Errorf("build page in %s: %v", b.Folder, err)
		}
		data, p := encodePage(b.NewID(), b.entries)
		if err := b.put(ctx, p.ID, KindPage, data); err != nil {
			return err
		}
		b.pages, b.entries = append(b.pages, p), b.entries[:0]
	}
	b.entries = append(b.entries, e)
	return nil
}

// Finish stores the manifest. s.End is where the last chunk ends.
func (b *Builder) Finish(ctx context.Context, s State) (*Manifest, error) {
	m := &Manifest{ID: b.NewID(), Topic: b.Folder.Topic, Partition: b.Folder.Partition, State: s, Pages: b.pages, Entries: b.entries}
	if err := m.check(); err != nil { // no object is damaged, so the error is not wrapped
		return nil, fmt.Errorf("build manifest in %s: %v", b.Folder, err)
	}
	data := m.encode()
	if len(data) > MaxManifestBytes {
		return nil, fmt.Errorf("build manifest in %s: %d bytes exceed the limit of %d", b.Folder, len(data), MaxManifestBytes)
	}
	if err := b.put(ctx, m.ID, KindManifest, data); err != nil {
		return nil, err
	}
	return m, nil
}

func (b *Builder) put(ctx context.Context, id ID, kind Kind, data []byte) error {
	name := b.Folder.Name(id, kind)
	if err := b.Store.Put(ctx, name, data); err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	return nil
}
