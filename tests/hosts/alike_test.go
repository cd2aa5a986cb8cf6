package hosts

import (
	"context"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/testkit/rounds"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/tests/nemesis"
)

// alikeFor is twice the longest time after which a rule acts.
const alikeFor = 20 * time.Second

// H8: no node is better than another, so that moving anything would only add an outage. 6 s is beyond the limit of H4.
func TestHostsEquallySlowDisksMoveNothing(t *testing.T) {
	parallel(t)
	needStrace(t)
	for _, perSync := range []time.Duration{700 * time.Millisecond, 6 * time.Second} {
		t.Run(perSync.String(), func(t *testing.T) {
			t.Parallel()
			r := start(t, 3)
			r.wantNothingMoved(func(ctx context.Context) {
				for _, s := range r.Nodes {
					slow, err := s.DelaySyncs(perSync)
					if err != nil {
						t.Error(err)
						return
					}
					defer slow.Detach()
				}
				<-ctx.Done()
			})
		})
	}
}

// H8: each process runs for a tenth of the time, in short turns, as it does on overloaded processors.
func TestHostsOverloadedProcessorsMoveNothing(t *testing.T) {
	const mostStopped, mostRunning = 500 * time.Millisecond, 50 * time.Millisecond
	parallel(t)
	seed := rounds.Seed(t)
	r := start(t, 3)
	r.wantNothingMoved(func(ctx context.Context) {
		var wg sync.WaitGroup
		for i, s := range r.Nodes {
			random := rand.New(rand.NewPCG(seed, uint64(i)))
			turn := func(signal func() error, most time.Duration) {
				if err := signal(); err != nil {
					t.Error(err)
				}
				time.Sleep(most/5 + time.Duration(random.Int64N(int64(most-most/5))))
			}
			wg.Go(func() {
				for ctx.Err() == nil && !t.Failed() {
					turn(s.Pause, mostStopped)
					turn(s.Cont, mostRunning)
				}
			})
		}
		wg.Wait()
	})
}

// wantNothingMoved runs a fault under load until its context ends. No node may be excluded for a trouble, and no leader may change.
func (r *rig) wantNothingMoved(fault func(context.Context)) {
	t := r.t
	t.Helper()
	before := r.serve(rotations(1, 2, 3)...)
	observer, err := nemesis.NewObserver(r.Addresses())
	if err != nil {
		t.Fatal(err)
	}
	defer observer.Close()
	ctx, cancel := context.WithTimeout(t.Context(), alikeFor)
	defer cancel()
	began := time.Now()
	var wg sync.WaitGroup
	wg.Go(func() { fault(ctx) })
	answers := 0
	watch := func() {
		for _, info := range observer.Infos(t.Context()) {
			if info == nil {
				continue
			}
			answers++
			for _, trouble := range info.Troubles {
				if trouble.Excluded {
					t.Errorf("after %v node %d reports %+v", time.Since(began), info.NodeID, trouble)
				}
			}
		}
	}
	for ; ctx.Err() == nil && !t.Failed(); time.Sleep(askEvery) {
		watch()
	}
	cancel()
	wg.Wait()
	if answers == 0 {
		t.Error("no node has answered during the fault")
	}
	t.Logf("the slowest acknowledgement took %v", r.load.LongestGap(began))
	r.awaitAcks()
	watch() // the nodes do not recover at the same moment, which must not move anything either
	r.wantSameLeaders(before, r.awaitHealthy())
	r.finish()
}

// wantSameLeaders compares two states of the cluster. A busy machine may stop a node for so long that it is rightly fenced for its silence.
func (r *rig) wantSameLeaders(before, after *health.Status) {
	r.t.Helper()
	silent := false
	for _, s := range r.Nodes {
		for line := range strings.Lines(s.Log()) {
			if !strings.Contains(line, `msg="broker fenced"`) {
				continue
			}
			if !strings.Contains(line, "it has been silent for") {
				r.t.Errorf("a node was fenced: %s", line)
			}
			r.t.Log(line)
			silent = true
		}
	}
	for i, p := range after.Partitions {
		if was := before.Partitions[i]; p.LeaderEpoch != was.LeaderEpoch && !silent {
			r.t.Errorf("the leader has changed: %+v was %+v\n%s", p, was, testcluster.Describe(after))
		}
	}
}
