package broker

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// handOverFor is how long a leader tries to complete a handover that the controller has requested. The controller waits slightly longer.
const handOverFor = 3 * time.Second

// Serve connects this node's replicas with those of other nodes: from now on it accepts the data that they push.
func (b *Broker) Serve() {
	b.o.Mesh.HandleStream(peer.ClassLive, b.o.Replicas.Serve)
	b.o.Mesh.HandleStream(peer.ClassCatchUp, b.o.Replicas.ServeCatchUp)
	b.o.Mesh.Handle(peer.MethodHandOver, b.handleHandOver)
	b.o.Mesh.Handle(peer.MethodCompare, b.handleCompare)
	b.o.Mesh.Handle(peer.MethodMend, b.handleMend)
	b.o.Mesh.Handle(peer.MethodUsage, b.handleUsage)
	b.o.Mesh.Handle(peer.MethodOffsets, b.handleOffsets)
}

// Compare asks a follower's node for its contents of a range.
func (b *Broker) Compare(ctx context.Context, node int32, x *replica.Range) (c replica.Comparison, err error) {
	payload, err := json.Marshal(x)
	if err != nil {
		return c, fmt.Errorf("encode range: %w", err)
	}
	back, err := b.o.Mesh.Call(ctx, node, peer.MethodCompare, payload)
	if err != nil {
		return c, err
	}
	if err := json.Unmarshal(back, &c); err != nil {
		return replica.Comparison{}, fmt.Errorf("read comparison: %w", err)
	}
	return c, nil
}

// handleCompare answers a comparison request of a leader on another node.
func (b *Broker) handleCompare(_ context.Context, _ *peer.Hello, payload []byte) ([]byte, error) {
	var x replica.Range
	if err := json.Unmarshal(payload, &x); err != nil {
		return nil, fmt.Errorf("read range: %w", err)
	}
	return json.Marshal(b.o.Replicas.Compare(&x))
}

// Donate sends a damaged leader's request to a follower's node.
func (b *Broker) Donate(ctx context.Context, node int32, q *replica.MendRequest) (a replica.MendAnswer, err error) {
	payload, err := json.Marshal(q)
	if err == nil {
		payload, err = b.o.Mesh.Call(ctx, node, peer.MethodMend, payload)
	}
	if err == nil {
		err = json.Unmarshal(payload, &a)
	}
	return a, err
}

// handleMend answers a damaged leader on another node.
func (b *Broker) handleMend(ctx context.Context, _ *peer.Hello, payload []byte) ([]byte, error) {
	var q replica.MendRequest
	if err := json.Unmarshal(payload, &q); err != nil {
		return nil, fmt.Errorf("read repair request: %w", err)
	}
	a, err := b.o.Replicas.Donate(ctx, &q)
	if err != nil {
		return nil, err
	}
	return json.Marshal(&a)
}

// HandOver asks a leader, which may be this node, to hand over partitions; see controller.Options.
func (b *Broker) HandOver(ctx context.Context, leader int32, moves []metadata.HandOver) ([]error, error) {
	if leader == b.o.NodeID {
		return b.handOverHere(ctx, moves), nil
	}
	payload, err := json.Marshal(moves)
	if err != nil {
		return nil, fmt.Errorf("encode hand-overs: %w", err)
	}
	back, err := b.o.Mesh.Call(ctx, leader, peer.MethodHandOver, payload)
	if err != nil {
		return nil, err
	}
	var outcomes []string
	if err := json.Unmarshal(back, &outcomes); err != nil {
		return nil, fmt.Errorf("read outcomes of hand-overs: %w", err)
	}
	results := make([]error, len(outcomes))
	for i, o := range outcomes {
		if o != "" {
			results[i] = errors.New(o)
		}
	}
	return results, nil
}

func (b *Broker) handOverHere(ctx context.Context, moves []metadata.HandOver) []error {
	ctx, cancel := context.WithTimeout(ctx, handOverFor)
	defer cancel()
	return b.o.Replicas.HandOver(ctx, moves)
}

// handleHandOver hands over partitions at the controller's request. The answer has an error text for each partition, or "" on success.
func (b *Broker) handleHandOver(ctx context.Context, _ *peer.Hello, payload []byte) ([]byte, error) {
	var moves []metadata.HandOver
	if err := json.Unmarshal(payload, &moves); err != nil {
		return nil, fmt.Errorf("read hand-overs: %w", err)
	}
	outcomes := make([]string, len(moves))
	for i, err := range b.handOverHere(ctx, moves) {
		if err != nil {
			outcomes[i] = err.Error()
		}
	}
	return json.Marshal(outcomes)
}
