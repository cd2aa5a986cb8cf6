package mirror

import (
	"fmt"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/reconcile"
)

func TestStatesOfAccessDifferences(t *testing.T) {
	own := local("a", "own", metadata.PermissionAllow)
	m := &metadata.Mirror{Accepted: []string{metadata.DifferenceDigest("known")}}
	differences := []reconcile.Difference{{ACL: own, Remove: true, ByHand: true, Text: "by hand"}, {ACL: own, Text: "corrected"},
		{ACL: local("a", "x", metadata.PermissionDeny), Text: "held"}, {ACL: local("a", "y", metadata.PermissionDeny), Text: "known"}}
	for version, want := range map[int32]string{4: "[warning open accepted] [by hand held]", 5: "[open open accepted] [by hand held]"} {
		ctrl := newController(t, &memoryLog{metadata.Empty()}, 1, version)
		must(ctrl.CreateACLs(t.Context(), []metadata.ACL{own}))
		var status chronikapi.MirrorStatus
		addAccess(&status, ctrl.Image(), m, differences)
		var states []string
		for _, a := range status.Access {
			states = append(states, a.State)
		}
		if got := fmt.Sprint(states, status.ACLDifferences); got != want {
			t.Errorf("version %d: %s, want %s", version, got, want)
		}
	}
}
