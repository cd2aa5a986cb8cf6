package kafkaserver_test

import (
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/mutation"
)

const sharePackage = "../../coordinator/share"

func TestShareMutationsApply(t *testing.T) {
	if _, err := mutation.Apply(sharePackage); err != nil {
		t.Error(err)
	}
}

// The tests find a seeded mistake for each rule of package share.
func TestShareScorecard(t *testing.T) {
	if !mutation.Compiled() {
		mutation.Run(t, sharePackage)
		return
	}
	mutation.MustFail(t, map[string]string{
		"unit-q01-reloaded-from-the-trash":    "^TestShareFetch$/^one_first_offset$",
		"unit-q30-any-principal":              "^TestShareSessions$/^principals$",
		"unit-q30-right-checked-once":         "^TestShareSessions$/^access$",
		"unit-q31-outlives-connection":        "^TestShareSessions$/^end$",
		"unit-q32-next-not-woken":             "^TestShareFetch$/^turn_is_passed_on$",
		"unit-q33-always-the-first":           "^TestShareFetch$/^partitions_in_turn$",
		"unit-q34-confirmed-only-before":      "^TestShareFetch$/^deposed_meanwhile$",
		"unit-q35-new-session-unchecked":      "^TestShareFetch$/^reset$",
		"unit-q35-never-checked-again":        "^TestShareFetch$/^reset$",
		"unit-q36-coordinator-error-returned": "^TestShareFetch$/^coordinator_is_down$",
		"unit-q37-evicted-unstored":           "^TestShareFetch$/^coordinator_is_down$",
		"unit-q38-never-yields":               "^TestShareFetch$/^fetching_ahead$",
	})
}
