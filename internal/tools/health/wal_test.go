package health

import (
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

func reportWAL(f *Facts, node int32, cause string) {
	f.Nodes[node].Info = &chronikapi.NodeInfoResponse{
		NodeID:    node,
		FaultFrom: chronikapi.None,
		Troubles:  []chronikapi.Trouble{{Cause: cause, NodeID: node}},
	}
}

func TestDamagedWALIsReported(t *testing.T) {
	for _, c := range []struct {
		cause    string
		version  int32
		severity State
		text     string
		finalize bool
	}{
		{chronikapi.TroubleWALDamaged, metadata.WALDamageVersion, Degraded, "may not start again", false},
		{chronikapi.TroubleWALBlocked, metadata.WALDamageVersion - 1, Unavailable, "accepts no records", true},
	} {
		f := threeNodes()
		f.Nodes[2].FinalizedVersion = c.version
		f.Nodes[2].Leaders = 1
		reportWAL(f, 2, c.cause)
		got := Judge(f).Finding(NodeWALDamaged, 2)
		if got == nil || got.Severity != c.severity || !strings.Contains(got.Text, c.text) || strings.Contains(got.Next, "--finalize") != c.finalize {
			t.Errorf("%s: %+v", c.cause, got)
		}
	}
}
