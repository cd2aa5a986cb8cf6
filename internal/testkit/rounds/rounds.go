// Package rounds scales randomized tests: make test and the gate run a quarter of their seeds; make test-all and the soak run all.
package rounds

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

// Of returns n, or a quarter of it with -short.
func Of[N int | uint64](n N) N {
	if testing.Short() {
		return (n + 3) / 4
	}
	return n
}

// Leave reports a check that is left to the soak. go test hides the log of a test that passes, so the line also goes to the file that
// CHRONIK_LEFT_OUT names, which the gate prints.
func Leave(t testing.TB, format string, args ...any) {
	t.Helper()
	t.Logf(format, args...)
	path := os.Getenv("CHRONIK_LEFT_OUT")
	if path == "" {
		return
	}
	dir, _ := os.Getwd() // tests run in the folder of their package
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err == nil {
		_, err = fmt.Fprintf(f, "%s %s: %s\n", filepath.Base(dir), t.Name(), fmt.Sprintf(format, args...))
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		t.Error(err)
	}
}
