// Package prerequisite ends tests that need something the machine lacks, without letting CI pass unchecked.
package prerequisite

import (
	"os"
	"testing"
)

// Missing skips the test with the given reason, or fails it if the variable CI is set.
func Missing(t testing.TB, format string, args ...any) {
	t.Helper()
	if os.Getenv("CI") != "" {
		t.Fatalf("CI must run this test: "+format, args...)
	}
	t.Skipf(format, args...)
}
