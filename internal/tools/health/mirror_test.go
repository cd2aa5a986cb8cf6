package health

import (
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

func TestAHaltedMirrorLeavesTheClusterHealthy(t *testing.T) {
	f := NewFacts()
	f.Controller, f.Node(1).State = 1, Up
	f.Mirrors = []Mirror{{Name: "kafka1", HiddenTopics: 1, HiddenHalted: 2}}
	s := Judge(f)
	if s.State != Healthy || len(s.Findings) != 1 || s.Findings[0].Code != MirrorHalted || s.Findings[0].Next == "" || s.Mirrors[0].State != chronikapi.MirrorHalted {
		t.Errorf("%+v", s)
	}
}

func TestAFirstCopyAndAPauseAreNoFindings(t *testing.T) {
	const day = 24 * 3600_000
	for _, state := range []string{chronikapi.MirrorCopying, chronikapi.MirrorPaused} {
		m := Mirror{RoundAgeMs: day, Topics: []MirrorTopic{{Topic: "orders", State: state, MirrorProgress: MirrorProgress{BehindMs: day}}}}
		if found := m.Findings(NewFacts().Now); len(found) > 0 {
			t.Errorf("%s: %+v", state, found)
		}
	}
}
