package share

import (
	"errors"

	"github.com/chronik-io/chronik/internal/coordinator/share/state"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Task is work for the share coordinator. It is read-only, and may be used without the host's lock. A group has one in flight at most.
type Task struct {
	group string
	steps []step
}

// step initializes, resets or deletes the state of the pending partitions of a topic.
type step struct {
	topicState
	topic  uuid.UUID
	epoch  int32 // the state epoch
	resets map[int32]int64
}

// Requests returns the requests of the task. Group.Finish needs their results in the same order.
func (t *Task) Requests() (requests []state.Request) {
	for i := range t.steps {
		s := &t.steps[i]
		for p := s.from; p < s.to; p++ {
			op, start := s.operation(p)
			requests = append(requests, state.Request{Op: op, Key: state.Key{Group: t.group, Topic: s.topic, Partition: p}, StateEpoch: s.epoch, Start: start})
		}
	}
	return requests
}

// operation returns what the step does to a partition, and the start offset of new state (E12, E13).
func (s *step) operation(partition int32) (state.Op, int64) {
	offset, reset := s.resets[partition]
	switch {
	case s.deleting:
		return state.OpDelete, NoOffset
	case reset:
		return state.OpReset, offset
	case s.initialized > 0 && partition >= s.initialized:
		return state.OpInitialize, 0
	}
	return state.OpInitialize, NoOffset
}

// outcome sums up the results of a step. fence is the highest state epoch for which it was refused, or 0.
func outcome(results []state.Result) (fence int32, err error) {
	for i := range results {
		r := &results[i]
		if errors.Is(r.Err, state.ErrStateEpoch) {
			fence = max(fence, r.StateEpoch)
		}
		if r.Err != nil {
			err = r.Err
		}
	}
	return fence, err
}
