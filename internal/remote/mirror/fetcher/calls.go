package fetcher

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/uuid"
)

// pageSize is the number of partitions in one call between nodes.
const pageSize = 500

// progressRequest asks for the partitions from an id on.
type progressRequest struct {
	Query
	From partition.ID
}

// Progress returns the progress of the read-only partitions that a node leads, sorted by topic id and partition. The node may be this one.
func (f *Fetcher) Progress(ctx context.Context, node int32, q Query) ([]Progress, error) {
	var all []Progress
	for req := (progressRequest{Query: q}); ; {
		page, err := f.progressCall().Ask(ctx, node, req)
		if err != nil {
			return nil, fmt.Errorf("get the progress of mirror partitions: %w", err)
		}
		if all = append(all, page...); len(page) < pageSize {
			return all, nil
		}
		req.From = partition.ID{Topic: page[len(page)-1].TopicID, Partition: page[len(page)-1].Partition + 1}
	}
}

func (f *Fetcher) page(req progressRequest) []Progress {
	led, now := *f.led.Load(), time.Now()
	from, _ := slices.BinarySearchFunc(led, req.From, func(p *part, id partition.ID) int { return compareIDs(p.id, id) })
	topics := make(map[uuid.UUID]bool, len(req.Topics))
	for _, id := range req.Topics {
		topics[id] = true
	}
	var page []Progress
	for _, p := range led[from:] {
		if len(topics) > 0 && !topics[p.id.Topic] || !req.Mirror.IsZero() && p.lastShown().mirror != req.Mirror {
			continue
		}
		if progress, ok := p.progress(now); ok {
			if page = append(page, progress); len(page) == pageSize {
				break
			}
		}
	}
	return page
}

func (f *Fetcher) progressCall() peer.RPC[progressRequest, []Progress] {
	return peer.RPC[progressRequest, []Progress]{Method: peer.MethodMirrorState, Mesh: f.o.Mesh, Self: f.o.NodeID,
		Answer: func(_ context.Context, req progressRequest) ([]Progress, error) { return f.page(req), nil }}
}

// MoveStarts has a node move the log starts of partitions that it leads (X5). It tries all of them, and returns the first error. The node may
// be this one.
func (f *Fetcher) MoveStarts(ctx context.Context, node int32, starts []Start) (err error) {
	for some := range slices.Chunk(starts, pageSize) {
		if _, failed := f.startsCall().Ask(ctx, node, some); err == nil {
			err = failed
		}
	}
	return err
}

func (f *Fetcher) moveStarts(starts []Start) (err error) {
	for _, s := range starts {
		if failed := f.moveStart(s); err == nil && failed != nil {
			err = fmt.Errorf("move the log start of partition %d of topic %s: %w", s.Partition, s.TopicID, failed)
		}
	}
	return err
}

func (f *Fetcher) moveStart(s Start) error {
	r := f.o.Replicas.Get(s.TopicID, s.Partition)
	if r == nil {
		return replica.ErrNotLeader
	}
	epoch, _, leads := r.MirrorLead()
	if !leads {
		return replica.ErrNotLeader
	}
	return r.AdvanceMirroredStart(epoch, min(s.Offset, r.HighWatermark()))
}

func (f *Fetcher) startsCall() peer.RPC[[]Start, struct{}] {
	return peer.RPC[[]Start, struct{}]{Method: peer.MethodMirrorStart, Mesh: f.o.Mesh, Self: f.o.NodeID,
		Answer: func(_ context.Context, starts []Start) (struct{}, error) { return struct{}{}, f.moveStarts(starts) }}
}
