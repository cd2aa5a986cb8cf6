package mirrorsim

import (
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/rounds"
	"github.com/chronik-io/chronik/internal/testkit/sim/seeds"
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

// rare are the situations that the seeds of -short reach seldom or never.
var rare = []string{
	"blocked", "copy continues unverified", "cut-over reopened", "halt: corrupt", "halt: missing", "halt: old-format", "halt: shorter",
	"halt: too-large", "tail truncated at the cut-over", "topic halts: missing", "topic halts: recreated",
}

func TestSeeds(t *testing.T) {
	seeds.Range{Seeds: rounds.Of[uint64](800), Situations: situations, Rare: rare, Enough: 5000}.Check(t, run)
}

func TestASeedRepeatsItself(t *testing.T) { seeds.MustRepeat(t, run, 20) }
