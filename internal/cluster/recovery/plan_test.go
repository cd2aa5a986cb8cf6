package recovery

import (
	"errors"
	"slices"
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

func TestOthers(t *testing.T) {
	voters := []metadata.Voter{{NodeID: 1, DiskID: uuid.UUID{1}}, {NodeID: 2, DiskID: uuid.UUID{2}}, {NodeID: 3, DiskID: uuid.UUID{3}}}
	for _, c := range []struct {
		self metadata.Voter
		keep []int32
		want []int32
		err  error
	}{
		{voters[0], nil, []int32{2, 3}, nil},
		{voters[1], []int32{3}, []int32{1}, nil},
		{metadata.Voter{NodeID: 4, DiskID: uuid.UUID{4}}, nil, []int32{1, 2, 3}, nil}, // an observer continues
		{voters[0], []int32{4}, nil, ErrNotVoter},
		{voters[0], []int32{1}, nil, ErrNotVoter},
		{voters[0], []int32{2, 2}, nil, ErrNotVoter},
	} {
		got, err := others(voters, c.self, c.keep)
		if !errors.Is(err, c.err) || !slices.Equal(ids(got), c.want) && c.err == nil {
			t.Errorf("%v keeps %v: bars %v, %v", c.self.NodeID, c.keep, ids(got), err)
		}
	}
}

// An interrupted recovery is repeated with the same arguments.
func TestRepetitionAcceptsKeptNodes(t *testing.T) {
	self := metadata.Voter{NodeID: 1, DiskID: uuid.UUID{1}}
	if got, err := others([]metadata.Voter{self}, self, []int32{2}); err != nil || len(got) != 0 {
		t.Errorf("bars %v, %v", got, err)
	}
}

func TestAffectedPartitions(t *testing.T) {
	events := []metadata.Event{}
	for id := range int32(3) {
		events = append(events, &metadata.BrokerRegistered{BrokerID: id + 1, BrokerEpoch: 1, Incarnation: uuid.New(), DiskID: uuid.New(),
			Endpoints: []metadata.Endpoint{{Listener: metadata.ListenerKafka, Host: "h", Port: 1}}})
	}
	events = append(events, &metadata.TopicCreated{Name: "t", TopicID: uuid.New(), Partitions: []metadata.PartitionState{
		{Replicas: []int32{2, 1}, ISR: []int32{2, 1}, Leader: 2}, {Replicas: []int32{2, 1}, ISR: []int32{2}, Leader: 2}, {Replicas: []int32{2, 3}, ISR: []int32{2}, Leader: 2}}})
	b := metadata.NewBatch(metadata.Empty())
	for i, ev := range events {
		if err := b.Apply(int64(i), ev); err != nil {
			t.Fatal(err)
		}
	}
	im, _ := b.Done()
	if offline, lost := affected(im, []int32{2, 3}); !slices.Equal(offline, []string{"t-1", "t-2"}) || !slices.Equal(lost, []string{"t-2"}) {
		t.Errorf("offline %v, lost %v", offline, lost)
	}
}
