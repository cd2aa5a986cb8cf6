package metaclient

import (
	"bytes"
	"context"
	"encoding/hex"
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/health"
)

// NodeInfo returns the state of one node. hashAt is the offset of the entry whose hash to return, or chronikapi.None. Brokers other than
// Chronik's do not support the request, which results in an error although the connection works.
func (c *Client) NodeInfo(ctx context.Context, id int32, hashAt int64) (*chronikapi.NodeInfoResponse, error) {
	return nodeInfo(ctx, c.broker(id), &chronikapi.NodeInfoRequest{HashAt: hashAt})
}

func nodeInfo(ctx context.Context, b *kgo.Broker, req *chronikapi.NodeInfoRequest) (*chronikapi.NodeInfoResponse, error) {
	resp, err := b.Request(ctx, req)
	if err != nil {
		return nil, err
	}
	info := resp.(*chronikapi.NodeInfoResponse)
	return info, kerr.ErrorForCode(info.ErrorCode)
}

// NodeStats returns the load of one node.
func (c *Client) NodeStats(ctx context.Context, id int32) (*chronikapi.NodeStatsResponse, error) {
	resp, err := c.broker(id).Request(ctx, &chronikapi.NodeStatsRequest{})
	if err != nil {
		return nil, err
	}
	stats := resp.(*chronikapi.NodeStatsResponse)
	return stats, kerr.ErrorForCode(stats.ErrorCode)
}

// PartitionChecksum asks one node for a checksum of its own log.
func (c *Client) PartitionChecksum(ctx context.Context, id int32, req *chronikapi.PartitionChecksumRequest) (*chronikapi.PartitionChecksumResponse, error) {
	resp, err := c.broker(id).Request(ctx, req)
	if err != nil {
		return nil, err
	}
	r := resp.(*chronikapi.PartitionChecksumResponse)
	if err := kerr.ErrorForCode(r.ErrorCode); err != nil && r.ErrorMessage != "" {
		return r, &NodeError{r.ErrorMessage, err}
	}
	return r, kerr.ErrorForCode(r.ErrorCode)
}

// NodeError is a Kafka error with the node's error message.
type NodeError struct {
	Message string
	Err     error
}

func (e *NodeError) Error() string { return e.Message }
func (e *NodeError) Unwrap() error { return e.Err }

// BaseImage is the newest image at or below an offset that a node has.
type BaseImage struct {
	Image *metadata.Image
	// Hash is the hash of the image on the node. It differs from that of Image only if the node replaced secrets.
	Hash     metadata.Hash
	Redacted int
}

// GetImage returns the newest image at or below an offset from any broker.
func (c *Client) GetImage(ctx context.Context, offset int64) (*BaseImage, error) {
	return getImage(ctx, c.kafka, offset)
}

// GetImageOf is like GetImage, but asks one node.
func (c *Client) GetImageOf(ctx context.Context, id int32, offset int64) (*BaseImage, error) {
	return getImage(ctx, c.broker(id), offset)
}

func getImage(ctx context.Context, from kmsg.Requestor, offset int64) (*BaseImage, error) {
	resp, err := from.Request(ctx, &chronikapi.GetImageRequest{Offset: offset})
	if err != nil {
		return nil, Explain("read the image", err)
	}
	r := resp.(*chronikapi.GetImageResponse)
	if err := refusal(r.ErrorCode, r.ErrorMessage); err != nil {
		return nil, err
	}
	im, err := metadata.Decode(bytes.NewReader(r.Image))
	if err != nil {
		return nil, fmt.Errorf("read the image at %d: %w", r.Offset, err)
	}
	b := &BaseImage{Image: im, Hash: metadata.HashFromBytes(r.Hash), Redacted: int(r.Redacted)}
	if b.Redacted == 0 && b.Hash != im.Hash() {
		return nil, fmt.Errorf("read the image at %d: the node reports hash %s, but the image has %s", r.Offset, b.Hash, im.Hash())
	}
	return b, nil
}

// compareHashes asks all nodes that responded for the hash of the last entry that all of them have applied. Equal hashes mean that the
// history up to there is equal. Images at equal offsets are compared as well.
func (c *Client) compareHashes(ctx context.Context, f *health.Facts) error {
	at := chronikapi.None
	for _, n := range f.Nodes {
		if n.Info != nil && n.State == health.Up && (at < 0 || n.Info.Applied-1 < at) {
			at = n.Info.Applied - 1
		}
	}
	if at < 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, NodeProbeTimeout)
	defer cancel()
	var wg sync.WaitGroup
	failed := make(chan error, len(f.Nodes))
	for _, n := range f.Nodes {
		if n.Info == nil || n.State != health.Up {
			continue
		}
		wg.Go(func() {
			info, err := c.NodeInfo(ctx, n.ID, at)
			if err != nil {
				failed <- err
			} else if info.EntryOffset == at {
				n.HashOffset, n.EntryHash = at, hex.EncodeToString(info.EntryHash[:])
			}
		})
	}
	wg.Wait()
	close(failed)
	return <-failed // nil if there is none
}
