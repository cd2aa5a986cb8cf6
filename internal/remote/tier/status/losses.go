package status

import (
	"context"

	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/uuid"
)

// lostObject is an object for which a reader has raised an alarm (S13).
type lostObject struct {
	Topic     uuid.UUID `json:"topic"`
	Partition int32     `json:"partition"`
	Object    string    `json:"object"`
}

// announceLosses sends the alarms of this node's readers to all nodes. An alarm ends with the process
// or the leadership, whereas the controller checks the object and records the damage (S18). Nodes that
// do not answer get the alarms with the next sample.
func (m *Monitor) announceLosses(ctx context.Context) {
	var q question
	for _, a := range m.o.Section.Reads().Alarms {
		q.Lost = append(q.Lost, lostObject{Topic: a.ID.Topic, Partition: a.ID.Partition, Object: a.Object})
	}
	if len(q.Lost) > 0 {
		m.askAll(ctx, q)
	}
}

// suspect passes on the alarms of a node.
func (m *Monitor) suspect(lost []lostObject) {
	if m.o.Section == nil || m.o.Section.Suspect == nil {
		return
	}
	for _, l := range lost {
		m.o.Section.Suspect(partition.ID{Topic: l.Topic, Partition: l.Partition}, l.Object)
	}
}
