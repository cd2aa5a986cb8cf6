package sharesim

import (
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/testkit/mutation"
	"github.com/chronik-io/chronik/internal/testkit/rounds"
)

// situations must all occur in a few hundred seeds.
var situations = []string{
	"acknowledgement refused", "batch larger than the window", "coordinator cleans", "coordinator loses appends", "delivery count loaded",
	"fenced by a check", "fetch from a deposed leader", "gap in the log", "last delivery", "lock timed out", "locked records deleted",
	"offsets deleted", "offsets reset", "session closed with locks", "share partition unloaded", "state epoch raised", "write fenced",
	"write with unknown outcome",
}

func fromEnv(t *testing.T, name string, otherwise uint64) uint64 {
	t.Helper()
	text := os.Getenv(name)
	if text == "" {
		return otherwise
	}
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return n
}

func TestSeeds(t *testing.T) {
	if os.Getenv("CHRONIK_SEED") != "" {
		if failure, _ := run(options{seed: fromEnv(t, "CHRONIK_SEED", 0), trace: t.Logf}); failure != "" {
			t.Fatal(failure)
		}
		return
	}
	from, seeds := fromEnv(t, "CHRONIK_FROM", 0), fromEnv(t, "CHRONIK_SEEDS", rounds.Of[uint64](1200))
	began, all := time.Now(), map[string]int{}
	for seed := from; seed < from+seeds; seed++ {
		failure, seen := run(options{seed: seed})
		if failure != "" {
			t.Fatalf("%s\nreplay: CHRONIK_SEED=%d go test ./internal/testkit/sim/sharesim -run '^TestSeeds$' -v", failure, seed)
		}
		for situation, n := range seen {
			all[situation] += n
		}
	}
	for _, situation := range situations {
		if seeds >= 300 && all[situation] == 0 {
			t.Errorf("%s: never", situation)
		}
	}
	t.Logf("%d seeds, 0 violations, %v; %v", seeds, time.Since(began).Round(time.Millisecond), all)
}

func TestASeedRepeatsItself(t *testing.T) {
	for seed := range uint64(10) {
		_, first := run(options{seed: seed})
		if _, second := run(options{seed: seed}); !maps.Equal(first, second) {
			t.Errorf("seed %d: %v, then %v", seed, first, second)
		}
	}
}

// callersMistake is no mutation: options.noCheck turns it on.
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
	hunt(t, callersMistake) // before any mutation is selected
	names := slices.DeleteFunc(mutation.Names(), func(name string) bool { return strings.HasPrefix(name, mutation.UnitPrefix) })
	for _, name := range names {
		if err := mutation.Select(name); err != nil {
			t.Fatal(err)
		}
		hunt(t, name)
	}
	if n := len(names) + 1; n != len(scorecard) {
		t.Errorf("%d mistakes exist, but the scorecard lists %d", n, len(scorecard))
	}
}

func hunt(t *testing.T, name string) {
	t.Helper()
	const budget = 3000
	for seed := range uint64(budget) {
		if failure, _ := run(options{seed: seed, noCheck: name == callersMistake}); failure != "" {
			t.Logf("%-3s %-32s seed %4d %.100s", scorecard[name], name, seed, failure)
			return
		}
	}
	t.Errorf("%-3s %-32s NOT FOUND in %d seeds", scorecard[name], name, budget)
}
