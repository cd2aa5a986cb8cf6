package stopwatch

import (
	"os"
	"testing"
	"time"
)

// Limit fails the test if what took longer than limit and CHRONIK_SPEED is 1, as in make soak. Otherwise it logs the figure,
// because speed depends on the machine and on what else runs there.
func Limit(t testing.TB, what string, took, limit time.Duration) {
	t.Helper()
	if took > limit && os.Getenv("CHRONIK_SPEED") == "1" {
		t.Errorf("%s took %v, want at most %v", what, took, limit)
		return
	}
	t.Logf("%s took %v (limit with CHRONIK_SPEED=1: %v)", what, took, limit)
}
