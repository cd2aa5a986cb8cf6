package health

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

// hide replaces the partitions of the facts with outlines, as a user gets them who may describe no topic.
func hide(f *Facts) {
	for id, n := range f.Nodes {
		if n.State != Up {
			continue
		}
		if n.Info == nil {
			n.SetInfo(&chronikapi.NodeInfoResponse{FaultFrom: chronikapi.None, Applied: 50})
		}
		topic := chronikapi.OutlineTopic{Key: 4711, Hidden: true, MinISR: int32(f.MinISR["orders"])}
		for _, p := range f.Partitions {
			topic.Partitions = append(topic.Partitions, chronikapi.OutlinePartition{Leader: p.Leader, Replicas: p.Replicas, ISR: p.ISR, Adding: p.Adding,
				Damaged: slices.Contains(f.damaged()[p.name()], id)})
		}
		n.Info.Outline = chronikapi.Outline{Present: true, Topics: []chronikapi.OutlineTopic{topic}}
	}
	f.Partitions, f.Topics, f.MinISR = nil, 0, nil
	f.AddOutlines()
}

func codes(s *Status) (all []Code) {
	for _, f := range s.Findings {
		all = append(all, f.Code)
	}
	return all
}

// A user who may describe no topic gets the verdict, the counts and the answers of one who may describe all.
func TestHiddenTopicsCount(t *testing.T) {
	damage := func(node int32) func(*Facts) {
		return func(f *Facts) {
			f.Nodes[node].SetInfo(&chronikapi.NodeInfoResponse{FaultFrom: chronikapi.None, Damaged: []chronikapi.DamagedReplica{{Topic: "orders"}}})
		}
	}
	for name, change := range map[string]func(*Facts){
		"sound":            func(*Facts) {},
		"offline":          func(f *Facts) { f.Partitions[0].Leader, f.Partitions[0].ISR = -1, nil },
		"under-replicated": func(f *Facts) { f.Partitions[0].ISR = []int32{1, 2} },
		"one replica":      func(f *Facts) { f.Partitions[1].Replicas, f.Partitions[1].ISR = []int32{2}, []int32{2} },
		"strict":           func(f *Facts) { f.MinISR["orders"] = 3 },
		"under min ISR":    func(f *Facts) { f.MinISR["orders"], f.Partitions[0].ISR = 3, []int32{1, 2} },
		"damaged leader":   damage(1),
		"damaged follower": damage(2),
		"stalled move": func(f *Facts) {
			f.Node(4).State = Fenced
			f.Partitions[0].Replicas, f.Partitions[0].Adding = []int32{1, 2, 3, 4}, []int32{4}
		},
	} {
		all, none := threeNodes(), threeNodes()
		change(all)
		change(none)
		hide(none)
		want, got := Judge(all), Judge(none)
		want.Counts.HiddenTopics = 1
		found := slices.DeleteFunc(codes(got), func(c Code) bool { return c == TopicsHidden })
		if got.State != want.State || got.Tolerates != want.Tolerates || got.Counts != want.Counts || !slices.Equal(found, codes(want)) ||
			len(found) == len(got.Findings) || len(got.Partitions) > 0 {
			t.Errorf("%s: %+v\nwant %+v", name, got, want)
		}
		shown, _ := json.Marshal(got)
		for id := range int32(3) {
			a, b := got.CanStop(id+1), want.CanStop(id+1)
			if shown = append(shown, a.Text()...); a.CanStop != b.CanStop || a.Lasting != b.Lasting {
				t.Errorf("%s: %+v, want %+v", name, a, b)
			}
		}
		if text := string(shown); strings.Contains(text, "4711") || strings.Contains(text, "''") {
			t.Errorf("%s: a placeholder is shown: %s", name, text)
		}
	}
}

func TestOutlineSuppliesMinISR(t *testing.T) {
	f := threeNodes()
	f.MinISR, f.Partitions[0].ISR = nil, []int32{1}
	f.Nodes[1].Info = &chronikapi.NodeInfoResponse{FaultFrom: chronikapi.None, Outline: chronikapi.Outline{Present: true,
		Topics: []chronikapi.OutlineTopic{{Name: "orders", MinISR: 2}, {Name: "just-created", MinISR: 1}}}}
	f.AddOutlines()
	if s := Judge(f); s.State != Unavailable || s.Counts.UnderMinISR != 1 || s.Counts.Topics != 1 {
		t.Errorf("%+v", s)
	}
}

func TestPartialViewIsNotHealthy(t *testing.T) {
	for _, denied := range []bool{false, true} {
		f := threeNodes()
		f.Gap = &Gap{Text: "a topic is unknown", Denied: denied}
		s := Judge(f)
		if c := s.CanStop(2); s.State != Unknown || s.Tolerates != -1 || c.CanStop || c.Lasting != denied {
			t.Errorf("denied %t: %+v, %+v", denied, s, c)
		}
		f.Partitions[0].Leader = -1
		if s := Judge(f); s.State != Unavailable {
			t.Errorf("with an offline partition: %s", s.State)
		}
	}
}

func TestSomeNames(t *testing.T) {
	for want, names := range map[string][]string{
		"a, b":               {"a", "b"},
		"a, b, c and 2 more": {"a", hiddenName, "b", "c", "d"},
		"a and 2 that this user may not describe": {hiddenName, "a", hiddenName},
		"1 that this user may not describe":       {hiddenName},
	} {
		if got := some(names); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
