package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestConfigCheckWarnsOfTheKeysOfTheStore(t *testing.T) {
	const section = "[store]\nurl = \"s3://acme\"\nendpoint = \"http://127.0.0.1:1\"\ncredentials = \"store.keys\"\n"
	const keys = "aws_access_key_id = a\naws_secret_access_key = b\n"
	for _, tc := range []struct {
		name, keys string
		mode       os.FileMode
		warns      bool
	}{
		{"usable", keys, 0o600, false},
		{"readable by all", keys, 0o644, true},
		{"misspelled", strings.Replace(keys, "key_id", "key", 1), 0o600, true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			dir := t.TempDir()
			file, keysFile := filepath.Join(dir, "node.toml"), filepath.Join(dir, "store.keys")
			if err := errors.Join(os.WriteFile(file, []byte(section), 0o600), os.WriteFile(keysFile, []byte(tc.keys), 0o600), os.Chmod(keysFile, tc.mode)); err != nil {
				t.Fatal(err)
			}
			out, code := command(t, "config", "check", file)
			if code != 0 || strings.Contains(out, "would not start: store.credentials") != tc.warns {
				t.Errorf("exit code %d, want 0 and a warning: %v\n%s", code, tc.warns, out)
			}
		})
	}
}
