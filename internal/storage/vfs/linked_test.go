package vfs

import (
	"os"
	"path/filepath"
	"testing"
)

func TestLinkedFindsHardLinks(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Link(path, path+".backup"); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(path); err != nil || !Linked(info) {
		t.Errorf("a file with two names is not linked: %v", err)
	}
}
