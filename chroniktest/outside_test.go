package chroniktest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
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

// TestSeparateModule sets up the module of docs/testing.md. It resolves the imports instead of compiling them.
func TestSeparateModule(t *testing.T) {
	page, err := os.ReadFile("../docs/testing.md")
	check(t, err)
	_, block, _ := strings.Cut(string(page), "```sh\n")
	commands, _, found := strings.Cut(block, "go mod tidy\n") // which would download the tests of all dependencies
	if !found {
		t.Fatal("docs/testing.md does not show the commands")
	}
	root, err := filepath.Abs("..")
	check(t, err)
	sums, err := os.ReadFile("../go.sum")
	check(t, err)
	shop := filepath.Join(t.TempDir(), "shop")
	check(t, os.Symlink(root, filepath.Join(shop, "..", "chronik")))
	const (
		module      = "module example.com/shop\n\ngo 1.23\n"
		orders      = "example.com/shop/internal/orders"
		chroniktest = "github.com/chronik-io/chronik/chroniktest"
	)
	for name, text := range map[string]string{
		"go.mod":                    module,
		"internal/orders/orders.go": "package orders\n",
		"integration/go.sum":        string(sums),
		"integration/shop_test.go":  fmt.Sprintf("package integration\nimport _ %q\nimport _ %q\n", orders, chroniktest),
	} {
		check(t, os.MkdirAll(filepath.Dir(filepath.Join(shop, name)), 0o700))
		check(t, os.WriteFile(filepath.Join(shop, name), []byte(text), 0o600))
	}
	packages := func(script string) []string {
		var stderr strings.Builder
		cmd := exec.CommandContext(t.Context(), "sh", "-ec", script)
		cmd.Dir = shop
		cmd.Env = append(os.Environ(), "GOWORK=off", "GOTOOLCHAIN=local")
		cmd.Stderr = &stderr
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("%s: %v\n%s", script, err, &stderr)
		}
		return strings.Fields(string(out))
	}
	if all := packages(commands + "go list -mod=mod -deps -test"); !slices.Contains(all, orders) || !slices.Contains(all, chroniktest) {
		t.Errorf("the tests import %v", all)
	}
	if all := packages("go list -mod=mod -deps -test ./..."); !slices.Equal(all, []string{orders}) {
		t.Errorf("the application imports %v", all)
	}
	if text, err := os.ReadFile(filepath.Join(shop, "go.mod")); err != nil || string(text) != module {
		t.Errorf("the go.mod of the application has changed: %v\n%s", err, text)
	}
}

// Importers ignore these directives, so they would build other code than the tests do.
func TestModuleHasNoReplacements(t *testing.T) {
	text, err := os.ReadFile("../go.mod")
	check(t, err)
	if strings.Contains(string(text), "\nreplace") || strings.Contains(string(text), "\nexclude") {
		t.Error("go.mod must not replace or exclude modules")
	}
}
