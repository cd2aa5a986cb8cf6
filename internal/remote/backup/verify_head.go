package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
)

// listedAtOnce is how many chunks are compared with one pass over a listing.
const listedAtOnce = 16 * object.PageEntries

// headCheck checks the objects of one head.
type headCheck struct {
	store   objstore.Store
	readAll bool
	folder  object.Folder
	topic   string
	count   func(verified) // takes the objects and bytes that have been checked
	block   []byte
	// read names a chunk that is read in full, as are those with a mark. With believe, a mark is enough.
	read    string
	believe bool
	// verdicts, which may be nil, remembers up to maxVerdicts outcomes of reading a chunk.
	verdicts map[string]error

	start int64    // the head's log start
	found verified // only the damage
}

func (p *headCheck) check(ctx context.Context, h *metadata.Head) error {
	if h == nil || h.Manifest.IsZero() {
		return nil
	}
	p.start = h.LogStart
	id := object.ID{Sequence: h.Manifest.Sequence, Epoch: h.Manifest.Epoch, Random: h.Manifest.Random}
	m, err := object.ReadManifest(ctx, p.store, p.folder, id, h.Manifest.Checksum)
	if p.count(verified{Objects: 1, Bytes: h.Manifest.Size}); err != nil {
		return p.note(p.folder.Name(id, object.KindManifest), h.LogStart, h.End, err)
	}
	var chunks []object.Entry
	for _, page := range m.Pages[m.FindPage(p.start):] {
		entries, err := object.ReadPage(ctx, p.store, p.folder, page)
		p.count(verified{Objects: 1, Bytes: int64(page.Bytes)})
		if err := p.note(p.folder.Name(page.ID, object.KindPage), page.Base, page.End, err); err != nil {
			return err
		}
		if chunks = append(chunks, entries...); len(chunks)+object.PageEntries > listedAtOnce {
			if err := p.checkChunks(ctx, chunks); err != nil {
				return err
			}
			chunks = chunks[:0]
		}
	}
	return p.checkChunks(ctx, append(chunks, m.Entries...))
}

// note records damage, and returns any other error.
func (p *headCheck) note(name string, first, end int64, err error) error {
	if !object.Lost(err) {
		return err
	}
	first = max(first, p.start)
	p.found.add(verified{Damaged: 1, Damage: []damage{{Object: name, Topic: p.topic, Partition: p.folder.Partition, First: first, End: max(first, end),
		Problem: strings.TrimPrefix(problem(err), "read "+name+": ")}}})
	return nil
}

func problem(err error) string {
	if errors.Is(err, objstore.ErrNotFound) {
		return problemMissing
	}
	return err.Error()
}

// chunk is an entry with what a listing says about it.
type chunk struct {
	object.Entry
	name   string
	size   int64  // -1 if it is not listed
	mark   string // the name of its mark
	marked bool
}

func (p *headCheck) checkChunks(ctx context.Context, entries []object.Entry) error {
	var chunks []chunk
	for _, e := range entries[object.FindEntry(entries, p.start):] {
		chunks = append(chunks, chunk{Entry: e, name: p.folder.Name(e.ID, object.KindChunk), size: -1, mark: p.folder.Name(e.ID, object.KindDamaged)})
	}
	slices.SortFunc(chunks, func(a, b chunk) int { return cmp.Compare(a.name, b.name) })
	if err := p.list(ctx, chunks); err != nil {
		return err
	}
	for _, c := range chunks {
		var err error
		switch {
		case c.size < 0:
			err = objstore.ErrNotFound
		case c.size != c.Size():
			err = fmt.Errorf("%w: it has %d bytes instead of %d", object.ErrDamaged, c.size, c.Size())
		case c.marked && p.believe:
			err = fmt.Errorf("%w: %s", object.ErrDamaged, problemMarked)
		case p.readAll || c.marked || c.name == p.read:
			err = p.readChunk(ctx, c)
		}
		p.count(verified{Objects: 1, Bytes: c.Size()})
		if err := p.note(c.name, c.Base, c.End, err); err != nil {
			return err
		}
	}
	return nil
}

func (p *headCheck) readChunk(ctx context.Context, c chunk) error {
	err, known := p.verdicts[c.name]
	if !known {
		p.block, err = object.VerifyChunk(ctx, p.store, p.folder, c.Entry, p.block)
	}
	if p.verdicts != nil && len(p.verdicts) < maxVerdicts {
		p.verdicts[c.name] = err
	}
	return err
}

// list sets the sizes and marks of chunks, which are sorted by name. One request covers a thousand objects.
func (p *headCheck) list(ctx context.Context, chunks []chunk) error {
	for after, more := "", true; more && len(chunks) > 0; {
		after = max(after, strings.TrimSuffix(chunks[0].name, string(object.KindChunk))) // skip what lies between two chunks
		objects, again, err := p.store.List(ctx, p.folder.String(), after)
		if err != nil {
			return fmt.Errorf("list %s: %w", p.folder, err)
		}
		for _, o := range objects {
			for ; len(chunks) > 0 && chunks[0].mark <= o.Name; chunks = chunks[1:] { // a mark follows its chunk
				chunks[0].marked = chunks[0].mark == o.Name
			}
			if len(chunks) > 0 && chunks[0].name == o.Name {
				chunks[0].size = o.Size
			}
			after = o.Name
		}
		more = again && len(objects) > 0
	}
	return nil
}
