package storesim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/testkit/sim/seeds"
	"github.com/chronik-io/chronik/internal/uuid"
)

const (
	// beginMs is the time at which a run begins. The metadata takes 0 for never.
	beginMs = 100_000
	// patienceMs is how long after the faults everything must have ended.
	patienceMs = 20_000
)

var background = context.Background()

// The seeded mistakes in the model, for rules whose code the simulation does not run.
const (
	releasedAtOnce    = "local-retention-needs-no-release"
	startNotCommitted = "log-start-not-committed"
)

var modelMistakes = []string{releasedAtOnce, startNotCommitted}

// theme is what a seed dwells on: its faults are certain and frequent, and all others are rarer. It is the seed modulo the number of themes.
type theme uint64

const (
	mixed theme = iota
	elections
	compaction
	copies
	switches // of tiering
	backups
	sweeps
	restores
	themes
)

// profile is what a seed decides once.
type profile struct {
	theme                               theme
	nodes                               int32
	focus                               string // the topic that gets most writes and faults, if any
	chunkBytes, blockBytes, pageEntries int
	backupMs, sweepMs, keptMs           int64 // the intervals, and the retention of backups
	limitMs, holdMs                     int64 // of step 3 of a backup, and of a delayed DeleteRecords
	ownerMs                             int64 // the longest time until the controller advances owner
	transactionMs                       int64 // the longest time that a transaction stays open
	damagePercent                       int   // of reads from a disk
}

type world struct {
	seeds.Run
	schedule
	profile
	failure string
	done    bool
	seen    map[string]int // how often each situation of interest occurred
	waiting string         // what the operator waits for

	builder  *recordbatch.Builder
	records  []*record
	ids      uint64
	bucket   *bucket
	clusters []*cluster
	contents
}

// run runs one seed and returns the first violation, if any.
func run(o seeds.Run) (failure string, seen map[string]int) {
	w := &world{Run: o, seen: map[string]int{}, builder: recordbatch.NewBuilder(), contents: newContents()}
	w.rng, w.now = rand.New(rand.NewPCG(o.Seed, 39)), beginMs
	defer func() {
		for _, p := range w.processes {
			p.stop()
		}
	}()
	w.setUp()
	for w.failure == "" && !w.done {
		w.step()
	}
	w.seen["events"] = w.events.Added()
	return w.failure, w.seen
}

func (w *world) setUp() {
	s := &w.schedule
	w.calmMs, w.lossPercent, w.slowPercent = w.now+w.between(2500, 5000), pick(s, 0, 0, 2, 6), pick(s, 0, 0, 3, 12)
	w.profile = profile{theme: theme(w.Seed) % themes, nodes: pick[int32](s, 2, 3), focus: pick(s, "", eventsTopic, eventsTopic, outTopic, tableTopic),
		chunkBytes: pick(s, 160, 350, 800), blockBytes: pick(s, 1, 160, 400), pageEntries: pick(s, 2, 3, 8),
		backupMs: pick[int64](s, 250, 700, 1400), sweepMs: pick[int64](s, 300, 1000, 2500), keptMs: pick[int64](s, 1, 1, 1200),
		limitMs: pick[int64](s, 500, 1500), holdMs: pick[int64](s, 60, 600), ownerMs: pick[int64](s, 30, 30, 600),
		transactionMs: pick[int64](s, 60, 250, 700), damagePercent: pick(s, 0, 0, 0, 2)}
	w.applyTheme()
	w.tracef("%+v, loss %d %%, slow %d %%, calm at %d", w.profile, w.lossPercent, w.slowPercent, w.calmMs)
	w.bucket = newBucket(w)
	w.sometimes(30, 1000, 3000, always, func() { w.bucket.downUntilMs = w.now + w.lasting(1500) })
	w.spawn(always, w.operate)
	w.after(w.calmMs-w.now+patienceMs, func() { w.failf("the operator still waits for %s", w.waiting) })
}

func (w *world) applyTheme() {
	s := &w.schedule
	switch w.theme {
	case elections:
		w.focus, w.transactionMs, w.chunkBytes, w.backupMs = eventsTopic, 250, 160, pick[int64](s, 250, 1400)
	case switches:
		w.focus, w.backupMs = eventsTopic, 1400
	case compaction:
		w.focus, w.chunkBytes, w.slowPercent = tableTopic, 160, pick(s, 3, 30)
	case copies:
		w.focus, w.slowPercent = pick(s, outTopic, eventsTopic), pick(s, 0, 3, 25)
	case backups:
		w.focus, w.backupMs, w.sweepMs, w.transactionMs = outTopic, 250, 2500, pick[int64](s, 60, 250)
		w.slowPercent, w.holdMs = pick(s, 0, 10, 25), pick[int64](s, 20, 600)
	case sweeps:
		w.focus, w.sweepMs, w.backupMs, w.slowPercent = eventsTopic, 150, pick[int64](s, 250, 700), pick(s, 0, 3, 8)
	case restores:
		w.calmMs, w.backupMs, w.keptMs, w.limitMs = w.now+2000, 250, 1200, pick[int64](s, 200, 500)
		if w.restoresTopics() {
			w.keptMs, w.sweepMs = 1, 150
		}
	}
}

// sometimes makes a fault occur in a part of the seeds, at a mean interval from a range. In some themes it occurs always, and often.
func (w *world) sometimes(percent int, fromMs, toMs int64, while func() bool, fault func(), always ...theme) {
	if slices.Contains(always, w.theme) {
		percent, fromMs, toMs = 100, fromMs/2, fromMs*3/2
	} else if w.theme != mixed {
		percent /= 2
	}
	if w.fault(percent) {
		w.repeat(w.between(fromMs, toMs), func() bool { return w.faulty() && while() }, fault)
	}
}

// await suspends the operator until a condition holds.
func (w *world) await(what string, done func() bool) {
	w.waiting = what
	w.within(2*patienceMs, done)
}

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

func (w *world) noteIf(occurs bool, situation string) {
	if occurs {
		w.note(situation)
	}
}

func (w *world) failf(format string, args ...any) {
	if w.failure == "" {
		w.failure = fmt.Sprintf("at %d ms: ", w.now) + fmt.Sprintf(format, args...)
		w.tracef("VIOLATION")
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
