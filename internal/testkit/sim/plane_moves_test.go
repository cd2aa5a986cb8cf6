package sim

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/testkit/mutation"
)

// TestControllerScorecard verifies that the simulator finds every mutation of the controller. Those of unclean elections begin with the name of
// their profile.
func TestControllerScorecard(t *testing.T) {
	if !mutation.Compiled() {
		mutation.Run(t, "../../cluster/controller")
		return
	}
	const seeds = 20_000
	for _, name := range mutation.Names() {
		if only := os.Getenv("CHRONIK_BUG"); only != "" && name != only {
			continue
		}
		if err := mutation.Select(name); err != nil {
			t.Fatal(err)
		}
		profile := "moves"
		for _, p := range []string{"unclean-command", "unclean-setting"} {
			if strings.HasPrefix(name, p) {
				profile = p
			}
		}
		start := time.Now()
		seed, failure, _, _ := huntPlane(PlaneOptions{Steps: planeSteps, Profile: profile}, seeds)
		took := time.Since(start).Round(time.Millisecond)
		if failure == "" {
			t.Errorf("%-30s NOT FOUND in %d seeds (%v)", name, seeds, took)
			continue
		}
		t.Logf("%-30s seed %-6d %8v  %s", name, seed, took, failure)
	}
}
