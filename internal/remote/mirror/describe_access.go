package mirror

import (
	"slices"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/reconcile"
)

// addAccess adds the differences of X19 to a status, except those that an operator has corrected since the last pass.
func addAccess(out *chronikapi.MirrorStatus, im *metadata.Image, m *metadata.Mirror, differences []reconcile.Difference) {
	out.ACLDifferences = slices.Clone(out.ACLDifferences)
	for _, d := range differences {
		state := chronikapi.AccessOpen
		switch {
		case im.HasACL(d.ACL) != d.Remove:
			continue
		case m.Accepts(d.Text):
			state = chronikapi.AccessAccepted
		case d.ByHand && im.Cluster().MetadataVersion < metadata.MirrorACLVersion:
			state = chronikapi.AccessWarning
		}
		if state != chronikapi.AccessAccepted {
			out.ACLDifferences = append(out.ACLDifferences, d.Text)
		}
		out.Access = append(out.Access, chronikapi.MirrorAccess{Text: d.Text, State: state, Remove: d.Remove, Resource: string(d.Resource),
			Pattern: string(d.Type), Name: d.Name, Principal: d.Principal, Host: d.Host, Operation: string(d.Operation), Permission: string(d.Permission)})
	}
}

// addFirstACLs names the topics of a promotion whose lock-out would be their first ACL on the source (X20).
func (w *watch) addFirstACLs(topics []*metadata.Topic, resp *chronikapi.CutOverMirrorResponse) {
	bare := w.observed().report.WithoutACL
	for _, t := range topics {
		if _, ok := slices.BinarySearch(bare, t.Name); ok {
			resp.WithoutACL = append(resp.WithoutACL, t.Name)
		}
	}
	if len(resp.WithoutACL) == 0 {
		return
	}
	if resp.SourceUser = w.client().Login().User; !w.spec.Login {
		resp.SourceUser = "ANONYMOUS"
	}
}
