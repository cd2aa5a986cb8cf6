package group

import (
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

func TestSampleTopics(t *testing.T) {
	g := &metaclient.Group{Partitions: []metaclient.GroupPartition{{Topic: "orders", Committed: 100, End: 1000, Lag: 900, BehindMs: 5000}}}
	kept := map[string][]groupSample{}
	sampleTopics(g, kept, time.Unix(0, 0))
	g.Partitions[0].Committed, g.Partitions[0].End, g.Partitions[0].Lag = 400, 1100, 700
	s := sampleTopics(g, kept, time.Unix(10, 0))[0]
	if s.ReadRate != 30 || s.WriteRate != 10 || s.LeftMs != 35_000 || s.BehindMs != 5000 {
		t.Errorf("%+v", s)
	}
}

func TestForecast(t *testing.T) {
	g, kept := &metaclient.Group{Members: make([]metaclient.GroupMember, 1)}, map[string][]groupSample{}
	for _, step := range []struct {
		second, committed, behindMs int64
		want                        string
	}{
		{0, 100, 60_000, ""}, {2, 100, 60_000, ""}, {8, 100, 60_000, "never"},
		{10, 200, 60_000, "later"}, {16, 200, 60_000, "later"}, // between two commits
		{70, 200, 60_000, "never"}, {72, 0, 60_000, ""}, // after a seek
		{74, 990, 1000, "now"},
	} {
		g.Partitions = []metaclient.GroupPartition{{Topic: "orders", Committed: step.committed, End: 1000, Lag: 1000 - step.committed, BehindMs: step.behindMs}}
		if s := sampleTopics(g, kept, time.Unix(step.second, 0))[0]; s.CaughtUp != step.want {
			t.Errorf("%+v: %+v", step, s)
		}
	}
}

func TestUnknownAgeIsNotCaughtUp(t *testing.T) {
	g := &metaclient.Group{Members: make([]metaclient.GroupMember, 1), Partitions: []metaclient.GroupPartition{
		{Topic: "orders", End: 900, Lag: 900, BehindMs: -1}, {Topic: "orders", Partition: 1}}}
	if s := sampleTopics(g, map[string][]groupSample{}, time.Now())[0]; s.BehindMs != -1 || s.CaughtUp != "" {
		t.Errorf("%+v", s)
	}
}
