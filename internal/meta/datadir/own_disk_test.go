package datadir

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/storage/vfs"
)

func TestNewFileSystemAsSubdirectory(t *testing.T) {
	dir := t.TempDir()
	if err := os.MkdirAll(filepath.Join(dir, WAL, "lost+found"), 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(vfs.OS, dir, 1, ""); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(filepath.Join(dir, WAL, IdentityFile)); err != nil { // as if another new disk were mounted
		t.Fatal(err)
	}
	if _, err := Open(vfs.OS, dir, 1, ""); !errors.Is(err, ErrIdentity) || !strings.Contains(err.Error(), "mount that disk") {
		t.Errorf("without the disk: %v", err)
	}
}

func TestNewNodeWithALinkToAMissingDisk(t *testing.T) {
	dir := t.TempDir()
	if err := os.Symlink(filepath.Join(dir, "unmounted", WAL), filepath.Join(dir, WAL)); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(vfs.OS, dir, 1, ""); !errors.Is(err, ErrIdentity) || !strings.Contains(err.Error(), "mount that disk") {
		t.Errorf("without the disk: %v", err)
	}
}
