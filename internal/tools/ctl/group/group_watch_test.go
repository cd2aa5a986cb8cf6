package group

import (
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

func TestSampleTopics(t *testing.T) {
	g := &metaclient.Group{Partitions: []metaclient.GroupPartition{{Topic: "orders", Committed: 100, End: 1000, Lag: 900, BehindMs: 5000}}}
	before := map[string]groupSample{}
	sampleTopics(g, before, time.Hour)
	g.Partitions[0].Committed, g.Partitions[0].End, g.Partitions[0].Lag = 400, 1100, 700
	s := sampleTopics(g, before, 10*time.Second)[0]
	if s.ReadRate != 30 || s.WriteRate != 10 || s.LeftMs != 35_000 || s.BehindMs != 5000 {
		t.Errorf("%+v", s)
	}
}
