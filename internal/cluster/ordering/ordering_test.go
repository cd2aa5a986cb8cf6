package ordering

import (
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/mutation"
	"github.com/chronik-io/chronik/internal/testkit/rounds"
	"github.com/chronik-io/chronik/internal/testkit/sim/seeds"
)

func TestSeeds(t *testing.T) {
	r := seeds.Range{From: rounds.Seed(t), Seeds: 5000}
	if testing.Short() {
		r.Seeds = 500
	}
	r.Check(t, simulate)
}

func TestScorecard(t *testing.T) {
	if !mutation.Compiled() {
		mutation.Run(t, ".")
		return
	}
	seeds.MustFind(t, simulate, seeds.Mutations(2000))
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
