package logreader

import (
	"slices"
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/health"
)

// Nodes with different logs are a problem even if no image contradicts the log that was read.
func TestVerifyReportsDivergedNodes(t *testing.T) {
	r := newReplay("test", metadata.Empty())
	r.compareNodes(&health.Status{HashesDiffer: true, Findings: []health.Finding{
		{Code: health.PartitionUnderMinISR, Text: "too few replicas"},
		{Code: health.MetadataDiverged, Text: "different entries"},
	}})
	if want := []string{"different entries"}; !slices.Equal(r.Problems, want) {
		t.Errorf("problems %q, want %q", r.Problems, want)
	}
}
