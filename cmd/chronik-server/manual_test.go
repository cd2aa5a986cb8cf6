package main

import (
	"bytes"
	"flag"
	"os"
	"testing"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

var update = flag.Bool("update", false, "rewrite the manual page")

// TestManualIsWhatTheServerSays is not beside those of the tools, because no package can import a program.
func TestManualIsWhatTheServerSays(t *testing.T) {
	const path = "../../man/chronik-server.1"
	t.Setenv("CHRONIK_CONFIG", "") // it would be shown as a default
	var page bytes.Buffer
	if err := cli.WriteManPage(rootCommand(), &page); err != nil {
		t.Fatal(err)
	}
	if *update {
		if err := os.WriteFile(path, page.Bytes(), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, page.Bytes()) {
		t.Errorf("%s is not what the help texts say (%v): run make manual", path, err)
	}
}
