package health

import (
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

func TestAPossibleCopyIsNamedWithItsRemedy(t *testing.T) {
	for state, next := range map[string]string{chronikapi.PeerMoved: "--moved-from '[fd00::3]:9291'", chronikapi.PeerSnapshot: "on its newest directory",
		chronikapi.PeerRefuses: "continue with node 3 alone"} {
		for _, node := range []NodeState{Fenced, Up} { // if it is up, the original runs
			f := threeNodes()
			f.Partitions = nil
			f.Nodes[3].State = node
			f.Nodes[1].SetInfo(&chronikapi.NodeInfoResponse{FaultFrom: chronikapi.None, Peers: []chronikapi.Peer{{NodeID: 3, State: state, Address: "[fd00::3]:9291"}}})
			s := Judge(f)
			if got := s.Finding(NodeRefused, 3); (got == nil) != (node == Up) || got != nil && !strings.Contains(got.Next, next) {
				t.Errorf("%s, %v: %+v", state, node, got)
			}
		}
	}
}
