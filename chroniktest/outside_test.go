package chroniktest

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// TestOutsideModule runs testdata/outside as a module of its own under the race detector, which needs a C compiler.
func TestOutsideModule(t *testing.T) {
	if testing.Short() {
		t.Skip("compiles the server with the race detector; make soak runs it")
	}
	root, err := filepath.Abs("..")
	check(t, err)
	dir := t.TempDir()
	check(t, os.CopyFS(dir, os.DirFS("testdata/outside")))
	sums, err := os.ReadFile("../go.sum")
	check(t, err)
	check(t, os.WriteFile(filepath.Join(dir, "go.sum"), sums, 0o600))
	const module = "github.com/chronik-io/chronik"
	var out []byte
	for _, args := range [][]string{
		{"mod", "init", "example.com/shop"},
		{"mod", "edit", "-require=" + module + "@v0.0.0", "-replace=" + module + "=" + root},
		{"test", "-mod=mod", "-race", "-count=1", "-parallel=20", "-timeout=5m", "-v"},
	} {
		cmd := exec.CommandContext(t.Context(), "go", args...)
		cmd.Dir, cmd.Env = dir, append(os.Environ(), "CGO_ENABLED=1", "GOWORK=off", "GOTOOLCHAIN=local")
		if out, err = cmd.CombinedOutput(); err != nil {
			t.Fatalf("go %s: %v\n%s", strings.Join(args, " "), err, out)
		}
	}
	if n := strings.Count(string(out), "--- PASS: TestShop/"); n != 20 {
		t.Errorf("%d tests passed, want 20", n)
	}
	t.Logf("%s", out)
}

// Importers ignore these directives, so they would build other code than the tests do.
func TestModuleHasNoReplacements(t *testing.T) {
	text, err := os.ReadFile("../go.mod")
	check(t, err)
	if strings.Contains(string(text), "\nreplace") || strings.Contains(string(text), "\nexclude") {
		t.Error("go.mod must not replace or exclude modules")
	}
}
