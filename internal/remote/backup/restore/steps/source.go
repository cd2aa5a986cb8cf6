package steps

import (
	"context"
	"fmt"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// savedLog reads the log of one partition in a backup. Its methods return a lostError for an object that is missing or damaged.
type savedLog struct {
	store  objstore.Store
	folder object.Folder
	head   *metadata.HeadChange
}

func savedLogOf(s objstore.Store, cluster string, h *metadata.HeadChange) savedLog {
	return savedLog{s, object.Folder{Cluster: cluster, Topic: h.TopicID, Partition: h.Partition}, h}
}

func (l savedLog) manifest(ctx context.Context) (*object.Manifest, error) {
	id := idOf(l.head.Manifest)
	m, err := object.ReadManifest(ctx, l.store, l.folder, id, l.head.Manifest.Checksum)
	return m, asLost(err, l.folder.Name(id, object.KindManifest), 0, l.head.End)
}

func (l savedLog) pages(ctx context.Context) object.PageReader {
	return func(p object.Page) ([]object.Entry, error) {
		entries, err := object.ReadPage(ctx, l.store, l.folder, p)
		return entries, asLost(err, l.folder.Name(p.ID, object.KindPage), p.Base, p.End)
	}
}

func (l savedLog) footer(ctx context.Context, e object.Entry) (*object.Footer, error) {
	footer, err := object.ReadFooter(ctx, l.store, l.folder, e)
	return footer, asLost(err, l.folder.Name(e.ID, object.KindChunk), e.Base, e.End)
}

// block reads a block into dst. If it is damaged, the rest of its chunk counts as lost too.
func (l savedLog) block(ctx context.Context, e object.Entry, b object.Block, dst []byte) error {
	return asLost(object.ReadBlock(ctx, l.store, l.folder, e.ID, b, dst), l.folder.Name(e.ID, object.KindChunk), b.Base, e.End)
}

// findCut returns the offset of the first batch with a timestamp after untilMs, or the end of the log. Timestamps need not be in order.
// It reads only objects that have such a timestamp.
func (l savedLog) findCut(ctx context.Context, untilMs int64) (int64, error) {
	start := l.head.LogStart
	if start >= l.head.End {
		return start, nil
	}
	m, err := l.manifest(ctx)
	if err != nil {
		return 0, err
	}
	for from := start; ; { // the later timestamp of the first chunk may be below the log start
		e, found, err := m.FindTime(l.pages(ctx), from, untilMs+1)
		if err != nil || !found {
			return l.head.End, err
		}
		footer, err := l.footer(ctx, e)
		if err != nil {
			return 0, err
		}
		for _, b := range footer.Blocks[footer.Find(from):] {
			if b.MaxTimestampMs <= untilMs {
				continue
			}
			data := make([]byte, b.Bytes)
			if err := l.block(ctx, e, b, data); err != nil {
				return 0, err
			}
			for batch, err := range recordbatch.Batches(BatchesFrom(data, start)) {
				if err != nil {
					return 0, fmt.Errorf("find the cut after offset %d: %w: %w", b.Base, partition.ErrBadBatch, err)
				}
				if batch.MaxTimestamp > untilMs {
					return max(batch.BaseOffset, start), nil
				}
			}
		}
		from = e.End
	}
}
