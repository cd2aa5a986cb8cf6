package sim

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/cluster/session"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// PlaneOptions configures a run of the data plane.
type PlaneOptions struct {
	Seed    uint64
	Steps   int
	Bugs    planeBugs
	Profile string
	// Full also runs the metadata log, with its own faults. Otherwise metadata is one history that all nodes see with a delay.
	Full  bool
	Trace func(format string, args ...any)
}

// PlaneSometimes counts events that must occur occasionally for the runs to be meaningful.
type PlaneSometimes struct {
	Committed, Acked, Retried, Duplicates, Led, Elections, ElectedELR, Unclean, LostUnclean, Truncated, Resets, Refused, Ready,
	StreamsBroken, Expanded, Shrunk, Proposed, ProposedAgain, Rejected, Ineligible, StalePartitionEpoch, HWBlocked, Resigned, MinChanged, MinRefused,
	Crashes, Wipes, Losses, LossSeen, Materialised, StartsMoved, Isolated, AckedAlone, HandedOver, Held, NotHandedOver, NotEnough, NotEnoughAfter,
	Yielded, Trials, Confirmed, Unconfirmed, EndUnknown, Lively, Excused, Moves, MovesCancelled, MovesEnded, Dropped,
	Cleaned, Purged, TablesRead, ElectedAsPlanned, ElectedBySetting, RefusedForSpace int
}

// machine is a node: a disk, and replicas while its process runs.
type machine struct {
	id     int32
	diskID uuid.UUID
	wal    nodeWAL
	wiped  bool // the disk is not the one registered in the metadata
	// reported is the last end that a fetch was told, by partition (H11).
	reported map[int]int64
	// replaced is set if the disk was ever wiped or has lost its last commit.
	replaced bool
	// limited is set while the disk takes only room more records from leaders.
	limited bool
	room    int

	up         bool
	nonce      uint64
	inc        uuid.UUID
	view       int // metadata version that the process has applied, or -1
	registered bool
	isolated   bool
	away       bool // cut off from the controller, but not from clients
	confirmed  *session.Confirmation
	replicas   []*preplica
	swept      []bool    // by partition: this process has dropped the log of a removed replica, if there was one
	session    []*stream // outgoing streams, by node
	heard      []int64   // by node: when the last answer arrived on the stream
}

// Event kinds of the data plane.
const (
	pvTake = iota
	pvAnswer
	pvHear
	pvBuild
	pvWrite
	pvDial
	pvBreak
	pvSync
	pvApply
	pvProduce
	pvRetry
	pvTick
	pvCall
	pvDropCall
	pvPing
	pvCrash
	pvStart
	pvRegister
	pvServe
	pvFence
	pvResign
	pvMin
	pvUnclean
	pvWipe
	pvLose
	pvMaterialise
	pvStartMoves
	pvIsolate
	pvCut
	pvBeat
	pvAskEnd
	pvAway
	pvHandOver
	pvMove
	pvClean
	pvRead
	pvOutage
	pvHalfWork
	pvSpace
	pvCount
)

// plane is one run of the data plane.
type plane struct {
	o        PlaneOptions
	rng      *rand.Rand
	weights  [pvCount]int
	total    int
	machines []*machine
	parts    int
	min      int
	now      int64 // in milliseconds
	perStep  int64
	step     int

	history     history
	controllers []*controller.Controller
	sessions    map[int]*sessionState // by controller
	logs        []*metaLog
	full        *fullMeta // nil if metadata is one atomic history

	open    []*stream
	streams int
	calls   []*call
	beats   []*beat
	cut     [][]bool
	ids     uint64
	nonces  uint64
	vals    uint64
	gens    int
	failed  []*produce     // to be retried
	deletes bool           // log starts move in this seed
	readers []*tableReader // by partition
	// retention is delete.retention.ms.
	retention int64
	aimed     bool // wipe only nodes that a proposal in flight would add to an ISR
	former    bool // metadata.version 1: followers join the ISR without the leader's producer table (K6)

	unclean uncleanState
	half    halfWork

	checks  []*pchecker
	updated map[int32][]int32 // by partition: the ISR that the last proposal of a leader has set
	Some    PlaneSometimes
	excused bool
	failure string
}

