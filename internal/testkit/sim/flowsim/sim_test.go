package flowsim

import (
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/mutation"
	"github.com/chronik-io/chronik/internal/testkit/rounds"
	"github.com/chronik-io/chronik/internal/testkit/sim/seeds"
)

// budget is the number of seeds in which each mistake must be found.
const budget = 300

var mutated = []string{"../../../cluster/replica/core", "../../../cluster/replica/flow"}

// modelMistakes are mistakes around these packages, which package replica must not make.
var modelMistakes = []string{
	"released-when-durable-here",
	"large-batch-sent-whole",
	"silent-while-receiving",
	"ping-is-progress",
	"piece-acked-on-arrival",
}

var situations = []string{
	"bulk", "alone", "crowd", "steady", "crossing", "large",
	string(dies), string(pauses), string(diskHangs),
	"a batch waits",
	"a partition joins the backlog",
	"a batch is sent in pieces",
	"a failed follower leaves an ISR",
}

func TestSeeds(t *testing.T) {
	seeds.Range{Seeds: rounds.Of[uint64](4000), Cost: 20, Situations: situations, Enough: 1000}.Check(t, simulate)
}

func TestRunsAreExact(t *testing.T) { seeds.MustRepeat(t, simulate, 5) }

func TestMutationsApply(t *testing.T) {
	for _, dir := range mutated {
		if _, err := mutation.ApplyOwn(dir); err != nil {
			t.Error(err)
		}
	}
}

// TestScorecard verifies that the simulator finds each seeded mistake.
func TestScorecard(t *testing.T) {
	if !mutation.Compiled() {
		mutation.RunOwn(t, mutated...)
		return
	}
	mistakes := seeds.Mutations(budget)
	for _, name := range modelMistakes {
		mistakes = append(mistakes, seeds.Mistake{Name: name, Seeds: budget, Model: true})
	}
	seeds.MustFind(t, simulate, mistakes)
}
