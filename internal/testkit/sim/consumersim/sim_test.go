package consumersim

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/testkit/mutation"
	"github.com/chronik-io/chronik/internal/testkit/rounds"
)

const mutated = "../../../coordinator/group/consumer"

func envInt(t *testing.T, name string, def int) int {
	t.Helper()
	text := os.Getenv(name)
	if text == "" {
		return def
	}
	n, err := strconv.Atoi(text)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return n
}

func run(seed int, trace func(string, ...any)) (w *world) {
	w = newWorld(uint64(seed), trace)
	defer func() {
		if p := recover(); p != nil && trace != nil {
			panic(p)
		} else if p != nil {
			w.fail("panic: %v", p)
		}
	}()
	w.server = newHost(w)
	w.run()
	return w
}

func (n *counts) add(o counts) {
	a, b := reflect.ValueOf(n).Elem(), reflect.ValueOf(o)
	for i := range a.NumField() {
		a.Field(i).SetInt(a.Field(i).Int() + b.Field(i).Int())
	}
}

// hunt runs seeds until one fails.
func hunt(from, seeds int) (seed int, failure string, all counts) {
	for seed = from; seed < from+seeds; seed++ {
		w := run(seed, nil)
		if w.failure != "" {
			return seed, w.failure, all
		}
		all.add(w.counts)
	}
	return -1, "", all
}

// TestSeeds runs the unmodified code.
func TestSeeds(t *testing.T) {
	if os.Getenv("CHRONIK_SEED") != "" {
		if w := run(envInt(t, "CHRONIK_SEED", 0), t.Logf); w.failure != "" {
			t.Fatal(w.failure)
		}
		return
	}
	began, seeds := time.Now(), envInt(t, "CHRONIK_SEEDS", rounds.Of(800))
	seed, failure, n := hunt(envInt(t, "CHRONIK_FROM", 0), seeds)
	if failure != "" {
		t.Fatalf("seed %d: %s\nreplay: CHRONIK_SEED=%d go test ./internal/testkit/sim/consumersim -run '^TestSeeds$' -v", seed, failure, seed)
	}
	for field, value := range reflect.ValueOf(n).Fields() {
		if seeds >= 200 && value.Int() == 0 {
			t.Errorf("%s: never", field.Name)
		}
	}
	t.Logf("%d seeds, 0 violations, %v; %+v", seeds, time.Since(began).Round(time.Millisecond), n)
}

func TestSeedsAreDeterministic(t *testing.T) {
	for seed := range 4 {
		var traces [2]strings.Builder
		for i := range traces {
			run(seed, func(format string, args ...any) { fmt.Fprintf(&traces[i], format, args...) })
		}
		if traces[0].String() != traces[1].String() {
			t.Errorf("seed %d gives two different runs", seed)
		}
	}
}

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
	const budget = 20_000
	for _, name := range mutation.Names() {
		if only := os.Getenv("CHRONIK_BUG"); only != "" && !slices.Contains(strings.Split(only, ","), name) {
			continue
		}
		if slices.Contains(slowMistakes, name) && os.Getenv("CHRONIK_SLOW_BUGS")+os.Getenv("CHRONIK_BUG") == "" {
			t.Logf("%-36s left to CHRONIK_SLOW_BUGS=1", name)
			continue
		}
		if err := mutation.Select(name); err != nil {
			t.Fatal(err)
		}
		if seed, failure, _ := hunt(0, budget); failure == "" {
			t.Errorf("%-36s NOT FOUND in %d seeds", name, budget)
		} else {
			t.Logf("%-36s seed %-4d %.110s", name, seed, failure)
		}
	}
}
