package sim

import (
	"slices"
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/mutation"
	"github.com/chronik-io/chronik/internal/testkit/rounds"
	"github.com/chronik-io/chronik/internal/testkit/sim/seeds"
)

// Events per run. End to end, three of five events belong to the metadata log.
const (
	planeSteps    = 2500
	endToEndSteps = 6000
)

// planeSim runs the data plane, with the world bugs of a mistake.
func planeSim(t *testing.T, steps uint64, full bool) seeds.Sim {
	steps = seeds.Number(t, "CHRONIK_STEPS", steps)
	return func(r seeds.Run) (string, map[string]int) {
		o := PlaneOptions{Seed: r.Seed, Steps: int(steps), Profile: r.Profile, Full: full, Trace: r.Trace}
		if i := slices.IndexFunc(planeScorecard, func(b planeBug) bool { return b.name == r.Mistake }); i >= 0 {
			o.Bugs = planeScorecard[i].world
		}
		failure, some := RunPlane(o)
		return failure, seeds.Seen(some)
	}
}

// TestPlaneSeeds runs the unmodified data plane on metadata that is one history, seen with a delay.
func TestPlaneSeeds(t *testing.T) {
	r := seeds.Range{Seeds: rounds.Of[uint64](1000), Profiles: true, Situations: seeds.Situations(PlaneSometimes{}, "LossSeen"),
		Rare: []string{"Ineligible", "MovesCancelled", "Rejected", "Yielded"}, Enough: 1000}
	r.Check(t, planeSim(t, planeSteps, false))
}

// TestEndToEndSeeds runs the data plane together with the metadata log.
func TestEndToEndSeeds(t *testing.T) {
	seeds.Range{Seeds: rounds.Of[uint64](3000), Cost: 10, Profiles: true}.Check(t, planeSim(t, endToEndSteps, true))
}

// TestPlaneRunsAreExact verifies that a run depends only on its seed: two runs have equal traces.
func TestPlaneRunsAreExact(t *testing.T) {
	seeds.MustRepeat(t, func(r seeds.Run) (string, map[string]int) { return planeSim(t, planeSteps, r.Seed%2 == 1)(r) }, 20)
}

// planeMutated is the package whose mutations are on the scorecard of the data plane.
const planeMutated = "../../cluster/replica/core"

// TestPlaneScorecard verifies that the simulator finds every seeded bug within its budget, and that the scorecard contains every mutation.
func TestPlaneScorecard(t *testing.T) {
	if !mutation.Compiled() {
		mutation.Run(t, planeMutated)
		return
	}
	var mistakes []seeds.Mistake
	for _, b := range planeScorecard {
		mistakes = append(mistakes, seeds.Mistake{Name: b.name, Profile: b.profile, Seeds: uint64(b.seeds), Model: b.world != 0})
	}
	seeds.MustList(t, mistakes, mutation.Names())
	seeds.MustFind(t, planeSim(t, planeSteps, false), mistakes)
}
