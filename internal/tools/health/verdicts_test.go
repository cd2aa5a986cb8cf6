package health

import (
	"slices"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

func TestNodeThatHasNotReadItsDamageAgainIsNotHealthy(t *testing.T) {
	s := Judge(halfWorking(0, func(a []*chronikapi.NodeInfoResponse) { a[2].DamageUnchecked = true }))
	if f := s.Finding(NotChecked, 2); s.State != Unknown || f == nil || f.Next == "" {
		t.Fatalf("%s: %+v", s.State, s.Findings)
	}
	if c := s.CanStop(1); c.CanStop || c.Lasting {
		t.Errorf("another node: %+v", c)
	}
	if c := s.CanStop(2); !c.CanStop {
		t.Errorf("the node itself: %+v", c)
	}
}

func TestDifferenceIsOneFindingWhoeverReportsIt(t *testing.T) {
	s := Judge(halfWorking(0, func(a []*chronikapi.NodeInfoResponse) {
		a[1].Differing = []chronikapi.DifferingReplica{{Topic: "orders", NodeID: 2, From: 5, To: 8}}
		a[2].Differing = []chronikapi.DifferingReplica{{Topic: "orders", NodeID: 1, From: 5, To: 8}}
	}))
	if s.State != Degraded || !slices.Equal(codes(s), []Code{ReplicasDiffer}) {
		t.Fatalf("%s: %+v", s.State, s.Findings)
	}
	f := s.Findings[0]
	if !strings.HasSuffix(f.Text, ": orders-0 (within offsets 5 to 7, on nodes 1 and 2)") ||
		!strings.HasSuffix(f.Next, "chronikctl partition move orders:0 --replicas NODES") {
		t.Errorf("%+v", f)
	}
	if s.CanStop(1).CanStop || !s.CanStop(3).CanStop {
		t.Errorf("%+v, %+v", s.CanStop(1), s.CanStop(3))
	}

	hidden := Judge(halfWorking(0, func(a []*chronikapi.NodeInfoResponse) {
		a[1].Differing = []chronikapi.DifferingReplica{{Partition: -1, NodeID: 2}}
	}))
	if hidden.State != Degraded {
		t.Errorf("in a hidden topic: %s", hidden.State)
	}
}

func TestUncheckedBackupIsANote(t *testing.T) {
	store := soundStore()
	store.Backups.Unchecked = true
	if all := store.Findings(); len(all) != 1 || all[0].Code != NotChecked || all[0].NeedsAction() {
		t.Errorf("%+v", all)
	}
}
