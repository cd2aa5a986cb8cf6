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
