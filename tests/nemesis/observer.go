package nemesis

import (
	"bytes"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// askWithin is the timeout of a request to a node.
const askWithin = time.Second

// Observer reads the state of each node of a cluster and compares the nodes' images.
type Observer struct {
	nodes []*kgo.Client

	mu     sync.Mutex // guards the fields below
	hashes map[int64]seenHash
	asked  int // number of responses with the hash of an image
	equal  int // number of those that could be compared with another node
	differ []string
}

type seenHash struct {
	hash [16]byte
	node int
}

// NewObserver returns an Observer for the nodes at the addresses.
func NewObserver(addresses []string) (*Observer, error) {
	o := &Observer{hashes: map[int64]seenHash{}}
	for _, a := range addresses {
		opts, err := metaclient.BaseOptions("chronik-nemesis", metaclient.Target{Bootstrap: []string{a}})
		if err != nil {
			return nil, err
		}
		c, err := kgo.NewClient(append(opts, kgo.DialTimeout(askWithin))...)
		if err != nil {
			return nil, err
		}
		o.nodes = append(o.nodes, c)
	}
	return o, nil
}

// Close closes the connections.
func (o *Observer) Close() {
	for _, c := range o.nodes {
		c.Close()
	}
}

// Info returns the state of a node. It compares the hash of the node's image with those that were returned for the same offset before.
func (o *Observer) Info(ctx context.Context, node int) (*chronikapi.NodeInfoResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	resp, err := o.nodes[node].SeedBrokers()[0].Request(ctx, chronikapi.NewNodeInfoRequest())
	if err != nil {
		return nil, err
	}
	info := resp.(*chronikapi.NodeInfoResponse)
	if err := kerr.ErrorForCode(info.ErrorCode); err != nil {
		return nil, err
	}
	o.note(node, info)
	return info, nil
}

func (o *Observer) note(node int, info *chronikapi.NodeInfoResponse) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.asked++
	seen, ok := o.hashes[info.ImageOffset]
	switch {
	case !ok:
		o.hashes[info.ImageOffset] = seenHash{info.ImageHash, node}
	case seen.hash != info.ImageHash:
		o.differ = append(o.differ, fmt.Sprintf("image at offset %d: hash %x on node %d, %x on node %d",
			info.ImageOffset, seen.hash, seen.node+1, info.ImageHash, node+1))
	case seen.node != node:
		o.equal++
	}
}

// Compared returns how many image hashes were received, how many of them could be compared with another node's at the same offset, and the
// differences.
func (o *Observer) Compared() (asked, compared int, differ []string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.asked, o.equal, o.differ
}

// Infos returns the state of all nodes, nil for those that do not respond.
func (o *Observer) Infos(ctx context.Context) []*chronikapi.NodeInfoResponse {
	all := make([]*chronikapi.NodeInfoResponse, len(o.nodes))
	var wg sync.WaitGroup
	for i := range o.nodes {
		wg.Go(func() {
			if info, err := o.Info(ctx, i); err == nil {
				all[i] = info
			}
		})
	}
	wg.Wait()
	return all
}

// Controller returns the index of the node that leads the metadata log, or -1. If two nodes claim to lead, it is the one with the higher
// ballot.
func (o *Observer) Controller(ctx context.Context) int {
	best, term := -1, int64(-1)
	for i, info := range o.Infos(ctx) {
		if info != nil && info.Role == "leader" && info.BallotTerm > term {
			best, term = i, info.BallotTerm
		}
	}
	return best
}

// Watch reads the state of all nodes repeatedly until ctx is done.
func (o *Observer) Watch(ctx context.Context, every time.Duration) {
	for ctx.Err() == nil {
		o.Infos(ctx)
		_ = pause.For(ctx, every) // the loop condition handles the error
	}
}

