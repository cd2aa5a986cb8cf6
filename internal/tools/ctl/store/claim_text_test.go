package store

import (
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

func TestOnlyATakeoverStopsClients(t *testing.T) {
	for reason, takeover := range map[string]bool{
		"the cluster owns it, but it has lost the manifests of 1 of the tiered partitions": false,
		"another copy of the cluster owns it":                                              true,
	} {
		p := &chronikapi.ClaimPlan{Reason: reason, Changes: []chronikapi.ClaimChange{{Kind: chronikapi.ClaimLost, Topic: "t", To: 2}}}
		text := strings.Join(append(planText(p), doneText(p, p)...), "\n")
		if strings.Contains(text, "must be stopped") != takeover || strings.Contains(text, "Restart") != takeover || !strings.Contains(text, "t-0 has lost") {
			t.Error(text)
		}
	}
}
