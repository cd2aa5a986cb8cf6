package fetcher

import (
	"context"
	"encoding/json"
	"errors"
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
		var page []Progress
		if node == f.o.NodeID {
			page = f.page(req)
		} else if err := f.call(ctx, node, peer.MethodMirrorState, req, &page); err != nil {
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

func (f *Fetcher) serveProgress(_ context.Context, _ *peer.Hello, payload []byte) ([]byte, error) {
	var req progressRequest
	if err := json.Unmarshal(payload, &req); err != nil {
		return nil, fmt.Errorf("read request for progress: %w", err)
	}
	return json.Marshal(f.page(req))
}

// MoveStarts has a node move the log starts of partitions that it leads (X5). It tries all of them, and returns the first error. The node may
// be this one.
func (f *Fetcher) MoveStarts(ctx context.Context, node int32, starts []Start) (err error) {
	if node == f.o.NodeID {
		return f.moveStarts(starts)
	}
	for some := range slices.Chunk(starts, pageSize) {
		if failed := f.call(ctx, node, peer.MethodMirrorStart, some, new(struct{})); err == nil {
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

func (f *Fetcher) serveStarts(_ context.Context, _ *peer.Hello, payload []byte) ([]byte, error) {
	var starts []Start
	if err := json.Unmarshal(payload, &starts); err != nil {
		return nil, fmt.Errorf("read log starts: %w", err)
	}
	return []byte("{}"), f.moveStarts(starts)
}

func (f *Fetcher) call(ctx context.Context, node int32, method peer.Method, request, response any) error {
	if f.o.Mesh == nil {
		return errors.New("this node has no peers")
	}
	payload, err := json.Marshal(request)
	if err == nil {
		payload, err = f.o.Mesh.Call(ctx, node, method, payload)
	}
	if err != nil {
		return err
	}
	return json.Unmarshal(payload, response)
}
