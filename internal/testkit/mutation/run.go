package mutation

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"
)

// Run builds the package of the calling test with the mutations of the packages in dirs compiled in, and runs the same test, which must be a
// top-level one, in that build. dirs are relative to the package.
// The build needs the go command and nothing else. Generated files are in a temporary directory. With -short, the test is skipped.
func Run(t *testing.T, dirs ...string) {
	t.Helper()
	run(t, Apply, dirs)
}

// RunOwn is Run with the mutations of ApplyOwn. It is for packages whose own mutations belong to another scorecard.
func RunOwn(t *testing.T, dirs ...string) {
	t.Helper()
	run(t, ApplyOwn, dirs)
}

func run(t *testing.T, apply func(dir string) (map[string]string, error), dirs []string) {
	t.Helper()
	if os.Getenv("CHRONIK_BUG") == "" && !strings.Contains(t.Name(), "Scorecard") && !strings.Contains(t.Name(), "SeededBugs") {
		t.Fatal("make scorecards would not run this test: its name must contain Scorecard or SeededBugs")
	}
	if testing.Short() {
		t.Skip("builds the package a second time: run make scorecards")
	}
	tmp := t.TempDir()
	overlay := struct{ Replace map[string]string }{map[string]string{}}
	for _, dir := range dirs {
		dir, err := filepath.Abs(dir)
		if err != nil {
			t.Fatal(err)
		}
		files, err := apply(dir)
		if err != nil {
			t.Fatal(err)
		}
		for path, text := range files {
			generated := filepath.Join(tmp, strconv.Itoa(len(overlay.Replace))+".go")
			if err := os.WriteFile(generated, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			overlay.Replace[path] = generated
		}
	}
	b, err := json.Marshal(overlay)
	if err != nil {
		t.Fatal(err)
	}
	list, binary := filepath.Join(tmp, "overlay.json"), filepath.Join(tmp, "mutated.test")
	if err := os.WriteFile(list, b, 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.CommandContext(t.Context(), "go", "test", "-c", "-vet=off", "-overlay", list, "-o", binary, ".").CombinedOutput(); err != nil {
		t.Fatalf("cannot build the mutated packages: %v\n%s", err, out)
	}
	args := []string{"-test.run=^" + t.Name() + "$", "-test.v=" + strconv.FormatBool(testing.Verbose()), "-test.timeout=0"}
	if deadline, ok := t.Deadline(); ok {
		args[2] = "-test.timeout=" + time.Until(deadline).String()
	}
	cmd := exec.CommandContext(t.Context(), binary, args...)
	cmd.Stdout, cmd.Stderr = t.Output(), t.Output()
	if err := cmd.Run(); err != nil {
		t.Errorf("the test failed in the mutated build: %v", err)
	}
}
