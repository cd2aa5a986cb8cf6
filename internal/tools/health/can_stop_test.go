package health

import (
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

func TestCanStop(t *testing.T) {
	for _, c := range []struct {
		name    string
		change  func(f *Facts)
		reason  string // of node 2; "" if it can stop
		lasting bool
	}{
		{"sound", func(*Facts) {}, "", false},
		{"another replica lags", func(f *Facts) { f.Partitions[0].ISR, f.Partitions[1].ISR = []int32{1, 2}, []int32{1, 2} },
			"2 partitions would have 1 in-sync replica and need 2 (node 3 is not in sync)", false},
		{"it lags itself", func(f *Facts) { f.Partitions[0].ISR = []int32{1, 3} }, "", false},
		{"another node is down", func(f *Facts) { f.Nodes[3].State = Fenced }, "the metadata would have 1 voter and needs 2 (node 3 is away or behind)", false},
		{"another voter is behind", func(f *Facts) { f.VoterEnds[3], f.Quorum.HighWatermark = 50, 50_000; f.VoterEnds[1] = 50_000 }, "node 3 is away or behind", false},
		{"its WAL is damaged", func(f *Facts) { reportWAL(f, 2, chronikapi.TroubleWALDamaged) }, "may not start again", false},
		{"unknown settings", func(f *Facts) { f.MinISR = nil }, "min.insync.replicas of 3 partitions is not known yet", false},
		{"unknown voters", func(f *Facts) { f.Quorum = nil }, "are not known yet", false},
		{"the only replica", func(f *Facts) { f.Partitions[1].Replicas, f.Partitions[1].ISR = []int32{2}, []int32{2} }, "1 partition has no replica on another node: orders-1", true},
		{"strict", func(f *Facts) { f.MinISR["orders"] = 3 }, "min.insync.replicas needs all replicas of 3 partitions", true},
		{"the only voter", func(f *Facts) { f.Quorum.Voters = []int32{2} }, "would have 0 voters and needs 1", true},
		{"only other nodes are concerned", func(f *Facts) {
			f.Partitions[0].Replicas, f.Partitions[0].ISR = []int32{1, 3}, []int32{1}
			f.MinISR["orders"] = 1
		}, "", false},
		{"the node is only the target of a move", func(f *Facts) {
			f.Partitions[0].Replicas, f.Partitions[0].Adding, f.Partitions[0].ISR = []int32{1, 2}, []int32{2}, []int32{1}
		}, "", false},
		{"a replica that is being added does not count", func(f *Facts) {
			f.Partitions[0].Replicas, f.Partitions[0].Adding, f.Partitions[0].ISR = []int32{2, 3}, []int32{3}, []int32{2}
		}, "no replica on another node", true},
	} {
		f := threeNodes()
		c.change(f)
		got := Judge(f).CanStop(2)
		if got.CanStop != (c.reason == "") || !strings.Contains(got.Text(), c.reason) || got.Lasting != c.lasting {
			t.Errorf("%s: %+v, want %q", c.name, got, c.reason)
		}
	}
}
