// Package man has the manual pages of the tools. Its test keeps them and docs/reference/commands.md equal to the help texts: `make manual` writes both.
package man

import (
	"bytes"
	"flag"
	"os"
	"os/exec"
	"testing"

	"github.com/chronik-io/chronik/internal/tools/bench"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl"
	"github.com/chronik-io/chronik/internal/tools/top"
)

var update = flag.Bool("update", false, "rewrite the pages")

func TestManualIsWhatTheToolsSay(t *testing.T) {
	for _, tool := range []cli.Tool{ctl.Tool, bench.Tool, top.Tool} {
		root := cli.NewRoot(&cli.App{Env: cli.OSEnv()}, tool)
		var page bytes.Buffer
		if err := cli.WriteManPage(root, &page); err != nil {
			t.Fatal(err)
		}
		compare(t, tool.Name+".1", page.Bytes())
	}
	var reference bytes.Buffer
	if err := cli.WriteReference(cli.NewRoot(&cli.App{Env: cli.OSEnv()}, ctl.Tool), &reference); err != nil {
		t.Fatal(err)
	}
	compare(t, "../docs/reference/commands.md", reference.Bytes())
}

func compare(t *testing.T, path string, want []byte) {
	t.Helper()
	if *update {
		if err := os.WriteFile(path, want, 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, want) {
		t.Errorf("%s is not what the help texts say (%v): run make manual", path, err)
	}
}

// TestPagesAreValid lets groff read the pages, where it is installed.
func TestPagesAreValid(t *testing.T) {
	groff, err := exec.LookPath("groff")
	if err != nil {
		if os.Getenv("CI") != "" {
			t.Fatal(err)
		}
		t.Skip("groff is not installed")
	}
	for _, page := range []string{"chronik-server.1", "chronikctl.1", "chronik-bench.1", "chronik-top.1"} {
		out, err := exec.Command(groff, "-man", "-Tutf8", "-ww", "-z", page).CombinedOutput()
		if err != nil || len(out) > 0 {
			t.Errorf("%s: %v\n%.2000s", page, err, out)
		}
	}
}
