package ordering

import (
	"os"
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/mutation"
	"github.com/chronik-io/chronik/internal/testkit/rounds"
)

func TestSeeds(t *testing.T) {
	first, count := rounds.Seed(t), uint64(5000)
	if os.Getenv("CHRONIK_SEED") != "" {
		count = 1
	} else if testing.Short() {
		count = 500
	}
	for i := range count {
		if violation := simulate(first + i); violation != "" {
			t.Fatalf("CHRONIK_SEED=%d: %s", first+i, violation)
		}
	}
}

func TestScorecard(t *testing.T) {
	if !mutation.Compiled() {
		mutation.Run(t, ".")
		return
	}
	for _, name := range mutation.Names() {
		if err := mutation.Select(name); err != nil {
			t.Fatal(err)
		}
		seed, violation := uint64(0), ""
		for ; seed < 2000 && violation == ""; seed++ {
			violation = simulate(seed)
		}
		if violation == "" {
			t.Errorf("%-20s NOT FOUND", name)
		} else {
			t.Logf("%-20s seed %d: %s", name, seed-1, violation)
		}
	}
}

// Changes that arrive while a batch is in flight share a batch, which does not wait for the first one's answer.
func TestBatchesGrowAndOverlap(t *testing.T) {
	var s Sender
	var source Source
	var sizes []int
	for range 1000 {
		s.Add(&Change{Source: &source})
		if b := s.Next(1); b != nil {
			sizes = append(sizes, len(b.Changes))
		}
	}
	if len(sizes) != MaxBatches || sizes[0] != 1 || sizes[MaxBatches-1] < 2*sizes[MaxBatches-2] {
		t.Errorf("batches in flight have %v changes", sizes)
	}
}
