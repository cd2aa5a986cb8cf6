package cluster

import (
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/health"
)

// A check passes only if it has seen all that it is about.
func TestDoctorOnAPartialView(t *testing.T) {
	up := health.Node{ID: 1, State: health.Up, Address: "h:1", Version: "v1", FreeBytes: 90, TotalBytes: 100}
	down := health.Node{ID: 2, State: health.Fenced, Address: "h:2", FreeBytes: -1, TotalBytes: -1}
	hidden := []health.Partition{{Topic: "?1", Replicas: []int32{2, 1}, Live: []int32{1, 2}, Leader: 1},
		{Topic: metadata.OffsetsTopic, Replicas: []int32{1}, Live: []int32{1}, Leader: 1}}
	for name, c := range map[string]struct {
		status health.Status
		want   string // of versions, disks, leaders and the offsets topic
	}{
		"whole":          {health.Status{Nodes: []health.Node{up}}, "ok ok ok ok"},
		"a node is down": {health.Status{Nodes: []health.Node{up, down}}, "skipped skipped ok ok"},
		"hidden topics":  {health.Status{Nodes: []health.Node{up, down}, Hidden: hidden}, "skipped skipped note problem"},
		"unknown topics": {health.Status{Nodes: []health.Node{up}, Gap: &health.Gap{}}, "ok ok skipped skipped"},
	} {
		x := &examination{status: &c.status}
		if got := strings.Join([]string{checkVersions(x).Result, checkDisks(x).Result, checkLeaders(x).Result, checkOffsetsTopic(x).Result}, " "); got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

func TestUpgradePlanNamesAnUnknownRelease(t *testing.T) {
	s := &health.Status{Nodes: []health.Node{{ID: 1, Version: "v2"}, {ID: 2}}}
	if text := newUpgradePlan(s, metadata.LatestVersion-1, "v2").text(); strings.Count(text, "is unknown") != 1 || !strings.Contains(text, "release of node 2 is unknown") {
		t.Error(text)
	}
}

func TestDoctorPassesOnlyRacksThatMayFail(t *testing.T) {
	spare := health.Rack{MayFail: true}
	for want, racks := range map[string][]health.Rack{checkOmitted: nil, checkOK: {spare, spare}, checkSkipped: {spare, {Unknown: true}}, checkNote: {{}, {Unknown: true}}} {
		if got := checkRacks(&examination{status: &health.Status{Racks: racks}}).Result; got != want {
			t.Errorf("%+v: %q, want %q", racks, got, want)
		}
	}
}
