package session

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/testkit/mutation"
	"github.com/chronik-io/chronik/internal/testkit/rounds"
	"github.com/chronik-io/chronik/internal/testkit/sim/seeds"
)

const writableWithin = 10 * time.Second

var scenarios = map[string]func(*rand.Rand){
	"stall":    simStall,
	"needed":   simNeeded,
	"outage":   simOutage,
	"deaf":     simDeafController,
	"inwards":  simUnanswered,
	"two":      simTwoOfFive,
	"slow":     simEquallySlow,
	"starved":  simStarved,
	"upgrade":  simUpgrade,
	"anything": simAnything,
}

// simulate runs the scenario that the profile names, and returns why it fails, or "".
func simulate(r seeds.Run) (failure string, _ map[string]int) {
	defer func() {
		switch cause := recover().(type) {
		case nil:
		case simFailure:
			failure = string(cause)
		default:
			panic(cause)
		}
	}()
	scenarios[r.Profile](rand.New(rand.NewPCG(r.Seed, 0)))
	return "", nil
}

func TestSeeds(t *testing.T) {
	all := seeds.Range{From: rounds.Seed(t), Seeds: rounds.Of[uint64](100)}
	for name := range scenarios {
		t.Run(name, func(t *testing.T) {
			all.Check(t, func(r seeds.Run) (string, map[string]int) { return simulate(seeds.Run{Seed: r.Seed, Profile: name}) })
		})
	}
}

// scorecard names the scenario that must find each mistake in testdata/mutations.
var scorecard = map[string]string{
	"hung-disk-ignored":          "stall",   // H4
	"hung-controller-stays":      "stall",   // H4
	"stuck-metadata-ignored":     "stall",   // H5
	"unanswered-ignored":         "inwards", // H5
	"behind-the-commit":          "starved", // H5
	"confirms-while-withholding": "stall",   // R18
	"fences-without-withholding": "stall",   // R18
	"returns-while-stalled":      "stall",   // H4, H5
	"missing-fence-ignored":      "stall",   // H4, H5
	"fences-before-finalizing":   "upgrade", // H4, H5
	"majority-not-checked":       "slow",    // H8
	"old-commits-count":          "slow",    // H8
	"one-fast-commit-counts":     "slow",    // H8
	"idle-voters-not-probed":     "stall",   // H8
	"pause-counts-as-hang":       "starved", // H8
	"pause-counts-as-stuck":      "starved", // H8
	"no-probation":               "stall",   // H8
	"probation-not-doubled":      "stall",   // H8
	"probation-not-adopted":      "stall",   // H8
	"needed-replica-kept-out":    "needed",  // H8
	"always-hands-over":          "outage",  // H9
	"fences-the-first-of-many":   "deaf",    // H9
	"fences-two-of-five":         "two",     // H9
	"fences-without-asking":      "deaf",    // H9
}

func TestScorecard(t *testing.T) {
	if !mutation.Compiled() {
		mutation.Run(t, ".")
		return
	}
	var mistakes []seeds.Mistake
	for _, name := range slices.Sorted(maps.Keys(scorecard)) {
		mistakes = append(mistakes, seeds.Mistake{Name: name, Profile: scorecard[name], From: 1, Seeds: 200})
	}
	seeds.MustList(t, mistakes, mutation.Names())
	seeds.MustFind(t, simulate, mistakes)
}

// someWorld returns a cluster of three to six nodes that has run for a while.
func someWorld(rng *rand.Rand, version int32) *world {
	size := [][2]int{{3, 3}, {3, 3}, {4, 3}, {5, 5}, {6, 5}}[rng.IntN(5)]
	w := newWorld(rng, size[0], size[1], 3, version)
	w.run(2*time.Second + w.upTo(5*time.Second))
	return w
}

func (w *world) someNode() *simNode { return w.nodes[w.rng.IntN(len(w.nodes))] }

// stall makes a node stall, and returns the cause. A hung disk shows at the next write, and a firewall at the next change of the metadata.
func (w *world) stall(n *simNode) (cause string) {
	if n != w.controller && w.rng.IntN(3) == 0 {
		for _, v := range w.nodes {
			v.cut[n.id] = v != n
		}
		w.append(nil, nil)
		return chronikapi.TroubleNoMetadata
	}
	n.logs[nodeWAL].hung, n.logs[nodeWAL].wanted, n.logs[metadataLog].hung = true, true, w.rng.IntN(3) > 0
	return chronikapi.TroubleDiskHangs
}

func (n *simNode) slow(wal, metadata time.Duration) {
	n.logs[nodeWAL].latency, n.logs[metadataLog].latency = wal, metadata
}

func (w *world) heal() {
	for _, n := range w.nodes {
		n.logs[nodeWAL].hung, n.logs[metadataLog].hung = false, false
		n.slow(0, 0)
		clear(n.cut)
		n.deaf = false
	}
}

