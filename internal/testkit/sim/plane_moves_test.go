package sim

import (
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/mutation"
	"github.com/chronik-io/chronik/internal/testkit/sim/seeds"
)

// TestControllerScorecard verifies that the simulator finds every mutation of the controller. Those of unclean elections begin with the name of
// their profile.
func TestControllerScorecard(t *testing.T) {
	if !mutation.Compiled() {
		mutation.Run(t, "../../cluster/controller")
		return
	}
	mistakes := seeds.Mutations(20_000)
	for i, m := range mistakes {
		mistakes[i].Profile = "moves"
		for _, p := range []string{"unclean-command", "unclean-setting"} {
			if strings.HasPrefix(m.Name, p) {
				mistakes[i].Profile = p
			}
		}
	}
	seeds.MustFind(t, planeSim(t, planeSteps, false), mistakes)
}
