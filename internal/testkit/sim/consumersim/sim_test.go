package consumersim

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/mutation"
	"github.com/chronik-io/chronik/internal/testkit/rounds"
	"github.com/chronik-io/chronik/internal/testkit/sim/seeds"
)

const mutated = "../../../coordinator/group/consumer"

func run(r seeds.Run) (failure string, seen map[string]int) {
	w := newWorld(r.Seed, r.Trace)
	w.server = newHost(w)
	w.run()
	return w.failure, seeds.Seen(w.counts)
}

// TestSeeds runs the unmodified code.
func TestSeeds(t *testing.T) {
	seeds.Range{Seeds: rounds.Of[uint64](800), Situations: seeds.Situations(counts{}), Enough: 200}.Check(t, run)
}

func TestSeedsAreDeterministic(t *testing.T) { seeds.MustRepeat(t, run, 4) }

// TestMutationsApply verifies that the scorecard can be built, and that each rule has a seeded mistake, whose name begins with it.
func TestMutationsApply(t *testing.T) {
	if _, err := mutation.Apply(mutated); err != nil {
		t.Error(err)
	}
	readme, err := os.ReadFile(filepath.Join(mutated, "README.md"))
	if err != nil {
		t.Fatal(err)
	}
	for rule := 1; rule == 1 || strings.Contains(string(readme), fmt.Sprintf("| C%d |", rule)); rule++ {
		if files, _ := filepath.Glob(fmt.Sprintf("%s/testdata/mutations/c%02d-*.patch", mutated, rule)); len(files) == 0 {
			t.Errorf("C%d has no seeded mistake", rule)
		}
	}
}

// slowMistakes need hundreds of seeds or more.
var slowMistakes = []string{"c02-matches-never-change", "c15-member-epoch-suffices", "c19-epoch-after-removal", "c21-unassigned-is-free"}

// TestScorecard verifies that the simulation finds each seeded mistake.
func TestScorecard(t *testing.T) {
	if !mutation.Compiled() {
		mutation.Run(t, mutated)
		return
	}
	mistakes := seeds.Mutations(20_000)
	for i, m := range mistakes {
		mistakes[i].Slow = slices.Contains(slowMistakes, m.Name)
	}
	seeds.MustFind(t, run, mistakes)
}