// Settle waits until all nodes have applied all entries and nothing has changed for the duration quiet. It returns the image of each node.
func (o *Observer) Settle(ctx context.Context, quiet time.Duration) ([]*metadata.Image, error) {
	since, at := time.Now(), int64(-1)
	for {
		infos := o.Infos(ctx)
		if offset, ok := settled(infos); !ok || offset != at {
			since, at = time.Now(), offset
		} else if time.Since(since) >= quiet {
			images, moved, err := o.images(ctx, infos, at)
			if err != nil {
				return nil, err
			}
			if !moved {
				return images, nil
			}
			since, at = time.Now(), -1
		}
		if err := pause.For(ctx, 20*time.Millisecond); err != nil {
			return nil, fmt.Errorf("nodes did not settle: %s: %w", positions(infos), err)
		}
	}
}

// images returns each node's image at an offset. moved is set if a node has applied more entries in the meantime.
func (o *Observer) images(ctx context.Context, infos []*chronikapi.NodeInfoResponse, at int64) (images []*metadata.Image, moved bool, err error) {
	for i, in := range infos {
		im, err := o.Image(ctx, i, at)
		if err != nil {
			return nil, false, fmt.Errorf("image of node %d at %d: %w", i+1, at, err)
		}
		if im.Offset() != at {
			return nil, true, nil
		}
		if im.Hash().Bytes() != in.ImageHash {
			return nil, false, fmt.Errorf("node %d: image at %d has reported hash %x, but actual hash %s", i+1, at, in.ImageHash, im.Hash())
		}
		images = append(images, im)
	}
	return images, false, nil
}

// settled reports whether all nodes have applied all entries, and the offset of the last one. All offsets in a NodeInfo except ImageOffset
// are exclusive ends.
func settled(infos []*chronikapi.NodeInfoResponse) (offset int64, ok bool) {
	offset = -1
	for _, in := range infos {
		if in == nil || in.End != in.Commit || in.Applied != in.Commit || in.ImageOffset != in.Commit-1 || in.Leader < 0 {
			return -1, false
		}
		if offset >= 0 && in.ImageOffset != offset {
			return -1, false
		}
		offset = in.ImageOffset
	}
	return offset, true
}

func positions(infos []*chronikapi.NodeInfoResponse) string {
	s := ""
	for i, in := range infos {
		if in == nil {
			s += fmt.Sprintf("[node %d: no response]", i+1)
			continue
		}
		s += fmt.Sprintf("[node %d: %s of %d, term %d, end %d, commit %d, applied %d, image %d]", i+1, in.Role, in.Leader, in.BallotTerm, in.End, in.Commit, in.Applied, in.ImageOffset)
	}
	return s
}

// Image returns a node's image at an offset.
func (o *Observer) Image(ctx context.Context, node int, offset int64) (*metadata.Image, error) {
	resp, err := o.nodes[node].SeedBrokers()[0].Request(ctx, &chronikapi.GetImageRequest{Offset: offset})
	if err != nil {
		return nil, err
	}
	r := resp.(*chronikapi.GetImageResponse)
	if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
		return nil, fmt.Errorf("%w: %s", err, r.ErrorMessage)
	}
	return metadata.Decode(bytes.NewReader(r.Image))
}

// AwaitAll waits until all nodes respond and follow the same leader, and returns its ID.
func (o *Observer) AwaitAll(ctx context.Context, within time.Duration) (leader int32, err error) {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	err = poll.Retry(ctx, func() error {
		infos, ok := o.Infos(ctx), false
		if leader, ok = agreed(infos); !ok {
			return fmt.Errorf("nodes did not agree on a leader: %s", positions(infos))
		}
		return nil
	})
	return leader, err
}

func agreed(infos []*chronikapi.NodeInfoResponse) (leader int32, ok bool) {
	leader = -1
	for _, in := range infos {
		if in == nil || in.Leader < 0 || leader >= 0 && in.Leader != leader {
			return -1, false
		}
		leader = in.Leader
	}
	return leader, true
}
