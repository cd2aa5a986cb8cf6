package owner

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// survey is the listing of a partition's folder.
type survey struct {
	store     objstore.Store
	folder    object.Folder
	chunks    map[object.ID]int64 // with their sizes
	marked    []object.ID         // as damaged
	manifests []object.ID         // newest first
	// sequence and epoch are the highest of any object.
	sequence int64
	epoch    int32
}

func (s *survey) list(ctx context.Context) error {
	s.chunks = map[object.ID]int64{}
	for after, more := "", true; more; {
		objects, again, err := s.store.List(ctx, s.folder.String(), after)
		if err != nil {
			return fmt.Errorf("list its objects: %w", err)
		}
		for _, o := range objects {
			after = o.Name
			_, id, kind, ok := object.ParseName(o.Name)
			if !ok {
				continue
			}
			if id.Sequence >= 1<<62 {
				return fmt.Errorf("%w: the sequence number of %s is too high", ErrClaimRefused, o.Name)
			}
			s.sequence, s.epoch = max(s.sequence, id.Sequence), max(s.epoch, id.Epoch)
			switch kind {
			case object.KindChunk:
				s.chunks[id] = o.Size
			case object.KindDamaged:
				s.marked = append(s.marked, id)
			case object.KindManifest:
				s.manifests = append(s.manifests, id)
			}
		}
		more = again && len(objects) > 0
	}
	slices.Reverse(s.manifests)
	return nil
}

// span is a chunk, or a page that cannot be read.
type span struct{ base, end int64 }

// candidate is a manifest that can be read.
type candidate struct {
	*object.Manifest
	own bool // the head names it
	// missing are its chunks that the store lacks, in order, without those below the log start.
	missing  []span
	lostPage bool // one of them is a page
}

func (c *candidate) intact() bool { return c != nil && len(c.missing) == 0 }

// load returns nil if the manifest is missing or damaged.
func (s *survey) load(ctx context.Context, id object.ID, head metadata.Head) (*candidate, error) {
	m, err := object.ReadListedManifest(ctx, s.store, s.folder, id)
	if object.Lost(err) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	c := &candidate{Manifest: m, own: id == idOf(head.Manifest) && m.Checksum == head.Manifest.Checksum}
	from := m.LogStart
	if c.own || head.Tiered {
		from = max(from, head.LogStart)
	}
	check := func(entries []object.Entry) {
		for _, e := range entries[object.FindEntry(entries, from):] {
			if s.chunks[e.ID] != e.Size() {
				c.missing = append(c.missing, span{e.Base, e.End})
			}
		}
	}
	for _, p := range m.Pages[m.FindPage(from):] {
		entries, err := object.ReadPage(ctx, s.store, s.folder, p)
		if object.Lost(err) {
			c.missing, c.lostPage = append(c.missing, span{p.Base, p.End}), true
		} else if err != nil {
			return nil, err
		}
		check(entries)
	}
	check(m.Entries)
	return c, nil
}

func idOf(r metadata.ManifestRef) object.ID {
	return object.ID{Sequence: r.Sequence, Epoch: r.Epoch, Random: r.Random}
}

// newest returns the manifest that has every record which an owner has removed from its disks (S7), or nil if none can be read. own is that
// of the head, if it can be read.
//
// The store does not say which manifests were committed. One that was not still lists only committed records, and builds on a head that was.
// So the highest sequence number counts, then the highest epoch, then the highest end. A sweep may have deleted a part of such a manifest;
// the committed one is then at most one number below. If none of these is intact, the store has lost objects.
func (s *survey) newest(ctx context.Context, head metadata.Head, own *candidate) (*candidate, error) {
	var damaged *candidate
	for rest := s.manifests; len(rest) > 0; {
		id := rest[0]
		if own != nil && id.Sequence < head.Sequence || damaged != nil && id.Sequence < damaged.Sequence-1 {
			break
		}
		var same []*candidate
		for ; len(rest) > 0 && rest[0].Sequence == id.Sequence && rest[0].Epoch == id.Epoch; rest = rest[1:] {
			if own != nil && rest[0] == own.ID {
				same = slices.Insert(same, 0, own)
			} else if c, err := s.load(ctx, rest[0], head); err != nil {
				return nil, err
			} else if c != nil {
				same = append(same, c)
			}
		}
		slices.SortStableFunc(same, func(a, b *candidate) int { return cmp.Compare(b.End, a.End) })
		for _, c := range same {
			if c.intact() {
				return c, nil
			}
			damaged = cmp.Or(damaged, c)
		}
	}
	if own.intact() && (damaged == nil || damaged.Sequence <= head.Sequence+1) {
		return own, nil
	}
	return cmp.Or(damaged, own), nil
}

// batchAt returns the first stored batch that ends after offset, or nil if it is lost.
func (s *survey) batchAt(ctx context.Context, m *object.Manifest, offset int64) (*Batch, error) {
	block, err := s.batchesAt(ctx, m, offset)
	return firstFrom(block, offset), err
}

// firstFrom returns the first batch that ends after offset, or nil.
func firstFrom(block []*Batch, offset int64) *Batch {
	if i := slices.IndexFunc(block, func(b *Batch) bool { return b.Last >= offset }); i >= 0 {
		return block[i]
	}
	return nil
}

// batchesAt returns the batches of the first block that ends after offset, or none if it is lost.
func (s *survey) batchesAt(ctx context.Context, m *object.Manifest, offset int64) (block []*Batch, err error) {
	data, err := s.blockAt(ctx, m, offset)
	if object.Lost(err) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	for b, err := range recordbatch.Batches(data) {
		if err == nil {
			block = append(block, BatchOf(b.Header))
		}
	}
	return block, nil
}

func (s *survey) blockAt(ctx context.Context, m *object.Manifest, offset int64) ([]byte, error) {
	e, found, err := m.Find(object.Pages(ctx, s.store, s.folder), offset)
	if !found {
		return nil, err
	}
	footer, err := object.ReadFooter(ctx, s.store, s.folder, e)
	if err != nil {
		return nil, err
	}
	block := footer.Blocks[footer.Find(offset)]
	data := make([]byte, block.Bytes)
	return data, object.ReadBlock(ctx, s.store, s.folder, e.ID, block, data)
}
