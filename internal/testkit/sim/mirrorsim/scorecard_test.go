package mirrorsim

import (
	"slices"
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/mutation"
	"github.com/chronik-io/chronik/internal/testkit/sim/seeds"
)

// The gate compiles the mutations of the packages that few others import, and looks for the mistakes with small budgets. The soak does all.
var (
	mutatedInGate = []string{"../../../remote/mirror/copier", "../../../remote/mirror/round", "../../../remote/mirror/promotion",
		"../../../remote/mirror/reconcile", "../../../coordinator/group/copied"}
	mutated = slices.Concat(mutatedInGate, []string{"../../../cluster/replica/core", "../../../cluster/controller", "../../../meta/metadata"})
)

// The budgets, in seeds.
const (
	few  = 300
	many = 20_000
)

// scorecard has the rule that each seeded mistake breaks, and the budget within which it must be found.
var scorecard = []struct {
	rule, name string
	budget     uint64
}{
	{"X2", "checksum-unchecked", few},
	{"X2", "source-epoch-kept", few},
	{"X3", "writes-while-copying", few},
	{"X4", "empty-response-is-a-gap", few},
	{"X4", "log-ends-in-a-gap", few},
	{"X4", "control-batch-copied", few},
	{"X4", "cut-over-after-a-gap", many},
	{"X5", "skip-leaves-transactions-open", few},
	{"X5", "markers-do-not-fit", many},
	{"X5", "start-before-commit", few},
	{"X5", "skipped-not-counted", few},
	{"X5", "starts-read-last", few},
	{"X5", "start-moves-after-a-failure", few},
	{"X5", "start-passes-unstable-offset", many},
	{"X5", "start-follows-at-once", few},
	{"X6", "aborts-ignored", few},
	{"X6", "aborted-records-left-out", few},
	{"X7", "no-comparison", many},
	{"X7", "unverified-not-shown", many},
	{"X7", "lagging-watermark-is-shorter", few},
	{"X7", "out-of-range-is-shorter", few},
	{"X8", "shorter-source-ignored", few},
	{"X8", "missing-halts-at-once", few},
	{"X8", "tombstones-missed", few},
	{"X8", "missing-inside-a-batch", many},
	{"X8", "force-accepts-open-transactions", many},
	{"X8", "behind-since-the-last-fetch", few},
	{"X8", "behind-for-ever", few},
	{"X8", "record-overstates-progress", many},
	{"X9", "first-epoch-ignores-source", few},
	{"X9", "foreign-epoch-unknown", few},
	{"X9", "foreign-epoch-never-ends", few},
	{"X10", "ends-before-offsets", many},
	{"X10", "waits-for-high-watermarks", many},
	{"X10", "writes-without-dropped-partition", few},
	{"X10", "offset-not-capped", few},
	{"X10", "older-round-admitted", few},
	{"X10", "terms-not-compared", many},
	{"X10", "members-overwritten", few},
	{"X10", "own-offset-overwritten", few},
	{"X10", "pending-offset-overwritten", many},
	{"X10", "fence-not-loaded", many},
	{"X11", "allow-before-deny", few},
	{"X11", "deny-removed-first", many},
	{"X11", "lock-out-copied", few},
	{"X11", "acls-after-the-cut-over", few},
	{"X11", "local-setting-copied", few},
	{"X11", "no-authorizer-is-empty", few},
	{"X11", "settings-not-followed", few},
	{"X11", "failed-listing-is-empty", few},
	{"X12", "no-quiet-time", many},
	{"X12", "no-last-round", few},
	{"X12", "last-round-may-fail", many},
	{"X12", "last-check-ignored", many},
	{"X12", "unstable-offsets-ignored", many},
	{"X12", "settings-not-repeated", many},
	{"X13", "failover-refused-for-halts", many},
	{"X13", "failover-waits-for-transactions", few},
	{"X14", "transactions-stay-open", few},
	{"X14", "uncommitted-cut-over", many},
	{"X14", "stale-cut-over-accepted", many},
	{"X14", "short-leader-writes", many},
	{"X15", "stale-tail-kept", many},
	{"X15", "producers-remembered", few},
	{"X15", "late-follower-remembers", many},
	{"X25", "waits-only-for-input", few},
}

// mistakes returns the scorecard. Those with a large budget are slow, and so are mutations that this binary lacks.
func mistakes() (all []seeds.Mistake) {
	for _, m := range scorecard {
		model := slices.Contains(modelMistakes, m.name)
		all = append(all, seeds.Mistake{Name: m.name, Rule: m.rule, Seeds: m.budget, Model: model,
			Slow: m.budget > few || !model && !slices.Contains(mutation.Names(), m.name)})
	}
	return all
}

// TestMutationsApply checks that each mutation still fits the source, and that the scorecard lists exactly the mistakes that exist.
func TestMutationsApply(t *testing.T) { seeds.MustApplyOwn(t, mutated, mistakes(), modelMistakes...) }

// TestScorecard verifies that the simulator finds each seeded mistake.
func TestScorecard(t *testing.T) {
	switch {
	case mutation.Compiled():
		seeds.MustFind(t, run, mistakes())
	case seeds.Thorough():
		mutation.RunOwn(t, mutated...)
	default:
		mutation.RunOwn(t, mutatedInGate...)
	}
}
