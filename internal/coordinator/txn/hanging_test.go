package txn

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/uuid"
)

// tool sends markers to node 2, which leads the partitions. The coordinator is the rig's, on node 1.
type tool struct {
	im       *metadata.Image
	handlers map[peer.Method]peer.CallHandler // of node 1
	progress partition.Progress
	paused   bool
	asked    func() // runs when the coordinator has answered
	appended int
}

func newTool(r *rig, coordinator int32) *tool {
	b := metadata.NewBatch(r.o.Image())
	ev := &metadata.TopicCreated{Name: TopicName, TopicID: uuid.UUID{9}, Internal: true,
		Partitions: []metadata.PartitionState{{Replicas: []int32{1}, ISR: []int32{1}, Leader: coordinator}}}
	if err := b.Apply(r.o.Image().Offset()+1, ev); err != nil {
		r.t.Fatal(err)
	}
	x := &tool{handlers: map[peer.Method]peer.CallHandler{}, progress: partition.Progress{Open: true}, asked: func() {}}
	x.im, _ = b.Done()
	(&Client{NodeID: 1, Coordinator: r.Coordinator, Mesh: x}).Serve()
	return x
}

func (x *tool) Handle(method peer.Method, fn peer.CallHandler) { x.handlers[method] = fn }

func (x *tool) Call(ctx context.Context, _ int32, method peer.Method, payload []byte) ([]byte, error) {
	if x.handlers[method] == nil {
		return nil, peer.ErrNoHandler
	}
	defer x.asked()
	return x.handlers[method](ctx, nil, payload)
}

func (x *tool) AppendMarker(_ uuid.UUID, _ int32, _ []byte, _ int64, done func(error)) error {
	if !x.paused {
		return errors.New("the producer could have written before the marker")
	}
	x.appended++
	done(nil)
	return nil
}

func (x *tool) Progress(int64) partition.Progress { return x.progress }

func (x *tool) Pause(int64) (resume func()) {
	x.paused = true
	return func() { x.paused = false }
}

func (x *tool) abort(ctx context.Context, p Producer, topic string) error {
	image := func() *metadata.Image { return x.im }
	m := &Markers{Producer: p, Marker: recordbatch.Marker{Started: -1}, Partitions: []MarkerPartition{{Topic: topics[topic]}}}
	c := &Client{NodeID: 2, Image: image, Mesh: x}
	return c.EndHanging(ctx, &Participant{Replicas: x, Image: image}, m, func(MarkerPartition) (Producers, error) { return x, nil })[0]
}

// The producer has a transaction in topic a, so one in topic b is hanging (T20).
func TestToolsEndOnlyHangingTransactions(t *testing.T) {
	for _, c := range []struct {
		name, topic string
		prepare     func(r *rig, x *tool, p Producer)
		want        error
		appended    int
	}{
		{name: "hanging", topic: "b", appended: 1},
		{name: "ongoing", topic: "a", want: ErrConcurrent},
		{name: "committing", topic: "a", want: ErrConcurrent, prepare: func(r *rig, _ *tool, p Producer) {
			r.setAway("a", true)
			if _, err := r.End(r.t.Context(), EndRequest{ID: "x", Producer: p, Commit: true}); err != nil {
				r.t.Fatal(err)
			}
		}},
		{name: "nothing open", topic: "b", prepare: func(_ *rig, x *tool, _ Producer) { x.progress.Open = false }},
		{name: "written meanwhile", topic: "b", want: ErrConcurrent, prepare: func(_ *rig, x *tool, _ Producer) {
			x.asked = func() { x.progress.LastSequence++ }
		}},
		{name: "no coordinator", topic: "b", want: statelog.ErrNotAvailable, prepare: func(r *rig, x *tool, _ Producer) {
			x.im = newTool(r, metadata.NoLeader).im
		}},
		{name: "coordinator has moved", topic: "b", want: statelog.ErrNotAvailable, prepare: func(r *rig, _ *tool, _ Producer) { r.Resigned(0) }},
		{name: "coordinator is loading", topic: "b", want: statelog.ErrNotAvailable, prepare: func(r *rig, _ *tool, _ Producer) {
			r.Elected(0, r.epoch+1) // the log refuses this epoch
		}},
		{name: "earlier release", topic: "b", want: statelog.ErrNotAvailable, prepare: func(_ *rig, x *tool, _ Producer) {
			delete(x.handlers, peer.MethodSearch)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			run(t, func(t *testing.T, r *rig) {
				p := r.init("x")
				r.begin("x", p, "a")
				x := newTool(r, 1)
				if c.prepare != nil {
					c.prepare(r, x, p)
				}
				synctest.Wait()
				if err := x.abort(t.Context(), p, c.topic); !errors.Is(err, c.want) || x.appended != c.appended {
					t.Errorf("error %v and %d markers, want %v and %d", err, x.appended, c.want, c.appended)
				}
				if x.paused {
					t.Error("the producer stays paused")
				}
			})
		})
	}
}
