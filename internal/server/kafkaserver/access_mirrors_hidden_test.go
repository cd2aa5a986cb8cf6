package kafkaserver

import (
	"slices"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

func TestHiddenAccessDifferencesStayAFinding(t *testing.T) {
	m := chronikapi.MirrorStatus{ACLDifferences: []string{"skipped", "secret"}, Access: []chronikapi.MirrorAccess{
		{Text: "secret", State: chronikapi.AccessOpen, Name: "secret"}, {Text: "known", State: chronikapi.AccessAccepted, Name: "secret"}}}
	hideAccess(&m)
	if !slices.Equal(m.Access, []chronikapi.MirrorAccess{{Text: hiddenText, State: chronikapi.AccessOpen}}) || !slices.Equal(m.ACLDifferences, []string{"skipped"}) {
		t.Errorf("%+v", m)
	}
}
