package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/meta/datadir"
)

func TestRelativeDataDir(t *testing.T) {
	const relative, unused, empty = "data_dir = 'chronik-data'", "etc/chronik-data is not used", "has no data yet"
	for _, c := range []struct{ file, dataIn, startIn, want string }{
		{relative, "etc", "etc", ""},
		{relative, "srv", "srv", ""},
		{relative, "etc", "srv", unused},
		{relative, "etc srv", "srv", unused},
		{relative, "srv", "etc", empty},
		{"node_id = 1", "etc", "srv", unused},
		{"node_id = 1", "", "srv", ""},
		{"data_dir = '/chronik-data'", "etc", "srv", ""},
	} {
		t.Chdir(t.TempDir())
		err := errors.Join(os.MkdirAll("etc/chronik-data", 0o700), os.MkdirAll("srv/chronik-data", 0o700), os.WriteFile("etc/node.toml", []byte(c.file), 0o600))
		for dir := range strings.FieldsSeq(c.dataIn) {
			err = errors.Join(err, os.WriteFile(filepath.Join(dir, "chronik-data", datadir.IdentityFile), nil, 0o600))
		}
		t.Chdir(c.startIn)
		var stderr strings.Builder
		cmd := configCommand()
		cmd.SetArgs([]string{"check", "../etc/node.toml"})
		cmd.SetOut(&strings.Builder{})
		cmd.SetErr(&stderr)
		if err := errors.Join(err, cmd.Execute()); err != nil {
			t.Fatal(err)
		}
		if got := stderr.String(); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%+v: warns %q", c, got)
		}
	}
}
