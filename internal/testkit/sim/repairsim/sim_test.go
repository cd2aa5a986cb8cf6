package repairsim

import (
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/mutation"
	"github.com/chronik-io/chronik/internal/testkit/rounds"
	"github.com/chronik-io/chronik/internal/testkit/sim/seeds"
)

const (
	mutated = "../../../cluster/replica/core"
	budget  = 20_000 // seeds in which each mistake must be found
)

// modelMistakes are mistakes around the core, which packages partition and replica must not make.
var modelMistakes = []string{"index-from-donor", "abort-not-replaced", "commit-not-replaced", "unknown-counts-as-committed",
	"short-follower-continues", "withdrawal-forgotten"}

var situations = []string{"repairs", "discards", "compacts", "unclean election", "crash during a repair", "deposed leader replaces a segment",
	"a batch makes room for a marker", "reset after an unclean election", "a reset waits for a repair",
	"an incomplete copy is elected"}

func TestSeeds(t *testing.T) {
	seeds.Range{Seeds: rounds.Of[uint64](3000), Situations: situations, Enough: 1000}.Check(t, run)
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
	mistakes := seeds.Mutations(budget)
	for _, name := range modelMistakes {
		mistakes = append(mistakes, seeds.Mistake{Name: name, Seeds: budget, Model: true})
	}
	seeds.MustFind(t, run, mistakes)
}
