package read

import (
	"context"
	"errors"
	"fmt"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// Errors of this package; match with errors.Is.
var (
	// ErrStore is part of every error. Clients retry it at the same offset (S13).
	ErrStore = errors.New("cannot read from the store")
	// ErrDeleted is returned if the log start has passed the offset, or tiering has ended. The caller looks at the log again.
	ErrDeleted = fmt.Errorf("%w: the log start has moved", ErrStore)
)

// LostError is returned for an object that the current head refers to, and that is missing or damaged.
type LostError struct {
	Object    string
	Base, End int64 // the offsets that cannot be read
	Err       error
}

func (e *LostError) Error() string {
	return fmt.Sprintf("%v: offsets %d to %d: %v", ErrStore, e.Base, e.End-1, e.Err)
}

func (e *LostError) Unwrap() []error { return []error{ErrStore, e.Err} }

// failure returns the error for a download of the object with the offsets [base, end).
func failure(err error, f object.Folder, id object.ID, kind object.Kind, base, end int64) error {
	switch {
	case err == nil, errors.Is(err, ErrStore):
		return err
	case object.Lost(err):
		return &LostError{Object: f.Name(id, kind), Base: base, End: end, Err: err}
	}
	return fmt.Errorf("%w: %w", ErrStore, err)
}

// Objects downloads and verifies objects. It may answer from a cache: callers do not change the results.
type Objects interface {
	Manifest(ctx context.Context, f object.Folder, ref metadata.ManifestRef) (*object.Manifest, error)
	Page(ctx context.Context, f object.Folder, p object.Page) ([]object.Entry, error)
	Footer(ctx context.Context, f object.Folder, e object.Entry) (*object.Footer, error)
	// Block calls use with the batches of a block, which are valid until use returns.
	Block(ctx context.Context, f object.Folder, p Place, use func(batches []byte)) error
}

// Direct is Objects without a cache.
type Direct struct{ Store objstore.Store }

// Manifest implements Objects.
func (d Direct) Manifest(ctx context.Context, f object.Folder, ref metadata.ManifestRef) (*object.Manifest, error) {
	return object.ReadManifest(ctx, d.Store, f, manifestID(ref), ref.Checksum)
}

// Page implements Objects.
func (d Direct) Page(ctx context.Context, f object.Folder, p object.Page) ([]object.Entry, error) {
	return object.ReadPage(ctx, d.Store, f, p)
}

// Footer implements Objects.
func (d Direct) Footer(ctx context.Context, f object.Folder, e object.Entry) (*object.Footer, error) {
	return object.ReadFooter(ctx, d.Store, f, e)
}

// Block implements Objects.
func (d Direct) Block(ctx context.Context, f object.Folder, p Place, use func([]byte)) error {
	data := make([]byte, p.size())
	err := d.fill(ctx, f, p, data)
	if err == nil {
		use(data[:p.Bytes])
	}
	return err
}

// fill downloads a block into dst, which has p.size() bytes. Its first p.Bytes are then whole batches, and the last one ends at p.End.
func (d Direct) fill(ctx context.Context, f object.Folder, p Place, dst []byte) (err error) {
	if p.footerBytes > 0 {
		_, err = object.ReadChunk(ctx, d.Store, f, p.Chunk, dst)
	} else {
		err = object.ReadBlock(ctx, d.Store, f, p.Chunk.ID, p.Block, dst)
	}
	if err != nil {
		return err
	}
	if end, err := recordbatch.NextOffset(dst[:p.Bytes], p.Base); err != nil || end != p.End {
		return fmt.Errorf("read %s: %w: its batches do not end at offset %d", f.Name(p.Chunk.ID, object.KindChunk), object.ErrDamaged, p.End)
	}
	return nil
}

func manifestID(ref metadata.ManifestRef) object.ID {
	return object.ID{Sequence: ref.Sequence, Epoch: ref.Epoch, Random: ref.Random}
}

// Place is a block of a log.
type Place struct {
	object.Block
	Chunk    object.Entry
	manifest metadata.ManifestRef // that led to it
	aborted  int                  // number of aborted transactions that overlap it
	// footerBytes is set if the footer is downloaded with the block. Block then has no checksum.
	footerBytes int
}

// size returns how many bytes the download of the block has.
func (p *Place) size() int { return p.Bytes + p.footerBytes }

// Stored is the part of one log that is in the store.
type Stored struct {
	Objects Objects
	Folder  object.Folder
	// Head returns the current head, or nil.
	Head func() *metadata.Head
}

// headAttempts bounds how often one read follows a head that keeps changing.
const headAttempts = 4

// withHead calls try with the current head. If an object is missing, a sweep may have deleted it after the head was replaced (S9), so it
// looks up the head again (S13).
func (s Stored) withHead(try func(*metadata.Head) error) error {
	for range headAttempts {
		head := s.Head()
		if !head.IsTiered() {
			return ErrDeleted
		}
		if err := try(head); !s.outdated(err, head.Manifest) {
			return err
		}
	}
	return fmt.Errorf("%w: the head of %s changed during each attempt", ErrStore, s.Folder)
}

// outdated reports whether err is about a missing object that was found with a manifest which the head no longer names.
func (s Stored) outdated(err error, used metadata.ManifestRef) bool {
	if !errors.Is(err, objstore.ErrNotFound) {
		return false
	}
	head := s.Head()
	return !head.IsTiered() || head.Manifest != used
}

// Locate returns the block with the first batch that ends after offset, and up to n-1 following ones that need no other footer.
func (s Stored) Locate(ctx context.Context, offset int64, n int) (places []Place, err error) {
	err = s.withHead(func(head *metadata.Head) error {
		places, _, err = s.locate(ctx, head, offset, n)
		return err
	})
	return places, err
}

func (s Stored) locate(ctx context.Context, head *metadata.Head, offset int64, n int) ([]Place, *object.Footer, error) {
	if offset < head.LogStart {
		return nil, nil, ErrDeleted
	}
	if offset >= head.End {
		return nil, nil, fmt.Errorf("%w: offset %d is not in %s, which ends at %d", ErrStore, offset, s.Folder, head.End)
	}
	m, err := s.manifest(ctx, head)
	if err != nil {
		return nil, nil, err
	}
	chunk, found, err := m.Find(s.pages(ctx), offset)
	if err != nil {
		return nil, nil, err
	}
	if !found || chunk.Base > offset {
		err = fmt.Errorf("%w: it does not list offset %d", object.ErrDamaged, offset)
		return nil, nil, failure(err, s.Folder, m.ID, object.KindManifest, head.LogStart, head.End)
	}
	if plain(chunk) {
		return s.plainFrom(ctx, head, m, chunk, n), &object.Footer{}, nil
	}
	footer, err := s.footer(ctx, chunk)
	if err != nil {
		return nil, nil, err
	}
	blocks := footer.Blocks[footer.Find(offset):]
	places := make([]Place, min(n, len(blocks)))
	for i := range places {
		b := blocks[i]
		places[i] = Place{Block: b, Chunk: chunk, manifest: head.Manifest, aborted: len(footer.AbortedIn(b.Base, b.End))}
	}
	return places, footer, nil
}

// plain reports whether a chunk has one block and no aborted transaction. Its entry then locates the block, and one request reads both the
// block and the footer.
func plain(e object.Entry) bool { return e.FooterBytes == object.FooterBytes(1, 0) }

// plainFrom returns the blocks of a plain chunk and of up to n-1 plain ones that follow it, so that small chunks are read ahead too.
func (s Stored) plainFrom(ctx context.Context, head *metadata.Head, m *object.Manifest, first object.Entry, n int) []Place {
	place := func(e object.Entry) Place {
		return Place{Block: object.Block{Base: e.Base, End: e.End, Bytes: e.DataBytes, MaxTimestampMs: e.MaxTimestampMs}, Chunk: e,
			manifest: head.Manifest, footerBytes: e.FooterBytes}
	}
	places := []Place{place(first)}
	if n == 1 {
		return places
	}
	for e, err := range m.Walk(s.pages(ctx), first.End) {
		if err != nil || !plain(e) || len(places) == n { // the call that begins at this page gets the error
			break
		}
		places = append(places, place(e))
	}
	return places
}

func (s Stored) manifest(ctx context.Context, head *metadata.Head) (*object.Manifest, error) {
	m, err := s.Objects.Manifest(ctx, s.Folder, head.Manifest)
	return m, failure(err, s.Folder, manifestID(head.Manifest), object.KindManifest, head.LogStart, head.End)
}

func (s Stored) pages(ctx context.Context) object.PageReader {
	return func(p object.Page) ([]object.Entry, error) {
		entries, err := s.Objects.Page(ctx, s.Folder, p)
		return entries, failure(err, s.Folder, p.ID, object.KindPage, p.Base, p.End)
	}
}

func (s Stored) footer(ctx context.Context, chunk object.Entry) (*object.Footer, error) {
	footer, err := s.Objects.Footer(ctx, s.Folder, chunk)
	return footer, failure(err, s.Folder, chunk.ID, object.KindChunk, chunk.Base, chunk.End)
}

func (s Stored) block(ctx context.Context, p Place, use func([]byte)) error {
	return p.failure(s.Objects.Block(ctx, s.Folder, p, use), s.Folder)
}

// failure returns the error for a download of the block. If its chunk is missing, so are the other blocks.
func (p *Place) failure(err error, f object.Folder) error {
	if errors.Is(err, objstore.ErrNotFound) {
		return failure(err, f, p.Chunk.ID, object.KindChunk, p.Chunk.Base, p.Chunk.End)
	}
	return failure(err, f, p.Chunk.ID, object.KindChunk, p.Base, p.End)
}

// Want selects batches: from the first one that ends after From, as long as they begin below Until and end below Limit.
type Want struct {
	From, Until, Limit int64
	MaxBytes           int
	MinOne             bool // the first batch may exceed MaxBytes
	Committed          bool // list the aborted transactions
}

// Records are consecutive batches of one block.
type Records struct {
	Batches []byte
	Next    int64            // the offset after them; From if there are none
	Aborted []object.Aborted // that a read_committed consumer of exactly these batches must know (S4, T12)
}

// Read returns a copy of the wanted batches of one block. It is what a Cache does for a fetch, in one call.
func (s Stored) Read(ctx context.Context, w Want) (r Records, err error) {
	err = s.withHead(func(head *metadata.Head) error {
		places, footer, err := s.locate(ctx, head, w.From, 1)
		if err != nil {
			return err
		}
		return s.block(ctx, places[0], func(batches []byte) {
			r, _ = w.cut(batches, footer.Aborted)
			r.Batches = append([]byte(nil), r.Batches...)
		})
	})
	return r, err
}

// cut returns the wanted part of verified batches, and the position in them at which it ends.
func (w Want) cut(batches []byte, aborted []object.Aborted) (r Records, end int) {
	r.Next = w.From
	begin := 0
	for b, err := range recordbatch.Batches(batches) {
		if err != nil {
			break
		}
		if b.LastOffset() < w.From {
			end += len(b.Bytes)
			begin = end
			continue
		}
		first := end == begin
		if b.LastOffset() >= w.Limit || b.BaseOffset >= w.Until && !first || end-begin+len(b.Bytes) > w.MaxBytes && !(first && w.MinOne) {
			break
		}
		end, r.Next = end+len(b.Bytes), b.LastOffset()+1
	}
	if r.Batches = batches[begin:end:end]; w.Committed && end > begin {
		r.Aborted = (&object.Footer{Aborted: aborted}).AbortedIn(w.From, r.Next)
	}
	return r, end
}
