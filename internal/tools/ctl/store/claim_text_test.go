package store

import (
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

func TestOnlyATakeoverStopsClients(t *testing.T) {
	for _, takeover := range []bool{false, true} {
		p := &chronikapi.ClaimPlan{Owned: !takeover, Changes: []chronikapi.ClaimChange{{Kind: chronikapi.ClaimLost, Topic: "t", To: 2}}}
		text := strings.Join(append(planText(p), doneText(p, p)...), "\n")
		if strings.Contains(text, "must be stopped") != takeover || strings.Contains(text, "Restart") != takeover || !strings.Contains(text, "t-0 has lost") {
			t.Error(text)
		}
	}
}

// A topic in the trash may have a successor of its name, which the advice must not copy and delete.
func TestForgetTellsTheTrashFromLiveTopics(t *testing.T) {
	p := &chronikapi.ClaimPlan{Losses: 1, Changes: []chronikapi.ClaimChange{{Kind: chronikapi.ClaimLostInTrash, Topic: "old", To: 2}}}
	if text := strings.Join(forgetText(p), "\n"); !strings.Contains(text, "old-0 in the trash loses") || strings.Contains(text, "--untiered") {
		t.Error(text)
	}
	p.Losses, p.Changes = 2, append(p.Changes, chronikapi.ClaimChange{Kind: chronikapi.ClaimLost, Topic: "live", To: 2})
	if text := strings.Join(forgetText(p), "\n"); !strings.Contains(text, "--topic live --as live-local") {
		t.Error(text)
	}
}
