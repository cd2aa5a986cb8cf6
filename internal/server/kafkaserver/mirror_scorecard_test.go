package kafkaserver

import (
	"os"
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/mutation"
	"github.com/chronik-io/chronik/internal/testkit/rounds"
)

func TestMirrorMutationsApply(t *testing.T) {
	if _, err := mutation.ApplyOwn("../kafkaserver"); err != nil {
		t.Error(err)
	}
}

// TestMirrorScorecard breaks the rules of mirrors that this package implements, and that package mirrorsim only models.
func TestMirrorScorecard(t *testing.T) {
	if os.Getenv("CHRONIK_SLOW_BUGS") == "" {
		rounds.Leave(t, "builds the package once more, so it is left to the soak, or to CHRONIK_SLOW_BUGS=1")
		t.SkipNow()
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
