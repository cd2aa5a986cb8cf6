package core

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/mutation"
)

// TestMutationsApply checks that each mutation still fits the source, and that README.md names it with the rule that it breaks. The
// scorecard of package sim runs them.
func TestMutationsApply(t *testing.T) {
	if _, err := mutation.Apply("."); err != nil {
		t.Fatal(err)
	}
	readme, err := os.ReadFile("README.md")
	if err != nil {
		t.Fatal(err)
	}
	paths, err := filepath.Glob("testdata/mutations/*.patch")
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range paths {
		if name := strings.TrimSuffix(filepath.Base(path), ".patch"); !strings.Contains(string(readme), "`"+name+"`") {
			t.Errorf("README.md does not say which rule %s breaks", path)
		}
	}
}
