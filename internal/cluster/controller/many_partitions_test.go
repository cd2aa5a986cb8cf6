package controller

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/testkit/allocs"
	"github.com/chronik-io/chronik/internal/uuid"
)

// All parts of a large failover are in the log before the first one is applied.
func TestFailoverDoesNotWaitBetweenParts(t *testing.T) {
	const partitions = 9000 // with the long name, too many for one proposal
	self := metalog.Member{NodeID: 1, DiskID: uuid.UUID{1}}
	log, err := metalog.Open(metalog.Options{FS: vfs.NewMem(), Dir: "log", Self: self, Boot: 1, OnHalt: func(err error) { t.Error(err) },
		Genesis: metalog.Genesis{ClusterID: "c", Founders: []metalog.Member{self}, TimestampMs: 1}, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	await := func(what string, holds func() bool) {
		for deadline := time.Now().Add(time.Minute); !holds(); time.Sleep(time.Millisecond) {
			if time.Now().After(deadline) {
				t.Errorf("still waiting for %s", what)
				return
			}
		}
	}
	parts := 0
	log.Subscribe(func(old, _ *metadata.Image, d *metadata.Delta) {
		if len(d.Partitions) > 0 {
			if parts++; parts == 1 {
				await("the last part", func() bool { return log.Status().End > old.Offset()+partitions })
			}
		}
	})
	log.Start()
	log.Claimed(1, log.SelfBallot())
	await("the cluster", func() bool { return log.Image().Cluster().ID != "" })
	c := New(Options{Log: log, NodeID: 1})
	var epoch int64
	for id := range int32(3) {
		if epoch, err = c.RegisterBroker(t.Context(), Registration{BrokerID: id + 1, Incarnation: uuid.New(), DiskID: uuid.UUID{byte(id + 1)}}); err != nil {
			t.Fatal(err)
		}
	}
	name := strings.Repeat("t", 249)
	mustCreate(t, c, topic(name, partitions, 3))
	if err := c.FenceBroker(t.Context(), 3, epoch); err != nil {
		t.Fatal(err)
	}
	if parts < 2 {
		t.Errorf("%d parts, want several", parts)
	}
	for n, p := range log.Image().Topic(name).Partitions {
		if p.InISR(3) || p.Leader == metadata.NoLeader || p.PartitionEpoch != 1 {
			t.Fatalf("partition %d is %+v", n, p)
		}
	}
}

// The cost of an ISR change does not grow with its topic. A copy of this topic takes 80 kB.
func TestChangeISRDoesNotCopyTheTopicForEachChange(t *testing.T) {
	c, log := cluster(t, 3, nil)
	mustCreate(t, c, topic("large", 10_000, 3))
	im := log.Image()
	large := im.Topic("large")
	var changes []metadata.ISRChange
	for n, p := range large.Partitions[:1500] {
		if isr := []int32{1, 2}; p.Leader == 1 {
			changes = append(changes, metadata.ISRChange{TopicID: large.ID, Partition: int32(n), ISR: isr, BrokerEpochs: brokerEpochs(im, isr)})
		}
	}
	allocs.AtMost(t, len(changes)*10_000, func() {
		results, err := c.ChangeISR(t.Context(), 1, im.Broker(1).Epoch, changes)
		if err != nil || len(results) < 100 {
			t.Fatal(len(results), err)
		}
	})
	for _, ch := range changes {
		if _, p := log.Image().Partition(large.ID, ch.Partition); p.InISR(3) {
			t.Fatalf("partition %d is %+v", ch.Partition, p)
		}
	}
}
