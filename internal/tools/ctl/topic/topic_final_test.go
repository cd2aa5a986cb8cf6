package topic

import (
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

func TestDeletionBeforeTheUpgradeIsFinalized(t *testing.T) {
	for version := range int32(4) {
		got := whyFinal(nil, false, &chronikapi.DescribeTrashResponse{}, nil, func() (int32, error) { return version, nil })
		if !strings.HasPrefix(got, "this is final") || strings.Contains(got, "chronikctl cluster upgrade --finalize") != (version < 2) {
			t.Errorf("metadata.version %d: %q", version, got)
		}
	}
}