// expectWritable fails unless, in time, each partition has a leader that knows it and enough in-sync replicas, none of which is faulty.
func (w *world) expectWritable(faulty ...*simNode) {
	unwritable := func(p *metadata.Partition) bool {
		return len(p.ISR) < 2 || w.nodes[p.Leader-1].applied < w.commit || slices.ContainsFunc(faulty, func(n *simNode) bool { return p.InISR(n.id) })
	}
	if !w.until(writableWithin, func() bool { return !slices.ContainsFunc(w.committed().Topic("t").Partitions, unwritable) }) {
		w.fail("not writable within %v; decided %+v", writableWithin, w.decided)
	}
}

// expectSpared fails if a node other than these was fenced.
func (w *world) expectSpared(faulty ...*simNode) {
	for _, d := range w.decided {
		if d.kind == decideFence && !slices.Contains(faulty, w.nodes[d.broker-1]) {
			w.fail("node %d was fenced: %s", d.broker, d.reason)
		}
	}
}

func (w *world) expectNoDecision() {
	if len(w.decided) > 0 {
		w.fail("decided %+v", w.decided)
	}
}

// simStall stalls one node again and again. It is replaced in time, knows that, and stays out for longer each time, whoever the controller is.
func simStall(rng *rand.Rand) {
	w := someWorld(rng, metadata.ProgressVersion)
	n := w.someNode()
	for _, probation := range []time.Duration{10 * time.Second, 20 * time.Second, 40 * time.Second}[:1+rng.IntN(3)] {
		cause := w.stall(n)
		w.expectWritable(n)
		w.run(time.Second)
		if im := w.history[n.applied]; !im.Broker(n.id).Fenced && !n.standing.LacksFence(im, n.id) {
			w.fail("node %d is fenced and still leads", n.id)
		}
		if v := n.standing.Verdict(); v.Cause != cause || !v.Excluded {
			w.fail("the verdict on %s is %+v", cause, v)
		}
		for range 2 {
			if w.until(w.upTo(15*time.Second), func() bool { return !w.fenced(n) }) {
				w.fail("node %d has returned while it is stalled", n.id)
			}
			if rng.IntN(3) == 0 {
				w.electAnother()
			}
		}
		w.heal()
		healed := w.now
		if !w.until(probation+5*time.Second, func() bool { return !w.fenced(n) }) || w.now-healed < probation-time.Second {
			w.fail("node %d is fenced for %v after it has recovered, want %v", n.id, w.now-healed, probation)
		}
		w.run(3*time.Second + w.upTo(10*time.Second))
	}
	w.expectSpared(n)
}

// simUnanswered lets a broker send, but receive nothing, while the metadata does not change.
func simUnanswered(rng *rand.Rand) {
	w := someWorld(rng, metadata.ProgressVersion)
	n := w.nodes[int(w.controller.id)%len(w.nodes)]
	for _, v := range w.nodes {
		v.cut[n.id] = v != n
	}
	n.deaf = true
	if !w.until(writableWithin, func() bool { return w.fenced(n) }) {
		w.fail("node %d is still in service", n.id)
	}
	w.heal()
	w.run(probationLeast + 5*time.Second)
	if w.fenced(n) {
		w.fail("node %d has not returned", n.id)
	}
	w.expectSpared(n)
}

// simNeeded ends a node while another one is on probation, so that partitions need that one.
func simNeeded(rng *rand.Rand) {
	w := newWorld(rng, 5, 5, 3, metadata.ProgressVersion)
	w.run(2 * time.Second)
	n := w.someNode()
	for range 2 {
		w.until(time.Minute, func() bool { return !w.fenced(n) })
		w.run(StalledAfter)
		w.stall(n)
		w.expectWritable(n)
		w.heal()
	}
	neighbour := w.nodes[int(n.id)%len(w.nodes)]
	neighbour.down = true
	w.expectWritable(neighbour)
}

// simOutage ends half of the brokers, and leaves a majority of the voters.
func simOutage(rng *rand.Rand) {
	voters := 3 + 2*rng.IntN(2)
	w := newWorld(rng, voters+1, voters, voters+1, int32(rng.IntN(int(metadata.ProgressVersion)+1)))
	w.run(w.upTo(2 * calmAfter))
	lost := []*simNode{w.nodes[voters]}
	for _, i := range rng.Perm(voters)[:voters/2] {
		lost = append(lost, w.nodes[i])
	}
	for _, n := range lost {
		n.down = true
	}
	w.expectWritable(lost...)
	w.expectSpared(lost...)
}

