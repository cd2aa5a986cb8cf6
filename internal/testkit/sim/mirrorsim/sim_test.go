package mirrorsim

import (
	"maps"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/testkit/rounds"
)

// situations must all occur in a few thousand seeds.
var situations = []string{
	"application continues exactly once", "blocked", "caught up", "controller changes", "coordinator reloads", "copier moves the start",
	"copy continues unverified", "cut-over reopened", "failed over", "forced", "halt: corrupt", "halt: differs", "halt: missed-marker",
	"halt: missed-tombstones", "halt: missing", "halt: old-format", "halt: recreated", "halt: shorter", "halt: too-large", "listing of ACLs fails",
	"node crashes", "offset committed here is kept", "older round refused", "paused", "promoted", "recopied", "round ignores: first copy",
	"round ignores: halted", "round ignores: late", "round ignores: paused", "round moves a start", "source adds a partition",
	"source deletes a topic", "source is lost", "source loses records", "source removes a marker", "source throttles",
	"tail truncated at the cut-over", "topic halts: missing", "topic halts: recreated", "transaction hangs", "unclean election here",
	"write acknowledged",
}

func fromEnv(t *testing.T, name string, otherwise uint64) uint64 {
	t.Helper()
	text := os.Getenv(name)
	if text == "" {
		return otherwise
	}
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return n
}

func TestSeeds(t *testing.T) {
	if os.Getenv("CHRONIK_SEED") != "" {
		if failure, _ := run(options{seed: fromEnv(t, "CHRONIK_SEED", 0), trace: t.Logf}); failure != "" {
			t.Fatal(failure)
		}
		return
	}
	from, seeds := fromEnv(t, "CHRONIK_FROM", 0), fromEnv(t, "CHRONIK_SEEDS", rounds.Of[uint64](800))
	began, all, failures := time.Now(), map[string]int{}, 0
	for seed := from; seed < from+seeds; seed++ {
		failure, seen := run(options{seed: seed})
		if failure != "" {
			t.Errorf("%s\nreplay: CHRONIK_SEED=%d go test ./internal/testkit/sim/mirrorsim -run '^TestSeeds$' -v", failure, seed)
			if failures++; failures == 20 {
				t.FailNow()
			}
		}
		for situation, n := range seen {
			all[situation] += n
		}
	}
	for _, situation := range situations {
		if seeds >= 5000 && all[situation] == 0 {
			t.Errorf("%s: never", situation)
		}
	}
	t.Logf("%d seeds, %d violations, %v; %v", seeds, failures, time.Since(began).Round(time.Millisecond), all)
}

func TestASeedRepeatsItself(t *testing.T) {
	for seed := range uint64(20) {
		_, first := run(options{seed: seed})
		if _, second := run(options{seed: seed}); !maps.Equal(first, second) {
			t.Errorf("seed %d: %v, then %v", seed, first, second)
		}
	}
}
