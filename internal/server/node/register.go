package node

import (
	"context"
	"fmt"
	"net"
	"strconv"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// register registers this process as a broker. It returns ErrRemoved if the cluster removes this node meanwhile.
func (n *Node) register(ctx context.Context) error {
	r, err := n.registration()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		select {
		case <-n.removed:
			cancel(ErrRemoved)
		case <-ctx.Done():
		}
	}()
	if err := n.broker.Register(ctx, r); err != nil {
		return err
	}
	n.run("checkpoints", func(ctx context.Context) error {
		return n.runs.Run(ctx, n.mesh, func() uint64 { return n.store.DurableSeq() + uint64(n.meta.Commit()) })
	})
	return nil
}

// registration returns the registration of this process.
func (n *Node) registration() (controller.Registration, error) {
	endpoints, err := n.endpoints()
	if err != nil {
		return controller.Registration{}, fmt.Errorf("register broker: %w", err)
	}
	return controller.Registration{BrokerID: n.id.NodeID, Incarnation: n.incarnation, DiskID: n.id.DiskID, Rack: n.c.Kafka["broker.rack"],
		Endpoints: endpoints, Fenced: n.fencedAtFirst()}, nil
}

// endpoints returns the addresses at which others reach this node.
func (n *Node) endpoints() ([]metadata.Endpoint, error) {
	type listener struct{ name, address string }
	var listeners []listener
	for i, l := range n.c.Listeners() {
		listeners = append(listeners, listener{l.Name, clientAddress(l.Advertise, n.configured(n.c.NodeID).Kafka, n.ports.clients[i].Addr())})
	}
	own := n.advertised()
	listeners = append(listeners, listener{metadata.ListenerWAL, own.WAL}, listener{metadata.ListenerRaft, own.Raft})
	var all []metadata.Endpoint
	for _, l := range listeners {
		host, port, err := net.SplitHostPort(l.address)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", l.name, err)
		}
		p, err := strconv.ParseUint(port, 10, 16)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", l.name, err)
		}
		all = append(all, metadata.Endpoint{Listener: l.name, Host: host, Port: int32(p)})
	}
	return all, nil
}

// fencedAtFirst reports whether this broker registers as fenced and stays so until clients can reach it. A single node registers unfenced.
func (n *Node) fencedAtFirst() bool {
	return !n.single() || n.meta.Image().BrokerCount() > 1
}
