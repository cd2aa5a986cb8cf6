package storesim

import (
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/rounds"
	"github.com/chronik-io/chronik/internal/testkit/sim/seeds"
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
	"restore of a topic cancelled", "topic restored",
	"restore rehearsed", "restore skips a lost chunk", "restored cluster serves", "rolled back", "store claimed", "stored records expire",
	"tiered records deleted", "tiering begins", "tiering ends", "tombstone released", "topic leaves the trash", "transaction spans E",
	"two copies run", "store goes back in time", "store is full", "store loses a chunk", "unclean election",
	"check finds a backup damaged", "checked backup restored", "chunk merged",
}

// rare are the situations that the seeds of -short reach seldom or never.
var rare = []string{
	"claim reports: lost", "claim reports: newer", "claim reports: reset", "download continues on a new leader", "read follows a new head",
	"restore changes its controller", "restore of a topic cancelled", "restore skips a lost chunk", "rolled back", "check finds a backup damaged", "checked backup restored",
}

func TestSeeds(t *testing.T) {
	seeds.Range{Seeds: rounds.Of[uint64](400), Situations: situations, Rare: rare, Enough: 3000}.Check(t, run)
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
		150297167, // a backup has two outcomes of a transaction, after two unclean elections
		150301715, // the store is lost to another copy while a chunk is read for a merge
		150307947, // a claim adopts a manifest that was written during DeleteRecords
		842005987, // a leader uploads before the claim has its last answer
		842017388, // backups under load are incomplete, and expire at once
		953009604, // DeleteRecords overtakes the head that ends tiering
		117001780, // a gap holds the marker of a stored transaction
		406003458, // the leader has copied a compacted log, and a head ends within it
	} {
		if failure, _ := run(seeds.Run{Seed: seed}); failure != "" {
			t.Errorf("seed %d: %s", seed, failure)
		}
	}
}

func TestASeedRepeatsItself(t *testing.T) { seeds.MustRepeat(t, run, 2*uint64(themes)) }
