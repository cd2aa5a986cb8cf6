package controller

import (
	"maps"
	"slices"
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// withPartitions returns the image with a topic that has the given partitions, all in sync.
func withPartitions(t testing.TB, im *metadata.Image, name string, n int, leader int32, replicas ...int32) *metadata.Image {
	parts := slices.Repeat([]metadata.PartitionState{{Replicas: replicas, ISR: replicas, Leader: leader}}, n)
	im, err := following(im, []metadata.Event{&metadata.TopicCreated{Name: name, TopicID: uuid.New(), Partitions: parts}})
	if err != nil {
		t.Fatal(err)
	}
	return im
}

// Whatever takes the leaderships from broker 1, the same brokers get them.
func TestSuccessorsLeadLeast(t *testing.T) {
	im := withPartitions(t, newWorld(t, 4).log.Image(), "busy", 6, 2, 2)
	im = withPartitions(t, im, "preferred", 2, 1, 2, 3, 1)
	im = withPartitions(t, im, "spread", 10, 1, 1, 2, 3, 4)
	elected := func(evs []metadata.Event, err error) (moves []metadata.HandOver) {
		expect(t, "the decision", err, nil)
		for _, ev := range evs {
			if l, ok := ev.(*metadata.SetLeader); ok {
				moves = append(moves, metadata.HandOver{To: l.Leader})
			}
		}
		return moves
	}
	draining, err := following(im, []metadata.Event{&metadata.NodeChanged{NodeID: 1, Draining: true}})
	if err != nil {
		t.Fatal(err)
	}
	if to, _ := newSuccessors(draining).choose(im.Topic("spread").Partitions[0], []int32{1, 2}, metadata.NoLeader, Fitness{2: diskFull}); to != 2 {
		t.Errorf("broker %d leads although it is drained", to)
	}
	var stop []metadata.HandOver
	for _, name := range []string{"preferred", "spread"} {
		for n := range im.Topic(name).Partitions {
			stop = append(stop, metadata.HandOver{TopicID: im.Topic(name).ID, Partition: int32(n), From: 1})
		}
	}
	ChooseSuccessors(im, stop)
	for what, moves := range map[string][]metadata.HandOver{
		"failover":            elected(DecideFence(im, 1, im.Broker(1).Epoch, nil)),
		"stop, by the leader": stop,
		"stop, out of time":   elected(DecideResign(im, 1, im.Broker(1).Epoch, true)),
		"full disk":           moveLeaders(im, Fitness{1: diskFull}, func(f Fitness, p *metadata.Partition) bool { return f.relieved(im, p, p.Leader, nil) }),
		"drain":               decideDrain(draining, nil),
	} {
		got := map[int32]int{}
		for _, m := range moves {
			got[m.To]++
		}
		if want := map[int32]int{2: 2, 3: 5, 4: 5}; !maps.Equal(got, want) {
			t.Errorf("%s: brokers get %v, want %v", what, got, want)
		}
	}
}

// BenchmarkFence decides the failover of a broker that leads 1,000 of 100,000 partitions.
func BenchmarkFence(b *testing.B) {
	_, log := cluster(b, 100, nil)
	im := log.Image()
	for i := range int32(1000) {
		first := i%100 + 1
		im = withPartitions(b, im, uuid.New().String(), 100, first, first, (i+1+i/100)%100+1, (i+20+i/100)%100+1)
	}
	for b.Loop() {
		if _, err := DecideFence(im, 1, im.Broker(1).Epoch, nil); err != nil {
			b.Fatal(err)
		}
	}
}
