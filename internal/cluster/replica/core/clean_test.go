package core

import (
	"slices"
	"testing"
)

// TestPurgePoint follows a purge point from a leader to the next one (K5).
func TestPurgePoint(t *testing.T) {
	v := &View{Leader: 1, LeaderEpoch: 4, ISR: []int32{1, 2}, Members: []Member{{ID: 1}, {ID: 2}, {ID: 3}}, MinISR: 2}
	c := NewLeader(1, v, &testLineage{end: 50, epoch: 4}, 50, 50, 0)
	c.Compact(40, 0, 100, 1000)
	if p := c.Points(1000); p.Clean != 40 || p.NextPurge != 0 {
		t.Fatalf("before the leader's own log is compacted: %+v", p)
	}
	c.Compact(0, 40, 100, 1100)
	c.Reached(2, 4, 40)
	c.Reached(3, 4, 30) // of an earlier point
	c.Reached(3, 3, 40) // to an earlier leader
	if late, waitedMs := c.Unreached(1500); !slices.Equal(late, []int32{3}) || waitedMs != 400 {
		t.Errorf("late are %v, since %d ms", late, waitedMs)
	}
	c.Reached(3, 4, 40)
	c.Compact(0, 40, 100, 2000)
	waiting := c.Points(2060)
	if waiting.Purge != 0 || waiting.NextPurge != 40 || waiting.WaitedMs != 60 {
		t.Errorf("while delete.retention.ms passes: %+v", waiting)
	}

	f := NewFollower(2, v, &testLineage{end: 50, epoch: 4})
	f.Verify(&Push{HighWatermark: 50}, 50)
	f.Adopt(&waiting, 5000) // by its own clock
	if _, ok := f.Purgeable(40); ok {
		t.Error("a follower reports a point that all replicas have reached")
	}
	next := NewLeader(2, &View{Leader: 2, LeaderEpoch: 5, ISR: []int32{2}, Members: v.Members, MinISR: 1}, &testLineage{end: 50, epoch: 5}, 50, 50, 5010)
	next.Inherit(f.Points(5010), 5010)
	next.Compact(0, 40, 100, 5039)
	if p := next.Points(5039); p.Purge != 0 {
		t.Errorf("after 99 ms: %+v", p)
	}
	next.Compact(0, 40, 100, 5040)
	if p := next.Points(5040); p.Purge != 40 {
		t.Errorf("after 100 ms, part of them at the first leader: %+v", p)
	}
}
