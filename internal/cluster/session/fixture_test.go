package session

import (
	"context"
	"testing"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/uuid"
)

// memoryLog is a metadata log that commits at once.
type memoryLog struct{ im *metadata.Image }

func (l *memoryLog) Image() *metadata.Image { return l.im }

func (l *memoryLog) Propose(_ context.Context, p metalog.Proposal) (int64, error) {
	events, err := p(l.im)
	if err != nil {
		return 0, err
	}
	b := metadata.NewBatch(l.im)
	for i, ev := range events {
		if err := b.Apply(l.im.Offset()+1+int64(i), ev); err != nil {
			return 0, err
		}
	}
	l.im, _ = b.Done()
	return l.im.Offset(), nil
}

// trio returns the controller of brokers 1 to 3 with the topic "t". Its only partition has the replicas 1 2 3,
// all in sync.
func trio(t testing.TB) *controller.Controller {
	t.Helper()
	c := controller.New(controller.Options{Log: &memoryLog{metadata.Empty()}, NodeID: 1, Static: map[string]string{"min.insync.replicas": "2"}})
	for id := range int32(3) {
		register(t, c, id+1, false)
	}
	results, err := c.CreateTopics(t.Context(), []controller.NewTopic{{Name: "t", Partitions: controller.Default, ReplicationFactor: controller.Default,
		Assignment: []controller.Assignment{{Replicas: []int32{1, 2, 3}}}}}, false)
	if err != nil || results[0].Err != nil {
		t.Fatal(results, err)
	}
	return c
}

// register registers a new incarnation of a broker, and returns its epoch.
func register(t testing.TB, c *controller.Controller, id int32, fenced bool) int64 {
	t.Helper()
	epoch, err := c.RegisterBroker(t.Context(), controller.Registration{BrokerID: id, Incarnation: uuid.New(), DiskID: uuid.UUID{byte(id)}, Fenced: fenced})
	if err != nil {
		t.Fatal(err)
	}
	return epoch
}
