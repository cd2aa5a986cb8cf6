package seeds

import (
	"crypto/sha256"
	"fmt"
	"os"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
)

// Run determines one run of a simulation.
type Run struct {
	Seed    uint64
	Profile string                           // "" for that of the seed
	Mistake string                           // the name of the seeded mistake, or ""
	Trace   func(format string, args ...any) // nil for none
}

// Sim performs a run. It returns the first violation or "", and how often each situation of interest occurred.
type Sim func(Run) (failure string, seen map[string]int)

// Number returns the value of a variable, which may contain underscores, or otherwise if it is not set.
func Number(t testing.TB, name string, otherwise uint64) uint64 {
	t.Helper()
	text := os.Getenv(name)
	if text == "" {
		return otherwise
	}
	n, err := strconv.ParseUint(strings.ReplaceAll(text, "_", ""), 10, 64)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return n
}

// search is the seeds Run.Seed, Run.Seed+stride and so on.
type search struct {
	Run
	count, stride uint64
	ignorePanics  bool
}

// hunt runs the seeds on all processors until one fails. It returns the lowest that fails, and the sums of what the runs have seen.
func (s search) hunt(sim Sim) (seed uint64, failure string, all map[string]int) {
	var mu sync.Mutex // guards next, end and the results
	next, end, all := s.Seed, s.Seed+s.count*s.stride, map[string]int{}
	take := func() (r Run, more bool) {
		mu.Lock()
		defer mu.Unlock()
		r = s.Run
		r.Seed, next = next, next+s.stride
		return r, r.Seed < end
	}
	var workers sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for r, more := take(); more; r, more = take() {
				f, seen := s.try(sim, r)
				mu.Lock()
				for situation, n := range seen {
					all[situation] += n
				}
				if f != "" && r.Seed < end {
					end, failure = r.Seed, f
				}
				mu.Unlock()
			}
		})
	}
	workers.Wait()
	return end, failure, all
}

// try survives a panic, so that the seed can be reported. A run with a trace crashes, and shows the stack.
func (s search) try(sim Sim, r Run) (failure string, seen map[string]int) {
	if r.Trace == nil {
		defer func() {
			if p := recover(); p != nil && !s.ignorePanics {
				failure = fmt.Sprint("panic: ", p)
			}
		}()
	}
	return sim(r)
}

// address finds pointers in a trace, which differ between equal runs.
var address = regexp.MustCompile(`0x[0-9a-f]{7,12}\b`)

// MustRepeat fails unless each of the first seeds gives the same trace and the same result twice.
func MustRepeat(t testing.TB, sim Sim, count uint64) {
	t.Helper()
	for seed := range count {
		var results [2]string
		for i := range results {
			trace := sha256.New()
			failure, seen := sim(Run{Seed: seed, Trace: func(format string, args ...any) {
				trace.Write(address.ReplaceAll(fmt.Appendf(nil, format, args...), nil))
			}})
			results[i] = fmt.Sprintf("trace %.8x, failure %q, %v", trace.Sum(nil), failure, seen)
		}
		if results[0] != results[1] {
			t.Errorf("seed %d runs differently the second time:\n%s\n%s", seed, results[0], results[1])
		}
	}
}
