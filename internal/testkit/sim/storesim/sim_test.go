package storesim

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
	"DeleteRecords delayed", "answer lost", "backup abandoned", "backup is incomplete", "backup kept", "backup restored", "claim interrupted",
	"claim keeps released records", "claim reports: discard", "claim reports: lost", "claim reports: newer", "claim reports: reset",
	"compacted log uploaded", "complete backup has the application's work", "controller changes", "copy owns the store without a claim",
	"damage found", "deposed controller sweeps", "download continues on a new leader", "follower begins at the local start",
	"follower discards its log", "head of a deposed leader refused", "leader resets its log", "local records released",
	"log differs from its backup", "lost marker appended", "manifest has pages", "node crashes", "object deleted", "outage",
	"owner is foreign", "read finds an object missing", "read follows a new head", "read from the store", "reader drops an aborted batch",
	"request late", "request lost", "request repeated", "request repeated late", "restore appends a marker", "restore changes its controller",
	"restore rehearsed", "restore skips a lost chunk", "restored cluster serves", "rolled back", "store claimed", "stored records expire",
	"tiered records deleted", "tiering begins", "tiering ends", "tombstone released", "topic leaves the trash", "transaction spans E",
	"two copies run", "unclean election",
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
	from, seeds := fromEnv(t, "CHRONIK_FROM", 0), fromEnv(t, "CHRONIK_SEEDS", rounds.Of[uint64](400))
	began, all, failures := time.Now(), map[string]int{}, 0
	for seed := from; seed < from+seeds; seed++ {
		failure, seen := run(options{seed: seed})
		if failure != "" {
			t.Errorf("%s\nreplay: CHRONIK_SEED=%d go test ./internal/testkit/sim/storesim -run '^TestSeeds$' -v", failure, seed)
			if failures++; failures == 20 {
				t.FailNow()
			}
		}
		for situation, n := range seen {
			all[situation] += n
		}
	}
	for _, situation := range situations {
		if seeds >= 3000 && all[situation] == 0 {
			t.Errorf("%s: never", situation)
		}
	}
	t.Logf("%d seeds, %d violations, %v; %v", seeds, failures, time.Since(began).Round(time.Millisecond), all)
}

// TestPastSeeds replays seeds that have found a mistake.
func TestPastSeeds(t *testing.T) {
	for _, seed := range []uint64{
		731007844, 731011397, // the leader's log starts within a batch that only its follower has
		842008813, 842010373, // a new leader still follows at step 1 of a backup
		731006795, 731012851, // two copies end a transaction differently
		731001900, 731002035, 731011404, // the store and a leader have different batches
		842006689, // DeleteRecords during a claim
		953007496, // a deposed controller plans a claim with an old log start
		842005987, // a leader uploads before the claim has its last answer
		842017388, // backups under load are incomplete, and expire at once
		953009604, // DeleteRecords overtakes the head that ends tiering
		117001780, // a gap holds the marker of a stored transaction
		406003458, // the leader has copied a compacted log, and a head ends within it
	} {
		if failure, _ := run(options{seed: seed}); failure != "" {
			t.Errorf("seed %d: %s", seed, failure)
		}
	}
}

func TestASeedRepeatsItself(t *testing.T) {
	for seed := range 2 * uint64(themes) {
		_, first := run(options{seed: seed})
		if _, second := run(options{seed: seed}); !maps.Equal(first, second) {
			t.Errorf("seed %d: %v, then %v", seed, first, second)
		}
	}
}
