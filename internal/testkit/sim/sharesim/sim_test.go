package sharesim

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/mutation"
	"github.com/chronik-io/chronik/internal/testkit/rounds"
	"github.com/chronik-io/chronik/internal/testkit/sim/seeds"
)

// situations must all occur in a few hundred seeds.
var situations = []string{
	"acknowledgement refused", "batch larger than the window", "coordinator cleans", "coordinator loses appends", "delivery count loaded",
	"fenced by a check", "fetch from a deposed leader", "gap in the log", "last delivery", "lock timed out", "locked records deleted",
	"offsets deleted", "offsets reset", "session closed with locks", "share partition unloaded", "state epoch raised", "write fenced",
	"write with unknown outcome",
}

func TestSeeds(t *testing.T) {
	seeds.Range{Seeds: rounds.Of[uint64](1200), Situations: situations, Enough: 300}.Check(t, run)
}

func TestASeedRepeatsItself(t *testing.T) { seeds.MustRepeat(t, run, 10) }

// callersMistake is no mutation, because Q20 is a rule for the caller of package queue.
const callersMistake = "no-check-by-new-session"

// scorecard has the rule that each seeded mistake breaks.
var scorecard = map[string]string{
	"delivers-before-start-is-stored": "Q1",
	"locked-record-acquired":          "Q2",
	"record-limit-ignored":            "Q3",
	"batch-of-any-size":               "Q4",
	"full-window-blocks-redelivery":   "Q4",
	"renewal-ignored":                 "Q5",
	"timeout-ends-all-locks":          "Q5",
	"anybody-acknowledges":            "Q6",
	"acknowledged-in-part":            "Q6",
	"start-passes-released":           "Q7",
	"archived-too-early":              "Q8",
	"no-delivery-limit":               "Q8",
	"no-care-near-limit":              "Q9",
	"close-releases-all":              "Q10",
	"compacted-stays-available":       "Q11",
	"control-batch-delivered":         "Q11",
	"aborted-delivered":               "Q12",
	"abort-never-ends":                "Q12",
	"log-start-takes-next-record":     "Q13",
	"answered-before-stored":          "Q14",
	"repetition-answered-at-once":     "Q14",
	"two-writes-in-flight":            "Q15",
	"release-not-stored":              "Q15",
	"failed-ranges-forgotten":         "Q16",
	"fenced-counts-as-stored":         "Q17",
	"loaded-without-counts":           "Q18",
	"unmentioned-offsets-done":        "Q18",
	"deposed-leader-delivers":         "Q19",
	"no-check-by-new-session":         "Q20",
	"answered-before-durable":         "D1",
	"unchanged-answered-at-once":      "D1",
	"repeated-reset-applies":          "D2",
	"initialize-resets":               "D2",
	"late-delete-applies":             "D3",
	"leader-epoch-not-stored":         "D4",
	"write-with-old-state-epoch":      "D5",
	"write-of-deposed-leader":         "D6",
	"start-moves-back":                "D7",
	"last-write-wins":                 "D8",
	"check-appends":                   "D9",
	"completed-of-last-write":         "D10",
	"updates-not-loaded":              "D12",
}

var mutated = []string{"../../../coordinator/share/queue", "../../../coordinator/share/state"}

func TestMutationsApply(t *testing.T) {
	for _, dir := range mutated {
		if _, err := mutation.Apply(dir); err != nil {
			t.Error(err)
		}
	}
}

// TestScorecard verifies that the simulator finds each seeded mistake.
func TestScorecard(t *testing.T) {
	if !mutation.Compiled() {
		mutation.Run(t, mutated...)
		return
	}
	var mistakes []seeds.Mistake
	for _, name := range slices.Sorted(maps.Keys(scorecard)) {
		mistakes = append(mistakes, seeds.Mistake{Name: name, Rule: scorecard[name], Seeds: 3000, Model: name == callersMistake})
	}
	names := slices.DeleteFunc(mutation.Names(), func(name string) bool { return strings.HasPrefix(name, mutation.UnitPrefix) })
	seeds.MustList(t, mistakes, names, callersMistake)
	seeds.MustFind(t, run, mistakes)
}
