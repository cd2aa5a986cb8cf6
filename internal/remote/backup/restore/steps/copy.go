package steps

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
)

// walk calls visit with the chunks that have offsets in [from, to), at most n at a time.
func (f *Filling) walk(ctx context.Context, m *object.Manifest, from, to int64, n int, visit func([]object.Entry) error) error {
	if from >= to {
		return nil
	}
	some := make([]object.Entry, 0, n)
	for e, err := range m.Walk(f.saved.pages(ctx), from) {
		if err != nil {
			return err
		}
		if some = append(some, e); len(some) == n {
			if err := visit(some); err != nil {
				return err
			}
			some = some[:0]
		}
		if e.End >= to { // the next page may be lost
			break
		}
	}
	return visit(some)
}

// each runs task for the indexes below n in parallel, and returns the worst of their errors.
func (f *Filling) each(n int, task func(i int) error) (err error) {
	errs := make([]error, n)
	f.Parallel(n, func(i int) { errs[i] = task(i) })
	for _, e := range errs {
		err = worse(err, e)
	}
	return err
}

// copyOf returns the entry of a chunk's copy. Its name is the same for every leader, so that none repeats a copy. The first head may refer
// to objects of an earlier leader epoch, despite S2, because no sweep runs during a restore.
func (f *Filling) copyOf(e object.Entry) object.Entry {
	var attempt int32
	if !f.state.From.Tiered {
		attempt = f.state.Retries // a download may have found the chunk damaged, and the user has repaired it since
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %d", e.ID, attempt))
	e.ID = object.ID{Sequence: 1, Epoch: f.state.FirstEpoch, Random: binary.BigEndian.Uint64(sum[:])}
	return e
}

// copyChunks copies the chunks from the log start on. If the log will begin after a lost one, it continues, and returns the last loss.
func (f *Filling) copyChunks(ctx context.Context, m *object.Manifest) error {
	var last error
	err := f.walk(ctx, m, f.start, m.End, f.Requests, func(some []object.Entry) error {
		err := f.each(len(some), func(i int) error { return f.copyChunk(ctx, some[i]) })
		if lost := new(*lostError); errors.As(err, lost) && f.Image.Restore().SkipMissing && !f.mayHaveGaps() {
			last, err = err, nil
		}
		return err
	})
	return worse(last, err)
}

// copyChunk copies a chunk unless that is done, and checks the footer of the copy.
func (f *Filling) copyChunk(ctx context.Context, e object.Entry) error {
	own, source := f.copyOf(e), f.saved.folder.Name(e.ID, object.KindChunk)
	_, err := object.ReadFooter(ctx, f.To, f.own, own)
	if err != nil && object.Lost(err) {
		if err = f.To.Copy(ctx, f.own.Name(own.ID, object.KindChunk), f.From, source, e.Size()); err == nil {
			_, err = object.ReadFooter(ctx, f.To, f.own, own)
		} else if errors.Is(err, objstore.ErrSize) {
			err = fmt.Errorf("%w: %w", object.ErrDamaged, err)
		}
	}
	if err == nil && f.state.From.Tiered {
		f.progress(e.Size())
	}
	return asLost(err, source, e.Base, e.End)
}

// writeManifest lists the copies of the chunks of m, which is nil if there are none, and returns the head.
func (f *Filling) writeManifest(ctx context.Context, m *object.Manifest, s object.State) (*metadata.HeadChange, error) {
	h := &metadata.HeadChange{TopicID: f.TopicID, Partition: f.Partition, LeaderEpoch: f.epoch, LogStart: f.start, End: f.state.StoredEnd(),
		EndEpoch: -1, Tiered: f.state.From.Tiered, Sequence: f.Image.Head(f.TopicID, f.Partition).NextSequence()}
	if m == nil {
		return h, nil
	}
	b := object.Builder{Store: f.To, Folder: f.own, PageEntries: f.PageEntries,
		NewID: func() object.ID { return object.ID{Sequence: h.Sequence, Epoch: f.epoch, Random: f.Random()} }}
	err := f.walk(ctx, m, f.start, m.End, 1, func(some []object.Entry) error {
		if len(some) == 0 {
			return nil
		}
		return b.Add(ctx, f.copyOf(some[0]))
	})
	if err != nil {
		return nil, err
	}
	s.LogStart, s.Tiered, s.WrittenMs = max(f.start, m.Base()), h.Tiered, f.NowMs()
	own, err := b.Finish(ctx, s)
	if err != nil {
		return nil, err
	}
	h.Manifest = metadata.ManifestRef{Sequence: own.Sequence, Epoch: own.Epoch, Random: own.Random, Checksum: own.Checksum}
	h.EndEpoch, h.Bytes, h.Spanning = s.EndEpoch, own.ChunkBytes(), int32(len(s.Transactions))
	return h, nil
}
