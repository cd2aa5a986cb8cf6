package seeds

import (
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/testkit/rounds"
)

// Range is the seeds of a test, and what they must reach.
type Range struct {
	From, Seeds uint64 // unless CHRONIK_FROM and CHRONIK_SEEDS are set
	Cost        uint64 // divides the number of seeds, for runs that are slower than the others of their package
	Profiles    bool   // the simulator obeys Run.Profile

	// Situations must all occur in any range of Enough seeds, as the soak runs them. All but the Rare ones must also occur in the test's own
	// seeds, with and without -short. Count as rare what occurs there fewer than five times: any change to the simulated code may lose it.
	Situations, Rare []string
	Enough           uint64
}

// Check fails unless all seeds pass and reach their situations. With CHRONIK_SEED it traces that seed instead.
func (r Range) Check(t testing.TB, sim Sim) {
	t.Helper()
	cost := max(r.Cost, 1)
	s := search{Run: Run{Seed: Number(t, "CHRONIK_FROM", r.From)}, count: Number(t, "CHRONIK_SEEDS", r.Seeds) / cost, stride: 1}
	if r.Profiles {
		s.Profile = os.Getenv("CHRONIK_PROFILE")
	}
	if os.Getenv("CHRONIK_SEED") != "" {
		s.Seed, s.Trace = Number(t, "CHRONIK_SEED", 0), t.Logf
		if failure, seen := sim(s.Run); failure != "" {
			t.Errorf("%s\n%v", failure, seen)
		}
		return
	}
	began := time.Now()
	seed, failure, seen := s.hunt(sim)
	if failure != "" {
		t.Errorf("seed %d: %s\nreplay: %s", seed, failure, replay(t, seed))
		return
	}
	t.Logf("%d seeds from %d, 0 violations, %v; %v", s.count, s.Seed, time.Since(began).Round(time.Millisecond), seen)
	var left []string
	own := s.Seed == r.From && s.count >= r.Seeds/cost
	for _, situation := range r.Situations {
		if s.Profile != "" || s.count < r.Enough && (!own || slices.Contains(r.Rare, situation)) {
			left = append(left, situation)
		} else if seen[situation] == 0 {
			t.Errorf("%s: never", situation)
		}
	}
	if len(left) > 0 {
		rounds.Leave(t, "%d of %d situations are left to the soak, or to CHRONIK_SEEDS=%d with all profiles: %q", len(left), len(r.Situations), r.Enough*cost, left)
	}
}

// replay returns the command that traces a seed of the test.
func replay(t testing.TB, seed uint64) string {
	command := fmt.Sprint("CHRONIK_SEED=", seed)
	for _, name := range []string{"CHRONIK_PROFILE", "CHRONIK_STEPS"} {
		if value := os.Getenv(name); value != "" {
			command += " " + name + "=" + value
		}
	}
	dir, _ := os.Getwd() // tests run in the folder of their package
	return fmt.Sprintf("%s go test .%s -run '^%s$' -v", command, dir[max(strings.LastIndex(dir, "/internal/"), 0):], t.Name())
}

// Seen returns a struct of counters as a Sim reports them.
func Seen(counters any) map[string]int {
	seen := map[string]int{}
	for field, value := range reflect.ValueOf(counters).Fields() {
		seen[field.Name] = int(value.Int())
	}
	return seen
}

// Situations returns the names in a struct of counters, but for those that need not occur.
func Situations(counters any, but ...string) (names []string) {
	for field := range reflect.TypeOf(counters).Fields() {
		if !slices.Contains(but, field.Name) {
			names = append(names, field.Name)
		}
	}
	return names
}
