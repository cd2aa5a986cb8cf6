package metaclient

import (
	"math"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

func TestApplyRefusesValuesThatEncodingWouldCut(t *testing.T) {
	long := []chronikapi.ApplyValue{{Name: "list", Value: strings.Repeat("1", math.MaxInt16+1)}}
	for want, req := range map[string]*chronikapi.ApplyRequest{
		"list of topic a is longer": {Topics: []chronikapi.ApplyTopic{{Name: "a", Settings: long}}},
		"list is longer":            {Settings: []chronikapi.ApplyResource{{Type: "broker", Settings: long}}},
	} {
		if _, err := new(Client).Apply(t.Context(), req); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
