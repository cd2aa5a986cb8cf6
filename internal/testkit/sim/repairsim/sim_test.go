package repairsim

import (
	"os"
	"slices"
	"strconv"
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/mutation"
	"github.com/chronik-io/chronik/internal/testkit/rounds"
)

const (
	mutated = "../../../cluster/replica/core"
	budget  = 20_000 // seeds in which each mistake must be found
)

// modelMistakes are mistakes around the core, which packages partition and replica must not make.
var modelMistakes = []string{"index-from-donor", "abort-not-replaced", "commit-not-replaced", "unknown-counts-as-committed",
	"short-follower-continues", "withdrawal-forgotten"}

var situations = []string{"repairs", "discards", "compacts", "unclean election", "crash during a repair", "deposed leader replaces a segment",
	"a batch makes room for a marker"}

func fromEnv(t *testing.T, name string, otherwise uint64) uint64 {
	t.Helper()
	if os.Getenv(name) == "" {
		return otherwise
	}
	n, err := strconv.ParseUint(os.Getenv(name), 10, 64)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return n
}

// hunt runs seeds from o.seed on until one fails, or traces CHRONIK_SEED.
func hunt(t *testing.T, o options, seeds uint64) (seed uint64, failure string, all map[string]int) {
	if os.Getenv("CHRONIK_SEED") != "" {
		o.seed, o.trace, seeds = fromEnv(t, "CHRONIK_SEED", 0), t.Logf, 1
	}
	all = map[string]int{}
	for end := o.seed + seeds; o.seed < end; o.seed++ {
		failure, seen := run(o)
		if failure != "" {
			return o.seed, failure, all
		}
		for situation, n := range seen {
			all[situation] += n
		}
	}
	return 0, "", all
}

func TestSeeds(t *testing.T) {
	seeds := fromEnv(t, "CHRONIK_SEEDS", rounds.Of[uint64](3000))
	seed, failure, seen := hunt(t, options{seed: fromEnv(t, "CHRONIK_FROM", 0)}, seeds)
	if failure != "" {
		t.Fatalf("%s\nreplay: CHRONIK_SEED=%d go test ./internal/testkit/sim/repairsim -run '^TestSeeds$' -v", failure, seed)
	}
	for _, situation := range situations {
		if seeds >= 1000 && os.Getenv("CHRONIK_SEED") == "" && seen[situation] == 0 {
			t.Errorf("%s: never", situation)
		}
	}
	t.Log(seen)
}

func TestMutationsApply(t *testing.T) {
	if _, err := mutation.ApplyOwn(mutated); err != nil {
		t.Fatal(err)
	}
}

// TestScorecard verifies that the simulator finds each seeded mistake.
func TestScorecard(t *testing.T) {
	if !mutation.Compiled() {
		mutation.RunOwn(t, mutated)
		return
	}
	for _, name := range slices.Concat(mutation.Names(), modelMistakes) {
		if only := os.Getenv("CHRONIK_BUG"); only != "" && only != name {
			continue
		}
		o, patch := options{}, name
		if slices.Contains(modelMistakes, name) {
			o.mistake, patch = name, ""
		}
		if err := mutation.Select(patch); err != nil {
			t.Fatal(err)
		}
		if seed, failure, _ := hunt(t, o, budget); failure != "" {
			t.Logf("%-28s seed %5d %s", name, seed, failure)
		} else {
			t.Errorf("%-28s NOT FOUND in %d seeds", name, budget)
		}
	}
}
