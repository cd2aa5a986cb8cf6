package rounds

import (
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
)

// Seed logs and returns the seed of a randomized test: CHRONIK_SEED if it is set, else 1 with -short, else a fresh one.
func Seed(t testing.TB) uint64 {
	t.Helper()
	seed, err := chooseSeed(os.Getenv("CHRONIK_SEED"), testing.Short())
	if err != nil {
		t.Fatalf("CHRONIK_SEED: %v", err)
	}
	t.Logf("CHRONIK_SEED=%d", seed)
	return seed
}

func chooseSeed(given string, short bool) (uint64, error) {
	switch {
	case given != "":
		return strconv.ParseUint(given, 10, 64)
	case short:
		return 1, nil
	}
	return rand.Uint64N(1_000_000), nil
}
