package session

import (
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// In an idle cluster, only a probe can show that the commits of the voters are fast.
func TestLivenessProbesIdleVoters(t *testing.T) {
	founded := &metadata.ClusterFounded{ClusterID: "c", MetadataVersion: metadata.ProgressVersion}
	events := []metadata.Event{founded}
	for id := int32(1); id <= 3; id++ {
		founded.Founders = append(founded.Founders, metadata.Voter{NodeID: id, DiskID: uuid.UUID{byte(id)}})
		events = append(events, &metadata.BrokerRegistered{BrokerID: id, BrokerEpoch: int64(id), Incarnation: uuid.New(), DiskID: uuid.UUID{byte(id)}})
	}
	events = append(events, &metadata.VotersChanged{Voters: founded.Founders})
	b := metadata.NewBatch(metadata.Empty())
	for i, ev := range events {
		if err := b.Apply(int64(i), ev); err != nil {
			t.Fatal(err)
		}
	}
	im, _ := b.Done()
	s, now, zero := newSessions(1), time.Hour, time.Unix(0, 0)
	s.begin(now, im, 0, 0)
	// beat receives heartbeats of brokers 1 and 2, and reports whether they are asked for a probe.
	beat := func(agoMs int64) bool {
		now += HeartbeatEvery
		s.tick(now)
		for id := int32(1); id <= 2; id++ {
			s.heartbeat(now, &Heartbeat{BrokerID: id, Epoch: int64(id), Applied: 3, Ready: true, Commits: []Commits{{TookMs: 1, AgoMs: agoMs}}})
		}
		return s.state(now, 2).Probe
	}
	if beat(60_000) {
		t.Fatal("a probe without a reason")
	}
	if l := s.liveness(now, zero); l.FastCommits || len(l.Heartbeats) != 2 || !l.Heartbeats[2].Equal(zero.Add(now)) {
		t.Fatalf("before the probe: %+v", l)
	}
	if !beat(60_500) {
		t.Fatal("no probe")
	}
	beat(400)
	if l := s.liveness(now, zero); !l.FastCommits {
		t.Fatalf("after the probe: %+v", l)
	}
	for range doubtAfter / HeartbeatEvery {
		beat(400)
	}
	if beat(400) {
		t.Error("the probes do not end")
	}
}
