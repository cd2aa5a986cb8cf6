package txn

import (
	"context"
	"errors"
	"fmt"

	"github.com/chronik-io/chronik/internal/clock"
	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/coordinator/group"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Participant ends transactions in the partitions that this node leads.
type Participant struct {
	NodeID   int32
	Replicas Replicas
	Groups   *group.Coordinator
	Image    func() *metadata.Image
	Mesh     peer.Calls   // nil if there are no other nodes
	Clock    *clock.Clock // stamps the markers; may be nil
}

// Replicas are the partitions of a node. replica.Set implements it.
type Replicas interface {
	// AppendMarker appends the marker of a transaction that began at started, unless the partition already has it. done is called when the
	// marker is committed or has failed, unless AppendMarker returns an error.
	AppendMarker(topic uuid.UUID, partition int32, batch []byte, started int64, done func(error)) error
}

// errNotEnded is the error of a marker on another node that was not committed.
var errNotEnded = errors.New("marker not committed")

// Serve answers the requests of coordinators on other nodes.
func (p *Participant) Serve() {
	p.Mesh.Handle(peer.MethodMarkers, peer.Handler(func(ctx context.Context, _ *peer.Hello, m *Markers) ([]string, error) {
		errs := p.End(ctx, m)
		out := make([]string, len(errs))
		for i, err := range errs {
			if err != nil {
				out[i] = err.Error()
			}
		}
		return out, nil
	}))
}

// Send is Options.SendMarkers.
func (p *Participant) Send(ctx context.Context, node int32, m *Markers) ([]error, error) {
	if node == p.NodeID {
		return p.End(ctx, m), nil
	}
	out, err := peer.Ask[[]string](ctx, p.Mesh.Call, node, peer.MethodMarkers, m)
	if err != nil {
		return nil, err
	}
	errs := make([]error, len(out))
	for i, text := range out {
		if text != "" {
			errs[i] = fmt.Errorf("%w: %s", errNotEnded, text)
		}
	}
	return errs, nil
}

// End appends markers, and returns an outcome for each partition: nil if the marker is committed (T2).
func (p *Participant) End(ctx context.Context, m *Markers) []error {
	errs := make([]error, len(m.Partitions))
	type outcome struct {
		i   int
		err error
	}
	outcomes := make(chan outcome, len(m.Partitions))
	for i := range m.Partitions {
		if err := p.end(ctx, m, &m.Partitions[i], func(err error) { outcomes <- outcome{i, err} }); err != nil {
			outcomes <- outcome{i, err}
		}
	}
	for range m.Partitions {
		o := <-outcomes // the wait is bounded by the log
		errs[o.i] = o.err
	}
	return errs
}

// end appends the marker to one partition. done is called when the marker is committed or has failed, unless end returns an error.
func (p *Participant) end(ctx context.Context, m *Markers, at *MarkerPartition, done func(error)) error {
	batch, err := recordbatch.BuildMarker(m.Producer.ID, m.Producer.Epoch, m.Marker, p.Clock.Now().UnixMilli())
	if err != nil {
		return err
	}
	t := p.Image().TopicByID(at.Topic)
	if t == nil {
		return replica.ErrNotLeader
	}
	if t.Name == group.TopicName {
		x := group.Transaction{ProducerID: m.Producer.ID, Epoch: m.Producer.Epoch, Started: m.Marker.Started}
		go func() { done(p.Groups.EndTransaction(ctx, at.Partition, x, m.Marker.Commit, batch)) }()
		return nil
	}
	return p.Replicas.AppendMarker(at.Topic, at.Partition, batch, m.Marker.Started, done)
}