// simTwoOfFive makes two of five brokers silent to the controller. If they are only cut off from it, it must give way.
func simTwoOfFive(rng *rand.Rand) {
	w := newWorld(rng, 5, 5, 5, metadata.ProgressVersion)
	w.run(w.upTo(2 * calmAfter))
	c, down := w.controller, rng.IntN(2) == 0
	two := slices.DeleteFunc(slices.Clone(w.nodes), func(n *simNode) bool { return n == c })[:2]
	for _, n := range two {
		n.down, n.cut[c.id], c.cut[n.id] = down, true, true
	}
	if down {
		w.expectWritable(two...)
		w.expectSpared(two...)
		return
	}
	if !w.until(writableWithin, func() bool { return w.controller != c }) {
		w.fail("the controller has kept its role; decided %+v", w.decided)
	}
	w.run(writableWithin)
	w.expectSpared(c)
}

// simDeafController lets no node dial the controller. It is the one that must give way.
func simDeafController(rng *rand.Rand) {
	w := someWorld(rng, metadata.ProgressVersion)
	c := w.controller
	for _, n := range w.nodes {
		n.cut[c.id] = n != c
	}
	if !w.until(writableWithin, func() bool { return w.controller != c }) {
		w.fail("the controller has kept its role; decided %+v", w.decided)
	}
	w.run(writableWithin)
	w.expectSpared(c)
}

// simEquallySlow slows all disks down, or hangs them all. They recover a little after each other.
func simEquallySlow(rng *rand.Rand) {
	w := someWorld(rng, metadata.ProgressVersion)
	for range 3 {
		latency := []time.Duration{time.Second + w.upTo(12*time.Second), time.Hour}[rng.IntN(4)/3]
		shared := time.Duration(rng.IntN(2)) // 0 if the metadata has disks of its own, which stay fast
		for _, n := range w.nodes {
			n.slow(latency, shared*latency)
		}
		for range 3 {
			w.run(w.upTo(15 * time.Second))
			if rng.IntN(3) == 0 {
				w.append(nil, nil)
			} else if shared == 0 {
				w.electAnother()
			}
		}
		for _, i := range rng.Perm(len(w.nodes)) {
			w.nodes[i].slow(0, 0)
			w.run(w.upTo(4 * time.Second / time.Duration(len(w.nodes))))
		}
		w.run(w.upTo(20 * time.Second))
		w.expectNoDecision()
	}
}

// simStarved pauses each process all the time, and sometimes all together for long. Applying a change takes seconds.
func simStarved(rng *rand.Rand) {
	w := someWorld(rng, metadata.ProgressVersion)
	applies, share := w.upTo(7*time.Second), 10+rng.IntN(100)
	for _, n := range w.nodes {
		n.applies = applies + w.upTo(time.Second)
	}
	w.controller.applies = 0 // it has prepared the image
	w.each = func() {
		all := rng.IntN(400) == 0 && w.runs(w.controller)
		wakes := w.now + 3*time.Second + w.upTo(10*time.Second)
		for _, n := range w.nodes {
			switch {
			case all:
				n.wakes = wakes
			case w.runs(n) && w.now-n.ran < HeartbeatEvery && rng.IntN(share) == 0:
				n.wakes = w.now + w.upTo(400*time.Millisecond)
			}
			if v := n.standing.Verdict(); v.Cause != "" {
				w.fail("the verdict on node %d is %+v", n.id, v)
			}
		}
	}
	for range 5 {
		w.append(nil, nil)
		w.until(10*time.Minute, func() bool {
			return !slices.ContainsFunc(w.nodes, func(n *simNode) bool { return n.applied < len(w.history)-1 })
		})
		w.run(w.upTo(5 * time.Second))
	}
	w.expectNoDecision()
}

// simUpgrade stalls a node while brokers may run a build that would go on leading.
func simUpgrade(rng *rand.Rand) {
	w := someWorld(rng, metadata.ProgressVersion-1)
	w.stall(w.someNode())
	w.run(2 * writableWithin)
	w.expectNoDecision()
}

// simAnything mixes all faults. Confirmations must stay exclusive, and all nodes must return in the end.
func simAnything(rng *rand.Rand) {
	w := someWorld(rng, metadata.ProgressVersion)
	for range 20 {
		switch n, other := w.someNode(), w.someNode(); rng.IntN(9) {
		case 0, 1:
			w.stall(n)
		case 2:
			n.cut[other.id] = n != other
		case 3:
			n.wakes = w.now + w.upTo(8*time.Second)
		case 4:
			n.slow(w.upTo(8*time.Second), w.upTo(8*time.Second))
		case 5:
			w.electAnother()
		case 6:
			w.append(nil, nil)
		default:
			w.heal()
		}
		w.run(w.upTo(8 * time.Second))
	}
	w.heal()
	w.run(writableWithin)
	if !w.until(probationMost+writableWithin, func() bool { return !slices.ContainsFunc(w.nodes, w.fenced) }) {
		w.fail("not all nodes have returned")
	}
	w.expectWritable()
}
