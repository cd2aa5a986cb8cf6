package clients

import (
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"testing"
)

// dice returns a function like rand.IntN. It chooses its seed like rounds.Seed, which is in another module.
func dice(t *testing.T) func(n int) int {
	t.Helper()
	seed := uint64(1)
	if given := os.Getenv("CHRONIK_SEED"); given != "" {
		var err error
		if seed, err = strconv.ParseUint(given, 10, 64); err != nil {
			t.Fatalf("CHRONIK_SEED: %v", err)
		}
	} else if !testing.Short() {
		seed = rand.Uint64N(1_000_000)
	}
	t.Logf("CHRONIK_SEED=%d", seed)
	var mu sync.Mutex
	rng := rand.New(rand.NewPCG(seed, 1))
	return func(n int) int {
		mu.Lock()
		defer mu.Unlock()
		return rng.IntN(n)
	}
}
