package health

import (
	"slices"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

// inRacks are the facts of a sound cluster with one letter for the rack of each node, "-" for none. Nodes 1 to 3 vote and have all replicas.
func inRacks(layout string) *Facts {
	f := threeNodes()
	for i, rack := range layout {
		n := f.Node(int32(i + 1))
		n.State, n.Address, n.Rack = Up, "n:1", strings.Trim(string(rack), "-")
	}
	return f
}

func place(f *Facts, replicas ...int32) {
	p := &f.Partitions[0]
	p.Leader, p.Replicas, p.ISR = replicas[0], replicas, replicas
}

// verdicts returns y, n or ? for each rack, and the findings about racks.
func verdicts(s *Status) string {
	text := ""
	for _, r := range s.Racks {
		switch {
		case r.MayFail:
			text += "y"
		case r.Unknown:
			text += "?"
		default:
			text += "n"
		}
	}
	for _, f := range s.Findings {
		if strings.HasPrefix(string(f.Code), "rack-") {
			text += " " + string(f.Code)
		}
	}
	return text
}

func TestWhichRacksMayFail(t *testing.T) {
	fence3 := func(f *Facts) { f.Nodes[3].State, f.Partitions[2].Leader = Fenced, 1 }
	for name, c := range map[string]struct {
		layout string
		change func(f *Facts)
		state  State
		want   string
	}{
		"no racks":           {"---", func(*Facts) {}, Healthy, ""},
		"one rack":           {"aaa", func(*Facts) {}, Healthy, ""},
		"three racks":        {"abc", func(*Facts) {}, Healthy, "yyy"},
		"two racks":          {"aab", func(*Facts) {}, Healthy, "ny rack-holds-quorum"},
		"voters in one rack": {"abcaa", func(f *Facts) { f.Quorum.Voters = []int32{1, 2, 3, 4, 5} }, Healthy, "nyy rack-holds-quorum"},
		"replicas in a rack": {"abca", func(f *Facts) { place(f, 1, 4, 2) }, Healthy, "nyy rack-holds-partitions"},
		"min ISR of one":     {"abca", func(f *Facts) { place(f, 1, 4, 2); f.MinISR["orders"] = 1 }, Healthy, "yyy"},
		"min ISR needs all":  {"abc", func(f *Facts) { f.MinISR["orders"] = 3 }, Healthy, "nnn"},
		"single replica":     {"abc", func(f *Facts) { place(f, 2) }, Healthy, "yny"},
		"hidden and internal": {"abca", func(f *Facts) {
			place(f, 1, 4, 2)
			f.Partitions[0].Hidden, f.Partitions[0].Internal = true, true
		}, Healthy, "nyy rack-holds-partitions"},
		"a copy in progress": {"abca", func(f *Facts) {
			place(f, 1, 4, 2)
			f.Partitions[0].Replicas, f.Partitions[0].Adding = []int32{1, 4, 2, 3}, []int32{3}
		}, Healthy, "nyy rack-holds-partitions"},
		"out of sync":        {"abc", func(f *Facts) { f.Partitions[0].ISR = []int32{1, 2} }, Degraded, "nny"},
		"a node is down":     {"abc", fence3, Degraded, "nny"},
		"a voter is down":    {"abc", func(f *Facts) { fence3(f); f.Partitions = nil }, Degraded, "nny"},
		"a full disk":        {"abc", func(f *Facts) { f.Partitions = f.Partitions[:1]; full(f, 3) }, Degraded, "nny"},
		"an outage":          {"abc", func(f *Facts) { f.Partitions[0].Leader = -1 }, Unavailable, "nnn"},
		"an unused rackless": {"abc-", func(*Facts) {}, Healthy, "yyy rack-missing"},
		"a rackless replica": {"abc-", func(f *Facts) { place(f, 1, 2, 4) }, Healthy, "nny rack-missing rack-holds-partitions"},
		"a damaged replica": {"abc", func(f *Facts) {
			f.Nodes[3].SetInfo(&chronikapi.NodeInfoResponse{FaultFrom: chronikapi.None, Damaged: []chronikapi.DamagedReplica{{Topic: "orders"}}})
		}, Degraded, "nny"},
		"unread topics":  {"abc", func(f *Facts) { f.Gap = &Gap{Denied: true} }, Unknown, "???"},
		"unread min ISR": {"abc", func(f *Facts) { f.MinISR = nil }, Healthy, "???"},
		"unread voters":  {"abc", func(f *Facts) { f.Quorum = nil }, Healthy, "???"},
		"unread racks": {"a--", func(f *Facts) {
			for _, id := range []int32{2, 3} {
				f.Nodes[id].Address, f.Nodes[id].Unlisted = "", true
			}
		}, Healthy, "?"},
	} {
		f := inRacks(c.layout)
		c.change(f)
		s := Judge(f)
		if got := verdicts(s); got != c.want || s.State != c.state {
			t.Errorf("%s: %s %q, want %s %q", name, s.State, got, c.state, c.want)
		}
		if all := strings.HasPrefix(c.want, "yyy"); s.AnyRackMayFail() != all || strings.Contains(s.RackLine(), "may fail") != all {
			t.Errorf("%s: %s", name, s.RackLine())
		}
		for _, x := range s.Findings {
			if strings.HasPrefix(string(x.Code), "rack-") && (!strings.Contains(x.Next, "chronikctl ") || !x.NeedsAction()) {
				t.Errorf("%s: %s asks for no command: %q", name, x.Code, x.Next)
			}
		}
	}
}

func TestRackLine(t *testing.T) {
	f := inRacks("abc")
	f.Partitions[0].ISR = []int32{1, 2}
	if got, want := Judge(f).RackLine(), "racks a, b, c: a, b must not fail (1 partition would lack in-sync replicas)"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestPlansWarnOfRacks(t *testing.T) {
	spread := []int32{1, 2, 3}
	for name, c := range map[string]struct {
		layout string
		move   Move
		want   string
	}{
		"into one rack":       {"abcaba", Move{From: spread, To: []int32{1, 4, 6}}, "outside rack a to"},
		"within a rack":       {"abcaba", Move{From: spread, To: []int32{4, 2, 3}}, ""},
		"fewer replicas":      {"abcaba", Move{From: spread, To: []int32{1, 2}}, "outside rack a or b to"},
		"and a lower minimum": {"abcaba", Move{From: spread, To: []int32{1, 2}, MinISR: 1}, ""},
		"still in one rack":   {"abcaba", Move{From: []int32{1, 4, 6}, To: []int32{1, 4, 2}}, "outside rack a to"},
		"no better way":       {"aaba", Move{From: spread, To: []int32{4, 2, 3}}, ""},
		"no racks":            {"----", Move{From: spread, To: []int32{4}}, ""},
	} {
		c.move.Topic = "orders"
		if got := Judge(inRacks(c.layout)).RackWarning([]Move{c.move}); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
	for _, c := range []struct{ layout, rack, want string }{
		{"abc", "", "has no rack"}, {"---", "a", "have none"}, {"abc", "A", "a new rack"}, {"abca", "a", "majority of the 5 voters"},
		{"abc", "a", ""}, {"abca", "b", ""}, {"aab", "c", ""}, {"---", "", ""},
	} {
		if got := Judge(inRacks(c.layout)).JoinWarning(9, c.rack); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s and %q: %q, want %q", c.layout, c.rack, got, c.want)
		}
	}
}

func TestDeadNodeAdvice(t *testing.T) {
	f := threeNodes()
	f.Nodes[3].State, f.Partitions[2].Leader = Fenced, 1
	f.Healing = []chronikapi.Healing{{NodeID: 3, State: chronikapi.HealingWaits, StartsInMs: 90_000}}
	if x := Judge(f).Finding(NodeFenced, 3); !strings.HasSuffix(x.Text, "healing starts in 1m30s") || !strings.HasSuffix(x.Next, "remove-node 3 --force") {
		t.Errorf("%+v", x)
	}
	f.Nodes[2].State = Fenced
	for _, x := range Judge(f).Findings {
		if strings.Contains(x.Next, "remove-node") {
			t.Errorf("without a quorum: %+v", x)
		}
	}
}

func TestAdviceAfterAHeal(t *testing.T) {
	heal := Operation{ID: 1, Kind: "heal", Node: 4, State: "done"}
	rebalance := Operation{ID: 2, Kind: "rebalance", Node: -1, State: "done"}
	for name, c := range map[string]struct {
		operations []Operation
		state      NodeState
		cordoned   bool
		want       string
	}{
		"back":       {[]Operation{heal}, Up, false, "chronikctl cluster rebalance"},
		"cordoned":   {[]Operation{heal, rebalance}, Up, true, "chronikctl cluster uncordon 4\nchronikctl cluster rebalance"},
		"still down": {[]Operation{heal}, Fenced, false, ""},
		"rebalanced": {[]Operation{heal, rebalance}, Up, false, ""},
		"new":        {nil, Up, false, ""},
	} {
		f := inRacks("----")
		f.Operations, f.Nodes[4].State, f.Apart = c.operations, c.state, []chronikapi.NodeState{{NodeID: 4, Cordoned: c.cordoned}}
		got := ""
		if x := Judge(f).Finding(NodeHealed, 4); x != nil {
			got = x.Next
		}
		if got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestNoAdviceForAHealedNodeWithItsShare(t *testing.T) {
	heal, rebalance := Operation{ID: 1, Kind: "heal", Node: 1, State: "done"}, Operation{ID: 2, Kind: "rebalance", Node: -1, State: "done"}
	for _, cordoned := range []bool{false, true} {
		f := inRacks("aabc")
		f.Operations = []Operation{heal}
		f.Partitions = slices.Repeat(f.Partitions[:1], 8)
		for i := range f.Partitions {
			p := &f.Partitions[i]
			p.Replicas = []int32{int32(1 + i%2), 3, 4}
			p.ISR, p.Leader = p.Replicas, p.Replicas[0]
		}
		if cordoned { // later, for maintenance
			f.Operations, f.Apart = append(f.Operations, rebalance), []chronikapi.NodeState{{NodeID: 1, Cordoned: true}}
		}
		if x := Judge(f).Finding(NodeHealed, 1); x != nil {
			t.Errorf("cordoned %t: %+v", cordoned, x)
		}
	}
}

func TestNoOutageIsClaimedOnlyIfTrue(t *testing.T) {
	for name, c := range map[string]struct {
		change func(f *Facts)
		want   bool
	}{
		"one replica lags": {func(*Facts) {}, true},
		"no quorum":        {func(f *Facts) { f.Quorum.Voters = []int32{1, 4, 5} }, false},
		"a full leader":    {func(f *Facts) { full(f, 1) }, false},
	} {
		f := threeNodes()
		f.Partitions[0].ISR = []int32{1, 2}
		c.change(f)
		if got := slices.ContainsFunc(Judge(f).Findings, func(x Finding) bool { return strings.Contains(x.Text, "no outage") }); got != c.want {
			t.Errorf("%s: no outage is claimed: %t", name, got)
		}
	}
}
