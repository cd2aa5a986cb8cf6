package partition

import (
	"os"
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/mutation"
)

func TestMirrorMutationsApply(t *testing.T) {
	if _, err := mutation.ApplyOwn("../partition"); err != nil {
		t.Error(err)
	}
}

// TestMirrorScorecard breaks the rules of mirrors that this package implements, and that package mirrorsim only models.
func TestMirrorScorecard(t *testing.T) {
	if os.Getenv("CHRONIK_SLOW_BUGS") == "" {
		t.Skip("builds the package once more: set CHRONIK_SLOW_BUGS=1, as the soak does")
	}
	if !mutation.Compiled() {
		mutation.RunOwn(t, "../partition")
		return
	}
	mutation.MustFail(t, map[string]string{
		"unit-source-epoch-kept":       "^TestMirroredBatchesKeepTheirBytes$",      // X2
		"unit-writes-while-copying":    "^TestReadOnlyLogKeepsItsRecords$",         // X3
		"unit-retention-while-copying": "^TestReadOnlyLogKeepsItsRecords$",         // X5
		"unit-markers-ignored":         "^TestMirroredTransactionsSurviveCrashes$", // X6
		"unit-producers-remembered":    "^TestProducerIDsAfterCutOver$",            // X15
	})
}
