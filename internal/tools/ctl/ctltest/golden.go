package ctltest

import (
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

var update = flag.Bool("update", false, "rewrite goldens")

// unstable are the parts of an output that differ between runs.
var unstable = []struct {
	expr *regexp.Regexp
	with string
}{
	{regexp.MustCompile(`127\.0\.0\.1:\d+`), "HOST:PORT"},
	{regexp.MustCompile(`"id": "[A-Za-z0-9_-]{22}"`), `"id": "ID"`},
	{regexp.MustCompile(`\bid [A-Za-z0-9_-]{22}\b`), "id ID"},
	{regexp.MustCompile(`"timestamp":"[^"]*"`), `"timestamp":"T"`},
	{regexp.MustCompile(`/\S+/profiles\.toml`), "PROFILES"},
	{regexp.MustCompile(`"rttMs": [0-9.]+`), `"rttMs": 0`},
	{regexp.MustCompile(` +[0-9.]+(us|ms)\b`), "  RTT"},
	{regexp.MustCompile(`ADDRESS +RTT`), "ADDRESS  RTT"},
}

// Golden compares an output with a file in the testdata folder of the test's package.
func Golden(t *testing.T, name, got string) {
	t.Helper()
	for _, u := range unstable {
		got = u.expr.ReplaceAllString(got, u.with)
	}
	path := filepath.Join("testdata", name+".golden")
	if *update {
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if got != string(want) {
		t.Errorf("%s differs (run with -update to accept):\n--- got\n%s--- want\n%s", name, got, want)
	}
}
