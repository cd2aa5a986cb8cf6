package copies

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/meta/holders"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/remote/tier/upload"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

const (
	// ownerTimeout bounds the first request of a search, which shows whether the store answers.
	ownerTimeout = 10 * time.Second
	// maxCopies bounds the result for a store that is damaged in many places.
	maxCopies = 1000
)

var errOtherRecords = errors.New("the store has other records at these offsets")

func (s *search) checkOwner(ctx context.Context) error {
	if s.Store == nil || s.Owner == nil {
		return errors.New("this node has no [store] section")
	}
	ctx, cancel := context.WithTimeout(ctx, ownerTimeout)
	defer cancel()
	_, err := s.Owner.Check(ctx)
	return err
}

// askHead reads what a head has of the missing ranges.
func (s *search) askHead(ctx context.Context, h chronikapi.Holding, head *metadata.Head, adopted bool) {
	ranges := within(s.missing(), head.LogStart, head.End)
	if len(ranges) == 0 {
		return
	}
	m, err := upload.ReadManifest(ctx, s.Store, s.folder, head)
	if err != nil {
		s.unreadable(ctx, h, ranges, err)
		return
	}
	s.askManifest(ctx, h, m, ranges, adopted)
}

// askManifest reads some ranges that a manifest lists.
func (s *search) askManifest(ctx context.Context, h chronikapi.Holding, m *object.Manifest, ranges []holders.Range, adopted bool) {
	if m.Compact && h.Note == "" {
		h.Note = "the topic is compacted, so it may have older or fewer records"
	}
	chunks := &chunkReader{store: s.Store, folder: s.folder, manifest: m}
	for _, r := range ranges {
		for r.From < r.To {
			c := replica.Copy{Holding: h, Read: chunks.read,
				Stored: holders.Stored{Verbatim: m.Verbatim, Clean: m.Clean, Compacts: m.Compact, Adopted: adopted}}
			failedTo, err := s.verify(ctx, chunks, r, &c)
			if c.From < c.To {
				s.copies = append(s.copies, c)
			}
			if err == nil || errors.Is(err, errOtherRecords) {
				break
			}
			if !object.Lost(err) || len(s.copies) >= maxCopies {
				failedTo = r.To
			}
			s.unreadable(ctx, h, []holders.Range{{From: c.To, To: failedTo}}, err)
			r.From = failedTo
		}
	}
}

// unreadable records ranges whose objects could not be read.
func (s *search) unreadable(ctx context.Context, h chronikapi.Holding, ranges []holders.Range, err error) {
	h.Note = ""
	if object.Lost(err) {
		err = s.checkOwner(ctx) // the directory may have been unmounted meanwhile
	}
	if err != nil {
		s.failed(h, ranges, err)
		return
	}
	h.State = chronikapi.HoldingDamaged
	s.add(h, ranges)
}

// verify reads a range up to the first error, and describes that much in c. It returns the error, and the
// end of the offsets that it affects.
func (s *search) verify(ctx context.Context, chunks *chunkReader, r holders.Range, c *replica.Copy) (failedTo int64, _ error) {
	c.State = chronikapi.HoldingHas
	c.From, c.To = r.From, r.From
	for c.To < r.To {
		block, end, err := chunks.block(ctx, c.To)
		if err != nil {
			return min(end, r.To), err
		}
		for b := range recordbatch.Batches(block) {
			if b.LastOffset() < c.To || c.To >= r.To {
				continue
			}
			// One batch with the same offset and epoch proves the same history up to it, also across a gap (R10).
			if epoch, ok := s.EpochAt(b.LastOffset()); !ok || epoch != b.LeaderEpoch {
				return r.To, errOtherRecords
			}
			if b.BaseOffset > c.To {
				c.Stored.GapsTo = min(b.BaseOffset, r.To)
			}
			if b.BaseOffset < r.To && (b.Transactional() || b.Control()) {
				c.Stored.Transactions = true
			}
			c.To = min(b.LastOffset()+1, r.To)
		}
	}
	return r.To, nil
}

// chunkReader reads the blocks of one manifest. It keeps the last footer.
type chunkReader struct {
	store    objstore.Store
	folder   object.Folder
	manifest *object.Manifest

	entry  object.Entry
	footer *object.Footer
}

// block returns the verified block with an offset, and its end. With an error, that is the end of the
// offsets which cannot be read.
func (c *chunkReader) block(ctx context.Context, offset int64) (_ []byte, end int64, _ error) {
	if c.footer == nil || offset < c.entry.Base || offset >= c.entry.End {
		e, found, err := c.manifest.Find(object.Pages(ctx, c.store, c.folder), offset)
		if err != nil {
			return nil, c.manifest.Pages[c.manifest.FindPage(offset)].End, err
		}
		if !found || e.Base > offset {
			return nil, c.manifest.End, fmt.Errorf("%w: no chunk has offset %d", object.ErrDamaged, offset)
		}
		footer, err := object.ReadFooter(ctx, c.store, c.folder, e)
		if err != nil {
			return nil, e.End, err
		}
		c.entry, c.footer = e, footer
	}
	b := c.footer.Blocks[c.footer.Find(offset)]
	data := make([]byte, b.Bytes)
	if err := object.ReadBlock(ctx, c.store, c.folder, c.entry.ID, b, data); err != nil {
		return nil, b.End, err
	}
	return data, b.End, b.CheckBatches(data)
}

// read implements replica.Copy.Read.
func (c *chunkReader) read(ctx context.Context, from, to int64) (batches []byte, next int64, _ error) {
	block, _, err := c.block(ctx, from)
	if err != nil {
		return nil, from, err
	}
	next = to // without batches, a gap reaches that far
	for b := range recordbatch.Batches(block) {
		if b.LastOffset() >= from && b.BaseOffset < to {
			batches = append(batches, b.Bytes...)
			next = b.LastOffset() + 1
		}
	}
	return batches, next, nil
}
