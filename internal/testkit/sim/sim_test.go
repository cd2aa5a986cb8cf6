package sim

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"os"
	"reflect"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/testkit/mutation"
	"github.com/chronik-io/chronik/internal/testkit/rounds"
)

const defaultSteps = 1000

func envInt(t *testing.T, name string, def int) int {
	s := os.Getenv(name)
	if s == "" {
		return def
	}
	n, err := strconv.Atoi(strings.ReplaceAll(s, "_", ""))
	if err != nil {
		t.Fatalf("%s=%q: %v", name, s, err)
	}
	return n
}

func (s *Sometimes) add(o Sometimes) {
	a, b := reflect.ValueOf(s).Elem(), reflect.ValueOf(o)
	for i := range a.NumField() {
		a.Field(i).SetInt(a.Field(i).Int() + b.Field(i).Int())
	}
}

// TestMain adjusts the garbage collector: a run produces much garbage and retains nothing.
func TestMain(m *testing.M) {
	debug.SetGCPercent(800)
	os.Exit(m.Run())
}

// mustNotBeZero verifies that every event that should occur occasionally has occurred.
func (s *Sometimes) mustNotBeZero(t *testing.T, but ...string) {
	t.Helper()
	v := reflect.ValueOf(*s)
	for i := range v.NumField() {
		if name := v.Type().Field(i).Name; v.Field(i).Int() == 0 && !slices.Contains(but, name) {
			t.Errorf("%s: never", name)
		}
	}
}

// hunt runs seeds from o.Seed on all processors and returns the first that fails.
func hunt(o Options, seeds int) (seed int, failure string, some Sometimes, ran int) {
	var next, first atomic.Int64
	next.Store(int64(o.Seed))
	first.Store(int64(o.Seed) + int64(seeds))
	var mu sync.Mutex
	var wg sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		wg.Add(1)
		go func() {
			defer wg.Done()
			var sum Sometimes
			n := 0
			for {
				i := next.Add(1) - 1
				if i >= first.Load() {
					break
				}
				run := o
				run.Seed = uint64(i)
				f, s := Run(run)
				sum.add(s)
				n++
				if f == "" {
					continue
				}
				mu.Lock()
				if i < first.Load() {
					first.Store(i)
					failure = f
				}
				mu.Unlock()
			}
			mu.Lock()
			some.add(sum)
			ran += n
			mu.Unlock()
		}()
	}
	wg.Wait()
	return int(first.Load()), failure, some, ran
}

// TestSeeds runs the unmodified protocol. CHRONIK_SEEDS sets the number of seeds; CHRONIK_SEED replays one with a trace.
func TestSeeds(t *testing.T) {
	o := Options{Steps: envInt(t, "CHRONIK_STEPS", defaultSteps), Profile: os.Getenv("CHRONIK_PROFILE")}
	if os.Getenv("CHRONIK_SEED") != "" {
		o.Seed, o.Trace = uint64(envInt(t, "CHRONIK_SEED", 0)), t.Logf
		if name := os.Getenv("CHRONIK_BUG"); name != "" {
			if !mutation.Compiled() {
				mutation.Run(t, mutated)
				return
			}
			for _, b := range scorecard {
				if b.name == name {
					o.Bugs, o.Profile = b.seed(t), b.profile
				}
			}
		}
		if failure, some := Run(o); failure != "" {
			t.Fatalf("%s\n%+v", failure, some)
		}
		return
	}
	seeds := envInt(t, "CHRONIK_SEEDS", rounds.Of(2000))
	o.Seed = uint64(envInt(t, "CHRONIK_FROM", 0))
	start := time.Now()
	seed, failure, some, ran := hunt(o, seeds)
	if failure != "" {
		t.Fatalf("seed %d: %s\nreplay: CHRONIK_SEED=%d CHRONIK_PROFILE=%s CHRONIK_STEPS=%d go test ./internal/testkit/sim -run TestSeeds -v", seed, failure, seed, o.Profile, o.Steps)
	}
	took := time.Since(start)
	if seeds >= 1000 {
		some.mustNotBeZero(t, "Excused", "BannedByDamage", "PromiseLost", "Deaths")
	}
	t.Logf("%d seeds of %d steps, 0 violations, %v (%.0f seeds/s); %+v", ran, o.Steps, took.Round(time.Millisecond), float64(ran)/took.Seconds(), some)
}

// TestDeaths changes the voters while machines die permanently.
func TestDeaths(t *testing.T) {
	seed, failure, some, _ := hunt(Options{Steps: defaultSteps, Profile: "deaths"}, 300)
	if failure != "" {
		t.Fatalf("seed %d: %s", seed, failure)
	}
	if some.Deaths == 0 || some.VotersChanged == 0 || some.Lively == 0 {
		t.Errorf("%+v", some)
	}
}

// TestRunsAreExact verifies that a run depends only on its seed: two runs have equal traces.
func TestRunsAreExact(t *testing.T) {
	for seed := range uint64(30) {
		var traces [2][]byte
		for i := range traces {
			h := sha256.New()
			Run(Options{Seed: seed, Steps: defaultSteps, Trace: func(format string, args ...any) { fmt.Fprintf(h, format, args...) }})
			traces[i] = h.Sum(nil)
		}
		if !bytes.Equal(traces[0], traces[1]) {
			t.Fatalf("seed %d runs differently the second time", seed)
		}
	}
}

// mutated is the package whose mutations are on the scorecard.
const mutated = "../../meta/metalog/core"

// seed activates the bug's mutation, if it has one, and returns its world bugs.
func (b *bug) seed(t *testing.T) worldBugs {
	name := b.name
	if !slices.Contains(mutation.Names(), name) {
		name = ""
	}
	if name == "" && b.world == 0 {
		t.Errorf("%s: no mutation of that name in %s", b.name, mutated)
	}
	if err := mutation.Select(name); err != nil {
		t.Fatal(err)
	}
	return b.world
}

// TestScorecard verifies that the simulator finds every seeded bug within its budget, and that the scorecard contains every mutation.
func TestScorecard(t *testing.T) {
	if !mutation.Compiled() {
		mutation.Run(t, mutated)
		return
	}
	for _, name := range mutation.Names() {
		if !slices.ContainsFunc(scorecard, func(b bug) bool { return b.name == name }) {
			t.Errorf("mutation %s is not on the scorecard", name)
		}
	}
	only := os.Getenv("CHRONIK_BUG")
	scale := envInt(t, "CHRONIK_SCALE", 1)
	for _, b := range scorecard {
		if only != "" && b.name != only || only == "" && b.slow && os.Getenv("CHRONIK_SLOW_BUGS") == "" {
			continue
		}
		start := time.Now()
		o := Options{Steps: envInt(t, "CHRONIK_STEPS", defaultSteps), Bugs: b.seed(t), Profile: b.profile}
		seed, failure, _, _ := hunt(o, b.seeds*scale)
		took := time.Since(start).Round(time.Millisecond)
		if failure == "" {
			t.Errorf("%-30s NOT FOUND in %d seeds (%v)", b.name, b.seeds*scale, took)
			continue
		}
		t.Logf("%-30s seed %-6d %8v  %s", b.name, seed, took, failure)
	}
}
