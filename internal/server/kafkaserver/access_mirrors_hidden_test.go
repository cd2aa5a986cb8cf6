package kafkaserver

import (
	"slices"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/security/authz"
	"github.com/chronik-io/chronik/internal/uuid"
)

func TestHiddenAccessDifferencesStayAFinding(t *testing.T) {
	m := chronikapi.MirrorStatus{ACLDifferences: []string{"skipped", "secret"}, Access: []chronikapi.MirrorAccess{
		{Text: "secret", State: chronikapi.AccessOpen, Name: "secret"}, {Text: "known", State: chronikapi.AccessAccepted, Name: "secret"}}}
	hideAccess(&m)
	if !slices.Equal(m.Access, []chronikapi.MirrorAccess{{Text: hiddenText, State: chronikapi.AccessOpen}}) || !slices.Equal(m.ACLDifferences, []string{"skipped"}) {
		t.Errorf("%+v", m)
	}
}

// A text can name a topic of the source that no list has, so one DENY hides it.
func TestADenyHidesTheTextsOfAMirror(t *testing.T) {
	b := metadata.NewBatch(metadata.Empty())
	for i, e := range []metadata.Event{
		&metadata.ClusterFounded{ClusterID: "c", MetadataVersion: metadata.LatestVersion, Founders: []metadata.Voter{{NodeID: 1, DiskID: uuid.UUID{1}}}},
		&metadata.ACLsChanged{ACLPattern: metadata.ACLPattern{Resource: metadata.ACLTopic, Type: metadata.PatternLiteral, Name: "secret"},
			Add: []metadata.ACLEntry{
				{Principal: "User:ben", Host: "*", Operation: metadata.OpDescribe, Permission: metadata.PermissionAllow},
				{Principal: "User:anna", Host: "*", Operation: metadata.OpDescribe, Permission: metadata.PermissionDeny}}},
	} {
		if err := b.Apply(int64(i), e); err != nil {
			t.Fatal(err)
		}
	}
	im, _ := b.Done()
	for user, want := range map[string]string{"User:anna": hiddenText, "User:ben": "topic secret"} {
		x := &access{authorizer: &authz.Authorizer{OpenWithoutACL: true}, im: im, client: authz.Client{Principal: user, Host: "10.0.0.1"}}
		m := chronikapi.MirrorStatus{RoundError: "topic secret"}
		if x.hideInMirror(&m); m.RoundError != want {
			t.Errorf("%s sees %q, want %q", user, m.RoundError, want)
		}
	}
}