func newPlane(o PlaneOptions) *plane {
	w := &plane{o: o, rng: rand.New(rand.NewPCG(o.Seed, 0xd1b54a32d192ed03)), now: 1_000_000, sessions: map[int]*sessionState{}}
	w.unclean.offlineMs, w.unclean.registeredMs = map[int32]int64{}, map[int32]int64{}
	w.drawPlane()
	for i := range int32(3) {
		m := &machine{id: i, diskID: w.newID(), view: -1, session: make([]*stream, 3), heard: make([]int64, 3)}
		m.wal.disk, m.wal.lastOps = make([]plog, w.parts), make([]int, w.parts)
		w.machines = append(w.machines, m)
		w.cut = append(w.cut, make([]bool, 3))
	}
	for range w.parts {
		w.checks = append(w.checks, newPchecker())
		w.readers = append(w.readers, nil)
	}
	if o.Full {
		w.full = newFullMeta(w)
		for _, m := range w.machines {
			w.startMachine(m)
		}
		w.full.boot()
		return w
	}
	w.newController(0)
	if w.weights[pvMove] > 0 || w.weights[pvOutage] > 0 {
		w.found()
	}
	for _, m := range w.machines {
		w.startMachine(m)
		w.register(m, 0)
		w.apply(m, w.history.head())
		w.serve(m, 0)
	}
	w.createTopic(0)
	for _, m := range w.machines {
		w.apply(m, w.history.head())
	}
	return w
}

// drawPlane draws the event weights of this seed.
func (w *plane) drawPlane() {
	pick := func(a ...int) int { return a[w.rng.IntN(len(a))] }
	w.parts, w.min = pick(1, 1, 2), pick(1, 2, 2)
	w.perStep = int64(pick(1, 2, 5))
	w.weights = [pvCount]int{
		pvTake: pick(300, 500), pvAnswer: pick(200, 400), pvHear: pick(300, 500), pvBuild: pick(150, 300), pvWrite: pick(150, 300), pvDial: pick(20, 60),
		pvBreak: pick(0, 2, 10), pvSync: pick(80, 200, 400), pvApply: pick(50, 150, 300), pvProduce: pick(60, 120), pvRetry: pick(10, 40),
		pvTick: pick(20, 60), pvCall: pick(20, 60, 120), pvDropCall: pick(0, 2, 10), pvPing: pick(10, 30), pvCrash: pick(1, 4, 12), pvStart: pick(10, 40),
		pvRegister: pick(20, 60), pvServe: pick(20, 60), pvFence: pick(2, 8, 20), pvResign: pick(0, 0, 2), pvMin: pick(0, 0, 0, 3),
		pvUnclean: pick(0, 0, 0, 2), pvWipe: pick(0, 0, 1, 2), pvLose: pick(0, 0, 0, 0, 2), pvMaterialise: pick(0, 10), pvStartMoves: pick(0, 0, 3),
		pvIsolate: pick(0, 0, 2), pvCut: pick(0, 0, 3), pvHandOver: pick(0, 2, 5),
		pvClean: pick(0, 0, 15), pvRead: 40,
	}
	profile := w.o.Profile
	if profile == "" {
		profile = planeProfileNames[w.o.Seed%uint64(len(planeProfileNames))]
	}
	if p := planeProfiles[profile]; p != nil {
		p(w)
	}
	if w.min == 1 || w.weights[pvMin] > 0 || w.weights[pvLose] > 0 {
		w.weights[pvWipe] = 0 // it might hold the only copy of an acknowledged record
	}
	if w.o.Bugs&bugUncleanElection != 0 {
		w.weights[pvUnclean] = 0
	}
	if w.o.Full {
		w.weights[pvOutage] = 0 // its checks need the time at which the controller sees a change
	}
	w.deletes = w.weights[pvStartMoves] > 0
	w.retention = int64(pick(0, 300, 6000))
	if w.weights[pvClean] == 0 {
		w.weights[pvRead] = 0
	}
	for _, x := range w.weights {
		w.total += x
	}
}

func (w *plane) fail(format string, args ...any) {
	if w.failure == "" {
		w.failure = fmt.Sprintf("step %d: ", w.step) + fmt.Sprintf(format, args...)
		w.trace("FAILED: %s", w.failure)
	}
}

func (w *plane) trace(format string, args ...any) {
	if w.o.Trace != nil {
		w.o.Trace("%5d "+format, append([]any{w.step}, args...)...)
	}
}

// imageOf returns the metadata image that a process has applied, or nil.
func (w *plane) imageOf(m *machine) *metadata.Image {
	if m.view < 0 {
		return nil
	}
	return w.history.images[m.view]
}

// known returns the newest metadata version that a machine can see.
func (w *plane) known(m *machine) int {
	if w.full != nil {
		return w.full.known(m)
	}
	return w.history.head()
}

