package consumer

import (
	"fmt"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/group/assign"
)

// startGroup lets members join within 2 s, with 10 partitions for each, and heartbeat at the returned interval, until the group is stable.
func startGroup(tb testing.TB, members int) (r *rig, took time.Duration, heartbeats int) {
	r = newRig(tb)
	r.settings.AssignmentInterval, r.topics["a"] = time.Second, int32(10*members)
	const step = 10 * time.Millisecond
	due := map[time.Duration][]*HeartbeatRequest{}
	for i := range members {
		at := (time.Duration(i) * 2 * time.Second / time.Duration(members)).Truncate(step)
		due[at] = append(due[at], joining(fmt.Sprint("member-", i), "a"))
	}
	for ; r.g.Len() < members || r.g.State() != Stable; took += step {
		for _, request := range due[took] {
			result, err := r.g.Heartbeat(request)
			if err != nil {
				tb.Fatal(err)
			}
			at := took + result.Interval.Truncate(step)
			if heartbeats++; size(result.Assignment) > 0 {
				at = took + step // clients report a new assignment at once
			}
			var owned assign.Assignment
			if !assign.Equal(result.Assignment, request.Owned) {
				owned = result.Assignment
			}
			due[at] = append(due[at], beating(request.MemberID, result.Epoch, owned))
		}
		delete(due, took)
		if removed := r.pass(step); len(removed) > 0 || took > time.Minute {
			tb.Fatalf("after %v: removed %v", took, removed)
		}
	}
	return r, took, heartbeats
}

func TestLargeGroup(t *testing.T) {
	r, took, _ := startGroup(t, 500)
	for _, m := range r.g.Describe().Members {
		if size(m.Assignment) != 10 {
			t.Fatalf("%+v", m)
		}
	}
	if took > 3*time.Second || len(r.log) > 12*500 { // virtual time: the last assignment and three short intervals
		t.Errorf("stable after %v and %d records", took, len(r.log))
	}
	r.checkReplay()
}

func BenchmarkGroup(b *testing.B) {
	for _, members := range []int{500, 5000} {
		b.Run(fmt.Sprint("start/", members), func(b *testing.B) {
			for b.Loop() {
				r, took, heartbeats := startGroup(b, members)
				b.ReportMetric(took.Seconds(), "virtual-s")
				b.ReportMetric(float64(heartbeats), "heartbeats")
				b.ReportMetric(float64(len(r.log)), "records")
			}
		})
		r, _, _ := startGroup(b, members)
		b.Run(fmt.Sprint("heartbeat/", members), func(b *testing.B) {
			request := beating("member-0", r.g.Epoch(), nil)
			for b.Loop() {
				if _, err := r.g.Heartbeat(request); err != nil {
					b.Fatal(err)
				}
			}
		})
		b.Run(fmt.Sprint("load/", members), func(b *testing.B) {
			r.log = r.g.LiveRecords(nil)
			for b.Loop() {
				r.reload()
			}
		})
	}
}
