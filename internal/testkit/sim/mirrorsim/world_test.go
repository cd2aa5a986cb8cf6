package mirrorsim

import (
	"context"
	"fmt"
	"math/rand/v2"

	"github.com/chronik-io/chronik/internal/coordinator/group/copied"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/testkit/sim/seeds"
	"github.com/chronik-io/chronik/internal/uuid"
)

const (
	// beginMs is the time at which a run begins. The metadata takes 0 for never.
	beginMs = 100_000
	// patienceMs is how long after the faults everything must have ended. It includes the minute of X8.
	patienceMs = 150_000
)

var background = context.Background()

// The seeded mistakes in the model, for rules whose code the simulation does not run.
const (
	sourceEpochKept       = "source-epoch-kept"
	writesWhileCopying    = "writes-while-copying"
	startFollowsAtOnce    = "start-follows-at-once"
	abortsIgnored         = "aborts-ignored"
	readCommittedCopy     = "aborted-records-left-out"
	fenceNotLoaded        = "fence-not-loaded"
	failedListingIsEmpty  = "failed-listing-is-empty"
	lateFollowerRemembers = "late-follower-remembers"
)

var modelMistakes = []string{sourceEpochKept, writesWhileCopying, startFollowsAtOnce, abortsIgnored, readCommittedCopy, fenceNotLoaded,
	failedListingIsEmpty, lateFollowerRemembers}

// profile is what a seed decides once. Most faults are off in most seeds, so that the others have an effect.
type profile struct {
	focus                     string // the topic that gets most writes and faults, if any
	keys                      int
	fetchBatches              int64
	deleteRetentionMs, lateMs int64
	repartitions              bool // the application deletes its input
	topicIDs, fetchesByID     bool

	controlPercent, hangPercent, throttlePercent, damagePercent int // on the source
	slowPushPercent, busyPercent, stallPercent                  int // here
	slowRoundPercent, listingFailsPercent, upheavalPercent      int
}

type world struct {
	seeds.Run
	schedule
	profile
	failure string
	done    bool
	seen    map[string]int // how often each situation of interest occurred

	builder *recordbatch.Builder
	records []*record
	markers int64
	ids     uint64
	source  *source

	image       *metadata.Image // the committed metadata
	nodes       []*node
	parts       []*part
	partsByID   map[copied.Partition]*part
	director    *director // of the current controller
	coordinator *coordinator
	mirror      uuid.UUID
	startAtMs   int64
	ledger      ledger
}

// run runs one seed and returns the first violation, if any.
func run(o seeds.Run) (failure string, seen map[string]int) {
	w := &world{Run: o, seen: map[string]int{}, builder: recordbatch.NewBuilder(), partsByID: map[copied.Partition]*part{}}
	w.rng, w.now = rand.New(rand.NewPCG(o.Seed, 38)), beginMs
	defer func() {
		for _, p := range w.processes {
			p.stop()
		}
	}()
	w.setUp()
	for w.failure == "" && !w.done {
		w.step()
	}
	return w.failure, w.seen
}

func (w *world) setUp() {
	sometimes := func(percent, value int) int {
		if w.chance(percent) {
			return value
		}
		return 0
	}
	w.calmMs, w.lossPercent = w.now+w.between(5000, 14_000), w.rng.IntN(3)*3
	w.profile = profile{keys: int(w.between(2, 6)), fetchBatches: w.between(1, 8), deleteRetentionMs: w.between(1200, 4000), lateMs: w.between(2000, 9000),
		repartitions: w.chance(60), topicIDs: w.chance(75), controlPercent: sometimes(30, 12), hangPercent: sometimes(30, 10),
		throttlePercent: sometimes(40, 15), damagePercent: sometimes(15, 6), slowPushPercent: sometimes(50, 40), busyPercent: sometimes(40, 12),
		stallPercent: sometimes(50, 6), listingFailsPercent: sometimes(40, 20), upheavalPercent: sometimes(60, 35)}
	w.slowRoundPercent, w.focus = sometimes(50, 30), pick(&w.schedule, []string{"", "", outTopic, tableTopic})
	if w.focus != "" && w.chance(60) {
		w.stallPercent = 25
	}
	w.fetchesByID = w.topicIDs && w.chance(50)
	w.tracef("%+v, loss %d %%, calm at %d", w.profile, w.lossPercent, w.calmMs)
	w.source = newSource(w)
	w.found()
	waiting := "the mirror to be created"
	w.spawn(always, func(p *process) { (&operator{w, p, &waiting}).run() })
	w.after(w.calmMs-w.now+patienceMs, func() { w.failf("the operator still waits for %s", waiting) })
}

// sometimes makes a fault occur in a part of the seeds, at a mean interval from a range.
func (w *world) sometimes(percent int, fromMs, toMs int64, fault func()) {
	if w.chance(percent) {
		w.repeat(w.between(fromMs, toMs), w.faulty, fault)
	}
}

// until returns when a fault of at most the given length ends.
func (w *world) until(maxMs int64) int64 { return min(w.now+w.between(20, maxMs), w.calmMs) }

func (w *world) newID() uuid.UUID {
	w.ids++
	return uuid.UUID{1, byte(w.ids >> 8), byte(w.ids)}
}

func (w *world) tracef(format string, args ...any) {
	if w.Trace != nil {
		w.Trace("%6d %s", w.now, fmt.Sprintf(format, args...))
	}
}

// note counts a situation that the seeds must reach.
func (w *world) note(situation string) {
	w.seen[situation]++
	w.tracef("%s", situation)
}

func (w *world) failf(format string, args ...any) {
	if w.failure == "" {
		w.failure = fmt.Sprintf("at %d ms: ", w.now) + fmt.Sprintf(format, args...)
	}
}
