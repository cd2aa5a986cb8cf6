package health

import (
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

func TestNodeWithoutItsStateIsNotHealthy(t *testing.T) {
	f := NewFacts()
	f.Controller = 1
	n := f.Node(1)
	n.State, n.Address = Up, "h:1"
	if s := Judge(f); s.State != Healthy { // a broker of Kafka has no such state
		t.Fatalf("%+v", s.Findings)
	}
	n.LatestVersion, n.FinalizedVersion = 5, 5
	if s := Judge(f); s.State != Unknown || s.Finding(NotChecked, 1) == nil {
		t.Errorf("%s: %+v", s.State, s.Findings)
	}
}

func TestFailedReadIsANote(t *testing.T) {
	f := NewFacts()
	f.Controller = 1
	f.Node(1).State = Up
	before := len(Judge(f).CanStop(1).Reasons)
	f.Unread = map[string]string{"mirrors": "timeout"}
	if s := Judge(f); s.State != Healthy || !s.has(NotChecked) || len(s.CanStop(1).Reasons) != before {
		t.Errorf("%s: %+v", s.State, s.Findings)
	}
}

func TestFullListOfDamageIsNotComplete(t *testing.T) {
	f := NewFacts()
	f.Node(1).State = Up
	f.Node(1).Info = &chronikapi.NodeInfoResponse{NodeID: 1, Damaged: make([]chronikapi.DamagedReplica, chronikapi.MaxDamaged)}
	if s := Judge(f); s.Finding(NotChecked, 1) == nil {
		t.Errorf("%+v", s.Findings)
	}
}
