package txnsim

import (
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/testkit/mutation"
	"github.com/chronik-io/chronik/internal/testkit/rounds"
)

func (n *counts) add(o counts) {
	a, b := reflect.ValueOf(n).Elem(), reflect.ValueOf(o)
	for i := range a.NumField() {
		a.Field(i).SetInt(a.Field(i).Int() + b.Field(i).Int())
	}
}

// mustNotBeZero verifies that every event that should occur occasionally has occurred.
func (n *counts) mustNotBeZero(t *testing.T) {
	t.Helper()
	v := reflect.ValueOf(*n)
	for i := range v.NumField() {
		if v.Field(i).Int() == 0 {
			t.Errorf("%s: never", v.Type().Field(i).Name)
		}
	}
}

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

// hunt runs seeds on all processors and returns the first that fails, or -1.
func hunt(t *testing.T, o options, from, seeds int) (seed int, failure string, all counts) {
	var mu sync.Mutex // guards the results
	var wg sync.WaitGroup
	next, first := from, from+seeds
	take := func() (seed int, more bool) {
		mu.Lock()
		defer mu.Unlock()
		next++
		return next - 1, next <= first
	}
	done := func(seed int, f string, n counts) {
		mu.Lock()
		defer mu.Unlock()
		all.add(n)
		if f != "" && seed < first {
			first, failure = seed, f
		}
	}
	for range runtime.GOMAXPROCS(0) {
		wg.Go(func() {
			for i, more := take(); more; i, more = take() {
				o := o
				o.seed = uint64(i)
				f, n := run(t, o)
				done(i, f, n)
			}
		})
	}
	wg.Wait()
	if failure == "" {
		return -1, "", all
	}
	return first, failure, all
}

// TestSeeds runs the unmodified code.
func TestSeeds(t *testing.T) {
	o := options{profile: os.Getenv("CHRONIK_PROFILE")}
	if os.Getenv("CHRONIK_SEED") != "" {
		o.seed, o.trace = uint64(envInt(t, "CHRONIK_SEED", 0)), t.Logf
		if failure, n := run(t, o); failure != "" {
			t.Fatalf("%s\n%+v", failure, n)
		}
		return
	}
	began, seeds := time.Now(), envInt(t, "CHRONIK_SEEDS", rounds.Of(16))
	seed, failure, n := hunt(t, o, envInt(t, "CHRONIK_FROM", 0), seeds)
	if failure != "" {
		t.Fatalf("seed %d: %s\nreplay: CHRONIK_SEED=%d CHRONIK_PROFILE=%s go test ./internal/testkit/sim/txnsim -run '^TestSeeds$' -v", seed, failure, seed, o.profile)
	}
	if seeds >= 500 {
		n.mustNotBeZero(t)
	}
	took := time.Since(began)
	t.Logf("%d seeds, 0 violations, %v (%.1f seeds/s); %+v", seeds, took.Round(time.Millisecond), float64(seeds)/took.Seconds(), n)
}

// TestFormerFailures runs the seeds that have found bugs. A change of the simulation may make them ordinary seeds.
func TestFormerFailures(t *testing.T) {
	for _, seed := range []uint64{19425, 75418, 199552} {
		if failure, _ := run(t, options{seed: seed}); failure != "" {
			t.Errorf("seed %d: %s", seed, failure)
		}
	}
}

// mistake is a line of the scorecard: a mutation, the rule that it breaks, and the conditions under which it is found soon.
type mistake struct {
	name, rule, profile string
	seeds               int // maximum number of seeds to find it
}

var scorecard = []mistake{
	{"answered-before-commit", "T1", "leaders", 1000},
	{"marker-sent-once", "T2", "crashes", 1000},
	{"marker-not-committed", "T2", "leaders", 1000},
	{"txn-copy-of-marker", "T2", "late", 1000},
	{"one-transaction-at-a-time", "T3", "outages", 1000},
	{"epoch-stays", "T4", "any", 1000},
	{"epoch-wraps", "T5", "epochs", 1000},
	{"open-transaction-forgotten", "T5", "any", 1000},
	{"fenced-producer-accepted", "T6", "any", 1000},
	{"timeout-keeps-epoch", "T7", "any", 1000},
	{"expires-while-ending", "T7", "outages", 1000},
	{"txn-loaded-to-high-watermark", "T8", "leaders", 1000},
	{"ended-on-any-connection", "T9", "late", 1000},
	{"txn-open-is-stable", "T10", "any", 1000},
	{"txn-stays-ended", "T11", "leaders", 1000},
	{"txn-aborted-from-here", "T12", "any", 1000},
	{"txn-unknown-to-followers", "T13", "leaders", 1000},
	{"txn-missing-in-state", "T13", "crashes", 1000},
	{"txn-late-batch", "T14", "late", 1000},
	{"txn-replicated-batch-forgotten", "T15", "leaders", 1000},
	{"txn-begins-below-start", "T16", "deletes", 1000},
	{"txn-cleaned-while-pending", "T17", "groups", 1000},
	{"txn-pending-is-stable", "T18", "groups", 1000},
	{"txn-former-member", "T19", "groups", 1000},
	{"tool-ends-open-transaction", "T20", "any", 1000},
	{"tool-ignores-absent-coordinator", "T20", "leaders", 1000},
	{"waits-for-the-trash", "T21", "trash", 1000},
	{"owed-marker-not-stored", "T21", "trash", 1000},
	{"expires-while-owing", "T21", "trash", 1000},
	{"batch-before-owed-marker", "T22", "trash", 1000},
	{"marker-before-owed-marker", "T22", "trash", 1000},
	{"txn-continues-after-restore", "T22", "trash", 1000},
}

// mutated are the packages with mutations. Those of packages other than txn whose names do not begin with "txn-" belong to other tests.
var mutated = []string{"../../../coordinator/txn", "../../../storage/partition", "../../../coordinator/group", "../../../coordinator/statelog"}

// TestMutationsApply verifies that the scorecard can be built, and contains every mutation.
func TestMutationsApply(t *testing.T) {
	for _, dir := range mutated {
		if _, err := mutation.Apply(dir); err != nil {
			t.Error(err)
		}
		files, err := filepath.Glob(filepath.Join(dir, "testdata", "mutations", "*.patch"))
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range files {
			name := strings.TrimSuffix(filepath.Base(file), ".patch")
			mine := dir == mutated[0] || strings.HasPrefix(name, "txn-")
			if listed := slices.ContainsFunc(scorecard, func(m mistake) bool { return m.name == name }); mine && !listed {
				t.Errorf("mutation %s is not on the scorecard", name)
			}
		}
	}
}

// TestScorecard verifies that the simulator finds each seeded mistake within its budget.
func TestScorecard(t *testing.T) {
	if !mutation.Compiled() {
		mutation.Run(t, mutated...)
		return
	}
	only := os.Getenv("CHRONIK_BUG")
	for _, m := range scorecard {
		if only != "" && !slices.Contains(strings.Split(only, ","), m.name) {
			continue
		}
		if err := mutation.Select(m.name); err != nil {
			t.Error(err)
			continue
		}
		began := time.Now()
		seed, failure, _ := hunt(t, options{profile: m.profile}, 0, m.seeds)
		took := time.Since(began).Round(time.Millisecond)
		if failure == "" {
			t.Errorf("%s %-30s NOT FOUND in %d seeds (%v)", m.rule, m.name, m.seeds, took)
			continue
		}
		t.Logf("%s %-30s seed %-4d %8v  %s", m.rule, m.name, seed, took, failure)
	}
}
