package kafkaserver

import (
	"os"
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/mutation"
)

func TestMirrorMutationsApply(t *testing.T) {
	if _, err := mutation.ApplyOwn("../kafkaserver"); err != nil {
		t.Error(err)
	}
}

// TestMirrorScorecard breaks the rules of mirrors that this package implements, and that package mirrorsim only models.
func TestMirrorScorecard(t *testing.T) {
	if os.Getenv("CHRONIK_SLOW_BUGS") == "" {
		t.Skip("builds the package once more: set CHRONIK_SLOW_BUGS=1, as the soak does")
	}
	if !mutation.Compiled() {
		mutation.RunOwn(t, "../kafkaserver")
		return
	}
	mutation.MustFail(t, map[string]string{
		"unit-early-consumer-reset":  "^TestConsumerAheadOfMirror$", // X3
		"unit-foreign-epoch-unknown": "^TestConsumerAheadOfMirror$", // X9
	})
}
