package txnsim

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/mutation"
	"github.com/chronik-io/chronik/internal/testkit/rounds"
	"github.com/chronik-io/chronik/internal/testkit/sim/seeds"
)

func sim(t *testing.T) seeds.Sim {
	return func(r seeds.Run) (string, map[string]int) { return run(t, r) }
}

// rare are the situations that the seeds of -short reach seldom or never.
var rare = []string{
	"Unknown", "Fenced", "Overtaken", "Crashes", "Truncated", "Resets", "LateRequests", "LateCalls", "Outages", "Unstable", "Deletes", "Restores",
	"DeletedIDs",
}

// TestSeeds runs the unmodified code.
func TestSeeds(t *testing.T) {
	seeds.Range{Seeds: rounds.Of[uint64](16), Profiles: true, Situations: seeds.Situations(counts{}), Rare: rare, Enough: 500}.Check(t, sim(t))
}

// TestFormerFailures runs the seeds that have found bugs. A change of the simulation may make them ordinary seeds.
func TestFormerFailures(t *testing.T) {
	for _, seed := range []uint64{19425, 75418, 199552} {
		if failure, _ := run(t, seeds.Run{Seed: seed}); failure != "" {
			t.Errorf("seed %d: %s", seed, failure)
		}
	}
}

// mistake is a line of the scorecard: a mutation, the rule that it breaks, and the conditions under which it is found soon.
type mistake struct {
	name, rule, profile string
	seeds               uint64 // maximum number of seeds to find it
}

var scorecard = []mistake{
	{"answered-before-commit", "T1", "leaders", 1000},
	{"marker-sent-once", "T2", "crashes", 1000},
	{"marker-not-committed", "T2", "leaders", 1000},
	{"txn-copy-of-marker", "T2", "late", 1000},
	{"one-transaction-at-a-time", "T3", "outages", 1000},
	{"epoch-stays", "T4", "any", 1000},
	{"epoch-wraps", "T5", "epochs", 1000},
	{"open-transaction-forgotten", "T5", "any", 1000},
	{"fenced-producer-accepted", "T6", "any", 1000},
	{"timeout-keeps-epoch", "T7", "any", 1000},
	{"expires-while-ending", "T7", "outages", 1000},
	{"loaded-transaction-not-active", "T7", "leaders", 1000},
	{"txn-loaded-to-high-watermark", "T8", "leaders", 1000},
	{"ended-on-any-connection", "T9", "late", 1000},
	{"txn-open-is-stable", "T10", "any", 1000},
	{"txn-stays-ended", "T11", "leaders", 1000},
	{"txn-aborted-from-here", "T12", "any", 1000},
	{"txn-unknown-to-followers", "T13", "leaders", 1000},
	{"txn-missing-in-state", "T13", "crashes", 1000},
	{"txn-late-batch", "T14", "late", 1000},
	{"txn-replicated-batch-forgotten", "T15", "leaders", 1000},
	{"txn-begins-below-start", "T16", "deletes", 1000},
	{"txn-cleaned-while-pending", "T17", "groups", 1000},
	{"txn-pending-is-stable", "T18", "groups", 1000},
	{"txn-former-member", "T19", "groups", 1000},
	{"tool-ends-open-transaction", "T20", "any", 1000},
	{"tool-ignores-absent-coordinator", "T20", "leaders", 1000},
	{"waits-for-the-trash", "T21", "trash", 1000},
	{"owed-marker-not-stored", "T21", "trash", 1000},
	{"expires-while-owing", "T21", "trash", 1000},
	{"batch-before-owed-marker", "T22", "trash", 1000},
	{"marker-before-owed-marker", "T22", "trash", 1000},
	{"txn-continues-after-restore", "T22", "trash", 1000},
	{"deleted-although-used-again", "T23", "idle", 1000},
}

// mutated are the packages with mutations. Those of packages other than txn whose names do not begin with "txn-" belong to other tests.
var mutated = []string{"../../../coordinator/txn", "../../../storage/partition", "../../../coordinator/group", "../../../coordinator/statelog"}

// TestMutationsApply verifies that the scorecard can be built, and contains every mutation.
func TestMutationsApply(t *testing.T) {
	for _, dir := range mutated {
		if _, err := mutation.Apply(dir); err != nil {
			t.Error(err)
		}
		files, err := filepath.Glob(filepath.Join(dir, "testdata", "mutations", "*.patch"))
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range files {
			name := strings.TrimSuffix(filepath.Base(file), ".patch")
			mine := dir == mutated[0] || strings.HasPrefix(name, "txn-")
			if listed := slices.ContainsFunc(scorecard, func(m mistake) bool { return m.name == name }); mine && !listed {
				t.Errorf("mutation %s is not on the scorecard", name)
			}
		}
	}
}

// TestScorecard verifies that the simulator finds each seeded mistake within its budget.
func TestScorecard(t *testing.T) {
	if !mutation.Compiled() {
		mutation.Run(t, mutated...)
		return
	}
	var mistakes []seeds.Mistake
	for _, m := range scorecard {
		mistakes = append(mistakes, seeds.Mistake{Name: m.name, Rule: m.rule, Profile: m.profile, Seeds: m.seeds})
	}
	seeds.MustFind(t, sim(t), mistakes)
}
