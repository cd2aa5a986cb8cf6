package broker

import (
	"context"
	"errors"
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
	b.o.Mesh.Handle(peer.MethodHandOver, peer.Handler(b.handleHandOver))
	b.o.Mesh.Handle(peer.MethodCompare, peer.Handler(b.handleCompare))
	b.o.Mesh.Handle(peer.MethodMend, peer.Handler(b.handleMend))
	b.o.Mesh.Handle(peer.MethodUsage, b.handleUsage)
	b.o.Mesh.Handle(peer.MethodOffsets, b.handleOffsets)
}

// Compare asks a follower's node for its contents of a range.
func (b *Broker) Compare(ctx context.Context, node int32, x *replica.Range) (replica.Comparison, error) {
	return peer.Ask[replica.Comparison](ctx, b.o.Mesh.Call, node, peer.MethodCompare, x)
}

// handleCompare answers a comparison request of a leader on another node.
func (b *Broker) handleCompare(_ context.Context, _ *peer.Hello, x *replica.Range) (replica.Comparison, error) {
	return b.o.Replicas.Compare(x), nil
}

// Donate sends a damaged leader's request to a follower's node.
func (b *Broker) Donate(ctx context.Context, node int32, q *replica.MendRequest) (replica.MendAnswer, error) {
	return peer.Ask[replica.MendAnswer](ctx, b.o.Mesh.Call, node, peer.MethodMend, q)
}

// handleMend answers a damaged leader on another node.
func (b *Broker) handleMend(ctx context.Context, _ *peer.Hello, q *replica.MendRequest) (replica.MendAnswer, error) {
	return b.o.Replicas.Donate(ctx, q)
}

// HandOver asks a leader, which may be this node, to hand over partitions; see controller.Options.
func (b *Broker) HandOver(ctx context.Context, leader int32, moves []metadata.HandOver) ([]error, error) {
	if leader == b.o.NodeID {
		return b.handOverHere(ctx, moves), nil
	}
	outcomes, err := peer.Ask[[]string](ctx, b.o.Mesh.Call, leader, peer.MethodHandOver, moves)
	if err != nil {
		return nil, err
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
func (b *Broker) handleHandOver(ctx context.Context, _ *peer.Hello, moves []metadata.HandOver) ([]string, error) {
	outcomes := make([]string, len(moves))
	for i, err := range b.handOverHere(ctx, moves) {
		if err != nil {
			outcomes[i] = err.Error()
		}
	}
	return outcomes, nil
}
