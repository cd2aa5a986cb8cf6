package scale

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// The kinds of cost.
const (
	mebibytes = iota
	requests
	storeCalls
	processorSeconds
	kinds
)

var kindNames = [kinds]string{"MiB allocated", "requests", "store calls", "processor seconds"}

// noise is the difference that two runs of one step may have, for each kind.
var noise = [kinds]float64{mebibytes: 4, requests: 30, storeCalls: 20, processorSeconds: 0.5}

// growth is the factor by which each kind of cost may grow with ten times the partitions.
type growth [kinds]float64

const (
	constant = 3
	linear   = 25
)

var (
	likeThePartitions = growth{linear, linear, linear, linear}
	notAtAll          = growth{constant, constant, constant, constant}
	// onlyInTheNode is for a step that visits all partitions, but sends nothing for each.
	onlyInTheNode = growth{mebibytes: linear, requests: constant, storeCalls: constant, processorSeconds: linear}
)

// step is what one step of a subject has cost.
type step struct {
	name      string
	growth    growth
	cost      [kinds]float64
	took      time.Duration
	allocated map[string]float64 // bytes by function
}

const (
	idleStep = "idle"
	// idleTime covers the longest period of a node's routine work, that of the checks of share partitions.
	idleTime = 10 * time.Second
)

// counters returns the costs so far, except for the processor time, and the bytes by function.
func (r *rig) counters() (cost [kinds]float64, allocated map[string]float64) {
	allocated, err := r.node.Allocated()
	r.must(err)
	// A node reserves disk space at times that do not depend on the step.
	maps.DeleteFunc(allocated, func(function string, _ float64) bool { return strings.Contains(function, "(*Ballast)") })
	for _, bytes := range allocated {
		cost[mebibytes] += bytes / (1 << 20)
	}
	for _, node := range r.nodes {
		byAPI, err := node.Requests()
		r.must(err)
		for _, count := range byAPI {
			cost[requests] += count
		}
	}
	cost[requests] -= float64(r.polls)
	cost[storeCalls] = float64(r.storeCalls.Load())
	return cost, allocated
}

func (r *rig) processorSeconds() float64 {
	spent, err := r.node.ProcessorTime()
	r.must(err)
	return spent.Seconds()
}

// measure runs a step and records its cost.
func (r *rig) measure(name string, g growth, run func()) {
	began := time.Now()
	before, allocatedBefore := r.counters()
	before[processorSeconds] = r.processorSeconds()
	run()
	spent := r.processorSeconds() // before the profile adds to it
	after, allocated := r.counters()
	after[processorSeconds] = spent

	s := step{name: name, growth: g, took: time.Since(began), allocated: allocated}
	for kind := range kinds {
		s.cost[kind] = after[kind] - before[kind]
	}
	for function, bytes := range allocatedBefore {
		allocated[function] -= bytes
	}
	r.steps = append(r.steps, s)
	r.Logf("%s took %v; most bytes: %s", name, s.took.Round(time.Millisecond), s.largestAllocators())
}

// measureIdle records what the node spends while nothing changes.
func (r *rig) measureIdle() {
	time.Sleep(idleTime / 2) // for the rest of the previous step
	r.measure(idleStep, onlyInTheNode, func() { time.Sleep(idleTime) })
}

func (s *step) largestAllocators() string {
	functions := slices.SortedFunc(maps.Keys(s.allocated), func(a, b string) int {
		return cmp.Compare(s.allocated[b], s.allocated[a])
	})
	var list []string
	for _, function := range functions[:min(5, len(functions))] {
		list = append(list, fmt.Sprintf("%s %.1f MiB", function, s.allocated[function]/(1<<20)))
	}
	return strings.Join(list, ", ")
}

// excesses returns the costs that have grown too fast from the small to the large run.
func excesses(small, large []step) []string {
	idle := large[slices.IndexFunc(large, func(s step) bool { return s.name == idleStep })]
	var found []string
	for i, s := range large {
		durations := s.took.Seconds() / small[i].took.Seconds()
		for kind := range kinds {
			limit := s.growth[kind] * small[i].cost[kind]
			if s.name == idleStep {
				limit *= max(1, durations)
			} else {
				limit += 1.5 * idle.cost[kind] * s.took.Seconds() / idle.took.Seconds()
			}
			limit += noise[kind]
			if s.cost[kind] > limit {
				found = append(found, fmt.Sprintf("%s: %s grew from %.1f to %.1f, the limit is %.1f",
					s.name, kindNames[kind], small[i].cost[kind], s.cost[kind], limit))
			}
		}
	}
	return found
}

// compare runs a subject with N and with 10 N partitions, each time on new nodes.
func compare(t *testing.T, subject func(*rig)) {
	text := os.Getenv("CHRONIK_SCALE_PARTITIONS")
	if text == "" {
		t.Skip("takes minutes: set CHRONIK_SCALE_PARTITIONS, or run make soak PARTS=scale")
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 {
		t.Fatalf("CHRONIK_SCALE_PARTITIONS=%s is not a positive number", text)
	}
	var runs [2][]step
	for i, partitions := range []int{n, 10 * n} {
		passed := t.Run(strconv.Itoa(partitions), func(t *testing.T) {
			r := newRig(t, int32(partitions))
			subject(r)
			runs[i] = r.steps
		})
		if !passed {
			return
		}
	}
	small, large := runs[0], runs[1]
	if len(small) == 0 || len(large) == 0 {
		t.Fatal("a comparison needs both sizes, but -run has left one out")
	}
	for i, s := range large {
		line := fmt.Sprintf("%-14s", s.name)
		for kind, name := range kindNames {
			line += fmt.Sprintf(" | %s %.1f -> %.1f", name, small[i].cost[kind], s.cost[kind])
		}
		t.Log(line)
	}
	for _, excess := range excesses(small, large) {
		t.Error(excess)
	}
}

func TestExcesses(t *testing.T) {
	run := func(job, idle, change float64) []step {
		return []step{
			{name: "job", growth: likeThePartitions, cost: [kinds]float64{mebibytes: job}, took: time.Minute},
			{name: idleStep, growth: onlyInTheNode, cost: [kinds]float64{mebibytes: idle}, took: idleTime},
			{name: "change", growth: notAtAll, cost: [kinds]float64{mebibytes: change}, took: idleTime},
		}
	}
	small := run(100, 2, 10)
	if found := excesses(small, run(1000, 20, 30)); len(found) > 0 {
		t.Errorf("linear costs are reported: %q", found)
	}
	for name, large := range map[string][]step{
		"job":    run(10_000, 20, 30),
		idleStep: run(1000, 200, 30),
		"change": run(1000, 20, 100),
	} {
		if found := excesses(small, large); len(found) != 1 || !strings.HasPrefix(found[0], name+":") {
			t.Errorf("an excess of %s is reported as %q", name, found)
		}
	}
}