// startMachine starts a process. The data found on its disk is durable.
func (w *plane) startMachine(m *machine) {
	if m.up || w.full != nil && !w.full.running(m) {
		return
	}
	w.nonces++
	m.up, m.nonce, m.view, m.registered, m.isolated = true, w.nonces, -1, false, false
	m.confirmed = &session.Confirmation{}
	m.inc = w.newID()
	binary.BigEndian.PutUint64(m.inc[8:], m.nonce)
	binary.BigEndian.PutUint64(m.inc[:8], m.nonce)
	m.replicas, m.swept = make([]*preplica, w.parts), make([]bool, w.parts)
	w.trace("node %d starts, nonce %d", m.id, m.nonce)
	if k := w.recovered(m); k >= 0 {
		w.apply(m, k)
	}
}

// recovered returns the metadata version with which a process starts. It may be older than the committed one.
func (w *plane) recovered(m *machine) int {
	k := w.known(m)
	if k > 0 && w.rng.IntN(2) == 0 {
		k = max(0, k-w.rng.IntN(4))
	}
	return k
}

// crashMachine ends a process.
func (w *plane) crashMachine(m *machine) {
	if !m.up {
		return
	}
	w.Some.Crashes++
	w.trace("node %d crashes", m.id)
	for _, r := range m.replicas {
		if r != nil {
			w.failWaits(r)
		}
	}
	m.wal.crash(w.rng.IntN(2) == 0)
	for p, r := range m.replicas {
		if d := &m.wal.disk[p]; w.o.Bugs&bugCleanPointEarly != 0 && r != nil && r.log.clean <= d.End() {
			d.clean, d.verbatim = max(d.clean, r.log.clean), max(d.verbatim, r.log.verbatim)
		}
	}
	for _, x := range w.open {
		if x.from == m {
			w.endSending(x)
		}
		if x.to == m {
			w.endReceiving(x)
		}
	}
	m.up, m.registered, m.replicas = false, false, make([]*preplica, w.parts)
	clear(m.session)
}

// stopMachine ends a process, including the node's part of the metadata log.
func (w *plane) stopMachine(m *machine) {
	if w.full == nil {
		w.crashMachine(m)
		return
	}
	w.full.w.crash(w.full.w.nodes[m.id])
}

// wipeMachine replaces a machine's disk with an empty one, at most once per run.
func (w *plane) wipeMachine(m *machine) {
	if w.Some.Wipes > 0 || w.Some.Losses > 0 {
		return
	}
	w.stopMachine(m)
	if w.full != nil {
		w.full.w.wipe(w.full.w.nodes[m.id])
	}
	w.Some.Wipes++
	w.trace("node %d wiped", m.id)
	m.wal.disk = make([]plog, w.parts)
	clear(m.wal.lastOps)
	m.diskID, m.wiped, m.replaced = w.newID(), true, true
}

// loseLast ends a process and removes the last commit from its disk, although the disk had reported it as durable.
func (w *plane) loseLast(m *machine) {
	if w.Some.Wipes > 0 || w.Some.Losses > 1 {
		return
	}
	w.stopMachine(m)
	lost := m.wal.loseLast()
	if len(lost) > 0 {
		w.Some.Losses++
		m.replaced = true
	}
	for _, p := range lost {
		w.trace("node %d has lost the last commit of partition %d; its log ends at %d", m.id, p, m.wal.disk[p].End())
		w.checks[p].tainted[m.id] = m.nonce
		if v := w.history.view(w.history.head(), p); v != nil && v.Leader == m.id {
			w.excused = true // the leader itself lost it, so no other node can detect the loss
		}
	}
}

// RunPlane runs one seed and returns a description of the failure, or "".
func RunPlane(o PlaneOptions) (failure string, some PlaneSometimes) {
	w := newPlane(o)
	for w.step = 0; w.step < o.Steps && w.failure == "" && !w.excused; w.step++ {
		w.now += w.perStep
		w.one()
	}
	if w.failure == "" && !w.excused {
		w.liveness()
	}
	if w.failure == "" && w.Some.Lively > 0 && w.weights[pvHalfWork] > 0 && w.full == nil {
		w.runTrial()
	}
	if w.failure == "" && w.Some.Lively > 0 && w.weights[pvSpace] > 0 && w.full == nil {
		w.runSpaceTrial()
	}
	if w.excused {
		return "", w.Some
	}
	return w.failure, w.Some
}
