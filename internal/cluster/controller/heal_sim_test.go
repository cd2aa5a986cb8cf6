package controller

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/testkit/mutation"
	"github.com/chronik-io/chronik/internal/testkit/rounds"
	"github.com/chronik-io/chronik/internal/testkit/sim/seeds"
)

// healSim kills one node, and disturbs its heal with faults, also between a decision and its proposal.
type healSim struct {
	*healRig
	rng    *rand.Rand
	victim int32
	faults int
	later  map[int][]func() // by second: the ends of faults
	second int
}

func simulateHealing(run seeds.Run) (string, map[string]int) {
	rng := rand.New(rand.NewPCG(run.Seed, 56))
	racks := []string{"abca", "abcab", "abcabc", "abcabc", "abcabcabc"}[rng.IntN(5)]
	s := &healSim{healRig: newHealRig(racks, metadata.LatestVersion), rng: rng, later: map[int][]func(){}}
	if run.Trace != nil {
		s.trace = func(format string, args ...any) { run.Trace("%3d s: %s", s.second, fmt.Sprintf(format, args...)) }
	}
	s.create(6+rng.Int32N(12), func(_ int32, n int) int { return rng.IntN(n) })
	s.copyTicks, s.victim = 3+rng.IntN(6), s.any()
	s.interfere = func() {
		if rng.IntN(8) == 0 {
			s.fault(true)
		}
	}
	s.kill(s.victim)
	for ; s.second < 120 && s.failure == ""; s.second++ {
		for _, end := range s.later[s.second] {
			end()
		}
		if rng.IntN(30) == 0 || runningHeal(s.Image()) != nil && rng.IntN(6) == 0 {
			s.fault(false)
		}
		s.checkedSecond()
	}
	s.settle()
	return s.failure, s.seen
}

func (s *healSim) any() int32 { return 1 + s.rng.Int32N(int32(len(s.racks))) }

func (s *healSim) after(seconds int, end func()) {
	at := s.second + 1 + s.rng.IntN(seconds)
	s.later[at] = append(s.later[at], end)
}

func (s *healSim) revive(id int32) {
	if s.Image().InService(id) {
		return
	}
	if s.trace("node %d returns", id); s.rng.IntN(2) == 0 {
		s.restart(id)
	} else {
		s.reconnect(id)
	}
}

// fault injects one fault. Within a step, the controller and the disks stay as they are: no decision could know about that.
func (s *healSim) fault(within bool) {
	ctx, im, id := context.Background(), s.Image(), s.any()
	kind := s.rng.IntN(12)
	s.faults++
	s.trace("fault %d, node %d", kind, id)
	switch {
	case kind <= 1 && id != s.victim:
		s.kill(id)
		s.after(8, func() { s.revive(id) })
	case kind == 2:
		s.revive(s.victim)
		s.after(10, func() { s.kill(s.victim) })
	case kind == 3:
		s.revive(s.victim)
		s.kill(s.victim)
	case kind == 4: // followers fall behind
		for n, p := range im.Topic("t").Partitions {
			if p.InISR(id) && p.Leader != id && p.Leader != metadata.NoLeader {
				s.setISR(im.Topic("t"), int32(n), without(p.ISR, id))
			}
		}
	case kind == 5:
		id = []int32{id, s.victim}[s.rng.IntN(2)]
		s.must(s.c.CordonNode(ctx, id, true))
		s.after(30, func() { s.must(s.c.CordonNode(ctx, id, false)) })
	case kind == 6 && runningHeal(im) != nil:
		s.must(s.c.CancelOperation(ctx, runningHeal(im).ID))
		s.after(20, func() { s.must(s.c.CordonNode(ctx, s.victim, false)) })
	case kind == 7:
		s.must(s.setDelay("-1"))
		s.after(20, func() { s.must(s.setDelay(fmt.Sprint(healRigDelay.Milliseconds()))) })
	case within:
	case kind == 8:
		s.seen["new controller"]++
		s.elect()
	case kind >= 9:
		if i := slices.IndexFunc(im.Topic("t").Partitions, func(p *metadata.Partition) bool { return len(p.Adding) > 0 }); i >= 0 {
			id = im.Topic("t").Partitions[i].Adding[0]
		}
		s.fill(id, 72+s.rng.Int64N(11))
		s.after(40, func() { s.filled[id] = 0 })
	}
}

// checkedSecond runs a second, and checks what an undisturbed step must have done about the moves that it found.
func (s *healSim) checkedSecond() {
	before, faults := s.Image(), s.faults
	s.run(1)
	im, o := s.Image(), runningHeal(before)
	if o == nil || faults != s.faults {
		return
	}
	if s.c.Healing.delay(im) < 0 && isRunning(im.Operation(o.ID)) {
		s.failf("Z12: a heal runs although healing is off")
	}
	for n, p := range im.Topic("t").Partitions {
		if len(p.Adding) == 0 || len(before.Topic("t").Partitions[n].Adding) == 0 {
			continue
		}
		if to := p.Adding[0]; im.InService(to) && s.usage(im, to).Used >= 80*gib {
			s.failf("Z11: partition %d is still copied to node %d, whose disk is at 80 %%", n, to)
		}
		if p.InISR(o.Node) {
			s.failf("Z13: partition %d still moves although node %d is in sync", n, o.Node)
		}
		if !isRunning(im.Operation(o.ID)) {
			s.failf("partition %d still moves although the heal has ended", n)
		}
	}
}

// settle ends all faults but the death of the victim, which must then be healed unless it is alone in its rack.
func (s *healSim) settle() {
	s.interfere = func() {}
	clear(s.filled)
	s.must(s.setDelay(fmt.Sprint(healRigDelay.Milliseconds())))
	for _, id := range s.ids() {
		if s.must(s.c.CordonNode(context.Background(), id, false)); id != s.victim {
			s.revive(id)
		}
	}
	s.kill(s.victim)
	alone := strings.Count(s.racks, s.racks[s.victim-1:s.victim]) == 1
	healed := func() bool { return runningHeal(s.Image()) == nil && (alone || !holdsReplicas(s.Image(), s.victim)) }
	for range 150 {
		if healed() || s.failure != "" {
			return
		}
		s.second++
		s.checkedSecond()
	}
	s.failf("node %d is not healed: %+v", s.victim, s.c.Healing.Decisions())
}

func TestHealingSeeds(t *testing.T) {
	seeds.Range{Seeds: rounds.Of[uint64](400), Enough: 1000,
		Situations: []string{"heal", "heal done", "heal cancelled", "heal undone", "move undone", "new controller"}}.Check(t, simulateHealing)
}

func TestHealingSeedRepeatsItself(t *testing.T) { seeds.MustRepeat(t, simulateHealing, 10) }

func TestHealingMutationsApply(t *testing.T) {
	dir, err := filepath.Abs(".")
	if err == nil {
		_, err = mutation.ApplyOwn(dir)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// TestHealingScorecard checks that each of Z7 to Z13 has a seeded mistake, and that the simulation finds all of them.
func TestHealingScorecard(t *testing.T) {
	if !mutation.Compiled() {
		mutation.RunOwn(t, ".")
		return
	}
	for rule := 7; rule <= 13; rule++ {
		if !slices.ContainsFunc(mutation.Names(), func(name string) bool { return strings.HasPrefix(name, fmt.Sprintf("z%d-", rule)) }) {
			t.Errorf("Z%d has no seeded mistake", rule)
		}
	}
	seeds.MustFind(t, simulateHealing, seeds.Mutations(2000))
}
