package cluster

import (
	"slices"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/ctl/ctltest"
	"github.com/chronik-io/chronik/internal/tools/health"
)

func TestUpgradePlan(t *testing.T) {
	s := &health.Status{Controller: 1, Nodes: []health.Node{{ID: 1, Role: "controller", Version: "v1"}, {ID: 2, Role: "voter", Version: "v1"}, {ID: 3, Role: "voter", Version: "v1"},
		{ID: 4, Role: "observer", Version: "v1"}}}
	order := func(p *upgradePlan) (ids []int32) {
		for _, r := range p.Restarts {
			ids = append(ids, r.Node)
		}
		return ids
	}
	const before = metadata.LatestVersion - 1
	p := newUpgradePlan(s, before, "v2")
	if got := order(p); !slices.Equal(got, []int32{4, 2, 3, 1}) {
		t.Errorf("order %v", got)
	}
	ctltest.Golden(t, "upgrade-plan", p.text())
	s.Nodes[1].Version, s.Nodes[3].Version = "v2", "v2"
	if p = newUpgradePlan(s, before, "v2"); !slices.Equal(order(p), []int32{3, 1}) || !slices.Equal(p.Done, []int32{2, 4}) {
		t.Errorf("half upgraded: %+v", p)
	}
	s.Nodes[0].Version, s.Nodes[2].Version = "v2", "v2"
	if p = newUpgradePlan(s, before, "v2"); !p.Finalize || len(p.Restarts) > 0 || !strings.Contains(p.text(), "upgrade --finalize") {
		t.Errorf("all upgraded: %+v", p)
	}
	if p = newUpgradePlan(s, metadata.LatestVersion, "v2"); p.Finalize || len(p.Restarts) != 4 {
		t.Errorf("finalized, planning the next release: %+v", p)
	}
	s.Nodes[2].Version = ""
	if p = newUpgradePlan(s, before, "v2"); p.Finalize || !slices.Equal(order(p), []int32{3, 4, 2, 1}) {
		t.Errorf("a node is down: %+v", p)
	}
}
