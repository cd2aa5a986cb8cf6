package statelog_test

import (
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/mutation"
)

// The tests find a seeded mistake for each rule. Package txnsim checks that the patches apply.
func TestScorecard(t *testing.T) {
	if !mutation.Compiled() {
		mutation.Run(t, ".")
		return
	}
	mutation.MustFail(t, map[string]string{
		"unit-l01-hash-of-runes":            "^TestPartitionOf$",
		"unit-l02-unsettled-log":            "^TestLoadSlots$",
		"unit-l02-load-not-repeated":        "^TestLoading$",
		"unit-l03-all-read-at-once":         "^TestLoadSlots$",
		"unit-l04-refusal-is-success":       "^TestRefusedAppend$",
		"unit-l05-answered-when-appended":   "^TestAnswersAreHeld$",
		"unit-l05-completions-counted":      "^TestRepeatedMarkerReleasesNothingEarly$",
		"unit-l06-no-reload":                "^TestFailedAppendReloads$",
		"unit-l06-election-lost-to-reload":  "^TestElectionDuringAReload$",
		"unit-l07-held-answers-succeed":     "^TestFailedAppend$",
		"unit-l08-read-unconfirmed":         "^TestConfirmation$",
		"unit-l08-refusal-unconfirmed":      "^TestConfirmation$",
		"unit-l09-never-cleaned":            "^TestCleaner$",
		"unit-l09-start-moves-early":        "^TestCleanerWaitsForItsRecords$",
		"txn-cleaned-while-pending":         "^TestCleanerKeepsOpenTransactions$",
		"unit-l11-completion-left-queued":   "^TestLoading$",
		"unit-l12-mended-log-not-rewritten": "^TestDiscardedStateIsRewritten$",
	})
}
