package mirror

import (
	"slices"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/reconcile"
)

// leftBehind returns the warnings about what the promotion of the named topics, or of all, does not bring along although X11 has
// succeeded. The operator is about to turn the source off.
func leftBehind(report reconcile.Report, named []string) []string {
	var warnings sentences
	if len(named) == 0 {
		for _, s := range report.Topics {
			warnings.add("topic %s is not copied: %s", s.Topic, s.Reason)
		}
	}
	named = slices.Sorted(slices.Values(named))
	for _, s := range report.Settings {
		if _, ok := slices.BinarySearch(named, s.Topic); s.Setting == reconcile.AllSettings && (ok || len(named) == 0) {
			warnings.add("the settings of %s may differ from the source's: %s", s.Topic, s.Reason)
		}
	}
	return warnings.list()
}

// endsACLsOfOthers reports whether the cut-over of some topics, among them t, ends the copying of ACLs while t's mirror continues (X11).
func endsACLsOfOthers(im *metadata.Image, t *metadata.Topic, some []chronikapi.CutOverTopic) bool {
	m := im.MirrorOf(t)
	if m == nil || !m.CopiesACLs() || !t.HasSourceName() || im.Cluster().MetadataVersion >= metadata.MirrorACLVersion {
		return false
	}
	leaving := make(map[string]bool, len(some))
	for _, s := range some {
		leaving[s.Topic] = true
	}
	for other := range im.MirrorTopics(m.ID) {
		if other.AwaitsCutOver() && !leaving[other.Name] {
			return true
		}
	}
	return false
}
