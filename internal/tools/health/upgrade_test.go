package health

import (
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

func TestUnfinalizedUpgrade(t *testing.T) {
	for _, c := range []struct {
		finalized  int32
		latest     [3]int32
		text, next string
	}{
		{4, [3]int32{4, 4, 4}, "", ""},
		{3, [3]int32{3, 3, 3}, "", ""},
		{0, [3]int32{}, "", ""}, // not Chronik
		{3, [3]int32{4, 4, 4}, "(metadata.version 3 of 4): a leader that half works is not replaced; compression.type", "upgrade --finalize"},
		{3, [3]int32{4, 3, 4}, "(metadata.version 3 of 4)", "upgrade --plan"},
		{1, [3]int32{4, 4, 0}, "(metadata.version 1 of 4): deleted topics cannot be restored; there are no transactions", "upgrade --plan"},
	} {
		f := threeNodes()
		for id, n := range f.Nodes {
			n.FinalizedVersion, n.LatestVersion = c.finalized, c.latest[id-1]
			n.Info = &chronikapi.NodeInfoResponse{NodeID: id, FaultFrom: chronikapi.None}
		}
		s := Judge(f)
		got := append(s.Findings, Finding{})[0]
		if s.State != Healthy || !s.CanStop(2).CanStop || (got.Code == UpgradeUnfinalized) != (c.text != "") || !strings.Contains(got.Text, c.text) || !strings.HasSuffix(got.Next, c.next) {
			t.Errorf("%+v: %s, %+v", c, s.State, s.Findings)
		}
	}
	if last := disabledBelow[len(disabledBelow)-1].version; last != metadata.LatestVersion {
		t.Errorf("disabledBelow ends with metadata.version %d, and the latest is %d", last, metadata.LatestVersion)
	}
}
