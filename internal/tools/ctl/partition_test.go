package ctl

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/ctltest"
)

func TestPartitionsAreListed(t *testing.T) {
	_, sh := newShell(t, kfake.SeedTopics(2, "orders", "payments"))
	ctltest.Golden(t, "partition-list", sh.run(t, "partition", "list").out)
	if r := sh.run(t, "partition", "list", "orders", "-o", "name"); r.out != "partition/orders-0\npartition/orders-1\n" {
		t.Errorf("%+v", r)
	}
	if r := sh.run(t, "partition", "list", "--offline"); r.code != 0 || !strings.Contains(r.out, "no such partition") {
		t.Errorf("%+v", r)
	}
	wantDocument(t, sh.run(t, "partition", "list", "--under-replicated", "-o", "json"), "PartitionList")
	r := sh.run(t, "partition", "status")
	if r.code != 0 {
		t.Errorf("%+v", r)
	}
	ctltest.Golden(t, "partition-status", r.out)
	for _, args := range []string{"partition list ordres", "partition status ordres", "partition verify ordres"} {
		if r := sh.run(t, strings.Fields(args)...); r.code != cli.ExitFailed || !strings.Contains(r.err, "did you mean orders?") || r.out != "" {
			t.Errorf("%s: %+v", args, r)
		}
	}
}

// TestVerifyElsewhere checks that a cluster which does not support the request is named as the reason, as by other commands.
func TestVerifyElsewhere(t *testing.T) {
	_, sh := newShell(t, kfake.SeedTopics(1, "orders"))
	if r := sh.run(t, "partition", "verify"); r.code != cli.ExitFailed || !strings.Contains(r.err, "the cluster does not support this request") || r.out != "" {
		t.Errorf("%+v", r)
	}
}

// TestNoDataDirectory checks that the exit code is 1, not 10 for "no", if the argument is not a data directory.
func TestNoDataDirectory(t *testing.T) {
	_, sh := newShell(t)
	dir := t.TempDir()
	file := filepath.Join(dir, "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{dir: "not the data directory of a node", file: "is not a directory", filepath.Join(dir, "nothing"): "does not exist"} {
		for _, command := range [][]string{{"partition", "verify"}, {"metadata", "verify"}, {"metadata", "dump"}} {
			if r := sh.run(t, append(command, "--dir", path)...); r.code != cli.ExitFailed || !strings.Contains(r.err, want) {
				t.Errorf("%v of %s: %+v", command, want, r)
			}
		}
	}
}
