package sim

import (
	"os"
	"runtime/debug"
	"slices"
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/mutation"
	"github.com/chronik-io/chronik/internal/testkit/rounds"
	"github.com/chronik-io/chronik/internal/testkit/sim/seeds"
)

const defaultSteps = 1000

// TestMain adjusts the garbage collector: a run produces much garbage and retains nothing.
func TestMain(m *testing.M) {
	debug.SetGCPercent(800)
	os.Exit(m.Run())
}

// metalogSim runs the metadata log, with the world bugs of a mistake.
func metalogSim(t *testing.T) seeds.Sim {
	steps := int(seeds.Number(t, "CHRONIK_STEPS", defaultSteps))
	return func(r seeds.Run) (string, map[string]int) {
		o := Options{Seed: r.Seed, Steps: steps, Profile: r.Profile, Trace: r.Trace}
		if i := slices.IndexFunc(scorecard, func(b bug) bool { return b.name == r.Mistake }); i >= 0 {
			o.Bugs = scorecard[i].world
		}
		failure, some := Run(o)
		return failure, seeds.Seen(some)
	}
}

// TestSeeds runs the unmodified protocol.
func TestSeeds(t *testing.T) {
	situations := seeds.Situations(Sometimes{}, "Excused", "BannedByDamage", "PromiseLost", "Deaths")
	r := seeds.Range{Seeds: rounds.Of[uint64](2000), Profiles: true, Situations: situations, Rare: []string{"Restores"}, Enough: 1000}
	r.Check(t, metalogSim(t))
}

// TestDeaths changes the voters while machines die permanently.
func TestDeaths(t *testing.T) {
	sim := metalogSim(t)
	seeds.Range{Seeds: 300, Situations: []string{"Deaths", "VotersChanged", "Lively"}, Enough: 300}.Check(t, func(r seeds.Run) (string, map[string]int) {
		r.Profile = "deaths"
		return sim(r)
	})
}

// TestRunsAreExact verifies that a run depends only on its seed: two runs have equal traces.
func TestRunsAreExact(t *testing.T) { seeds.MustRepeat(t, metalogSim(t), 30) }

// mutated is the package whose mutations are on the scorecard.
const mutated = "../../meta/metalog/core"

// TestScorecard verifies that the simulator finds every seeded bug within its budget, and that the scorecard contains every mutation.
func TestScorecard(t *testing.T) {
	if !mutation.Compiled() {
		mutation.Run(t, mutated)
		return
	}
	var mistakes []seeds.Mistake
	for _, b := range scorecard {
		model := b.world != 0 && !slices.Contains(mutation.Names(), b.name)
		mistakes = append(mistakes, seeds.Mistake{Name: b.name, Profile: b.profile, Seeds: uint64(b.seeds), Model: model, Slow: b.slow})
	}
	seeds.MustList(t, mistakes, mutation.Names())
	seeds.MustFind(t, metalogSim(t), mistakes)
}
