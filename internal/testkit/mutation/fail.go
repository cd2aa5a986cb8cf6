package mutation

import (
	"bytes"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// UnitPrefix begins the names of the mutations that ordinary tests find, not a simulator.
const UnitPrefix = "unit-"

// firstFailure finds what a failed test has said.
var firstFailure = regexp.MustCompile(`(?m)^(\s+\w+_test\.go:\d+:|panic:).*`)

// MustFail demands that tests of this binary pass without a mutation and fail with it. tests has a pattern for -test.run by mutation, and must
// list all with UnitPrefix. Each run is a process of its own, because a test that fails may also panic.
func MustFail(t *testing.T, tests map[string]string) {
	t.Helper()
	for _, name := range Names() {
		if strings.HasPrefix(name, UnitPrefix) && tests[name] == "" {
			t.Errorf("mutation %s is not on the scorecard", name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(tests)) {
		if out, err := runWith(t, "", tests[name]); err != nil {
			t.Errorf("%s fails without a mutation: %v\n%s", tests[name], err, out)
			continue
		}
		out, _ := runWith(t, name, tests[name])
		if !bytes.Contains(out, []byte("--- FAIL")) { // so neither a timeout nor a process that cannot start counts
			t.Errorf("%-40s NOT FOUND by %s\n%s", name, tests[name], out)
			continue
		}
		t.Logf("%-40s %.140s", name, bytes.TrimSpace(firstFailure.Find(out)))
	}
}

func runWith(t *testing.T, mutation, pattern string) ([]byte, error) {
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run="+pattern, "-test.timeout=2m")
	cmd.Env = append(os.Environ(), selectVariable+"="+mutation)
	return cmd.CombinedOutput()
}
