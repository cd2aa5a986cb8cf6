package status

import (
	"context"
	"errors"

	"github.com/chronik-io/chronik/internal/remote/tier/upload"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/uuid"
)

// lostObject is an object that a reader (S13) or local retention (S7) has found missing or damaged.
type lostObject struct {
	Topic     uuid.UUID `json:"topic"`
	Partition int32     `json:"partition"`
	Object    string    `json:"object"` // empty for a page of a manifest
}

// announceLosses sends the alarms of this node to all nodes. An alarm ends with the process
// or the leadership, whereas the controller checks the object and records the damage (S18). Nodes that
// do not answer get the alarms with the next sample.
func (m *Monitor) announceLosses(ctx context.Context) {
	if lost := m.o.Section.lostObjects(); len(lost) > 0 {
		m.askAll(ctx, question{Lost: lost})
	}
}

// lostObjects returns at most chronikapi.MaxStoreProblems objects that readers miss, or that stop
// local retention.
func (s *Section) lostObjects() (all []lostObject) {
	for _, a := range s.Reads().Alarms {
		all = append(all, lostObject{Topic: a.ID.Topic, Partition: a.ID.Partition, Object: a.Object})
	}
	for _, t := range s.Uploads().Topics {
		if !errors.Is(t.Err, upload.ErrOnlyCopy) {
			continue
		}
		lost := lostObject{Topic: t.ID, Partition: t.ErrPartition}
		if partial := (*upload.PartialCopy)(nil); errors.As(t.Err, &partial) {
			lost.Object = partial.Object
		}
		all = append(all, lost)
	}
	return bounded(all)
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
