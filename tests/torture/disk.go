package torture

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
)

const (
	diskBytes = 900 << 20 // per node
	fillChunk = 4 << 20
)

// mountDisks mounts a separate in-memory file system for each node's directory, and reports whether mounting was permitted.
func mountDisks(t testing.TB, dir string, n int) bool {
	t.Helper()
	for i := range n {
		path := nodeDir(dir, i)
		if err := os.MkdirAll(path, 0o700); err != nil {
			t.Fatal(err)
		}
		if err := syscall.Mount("chronik-torture", path, "tmpfs", 0, "size="+strconv.Itoa(diskBytes)); err != nil {
			t.Logf("no disks of their own: mount: %v", err)
			return false
		}
		t.Cleanup(func() {
			if err := syscall.Unmount(path, syscall.MNT_DETACH); err != nil {
				t.Errorf("unmount %s: %v", path, err)
			}
		})
	}
	return true
}

func nodeDir(dir string, node int) string { return filepath.Join(dir, fmt.Sprintf("node%d", node+1)) }

func ballast(dir string) string { return filepath.Join(dir, "ballast") }

// fill uses up all free space on a node's disk.
func fill(dir string) error {
	f, err := os.OpenFile(ballast(dir), os.O_WRONLY|os.O_CREATE|os.O_TRUNC|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	var end int64
	for syscall.Fallocate(int(f.Fd()), 0, end, fillChunk) == nil { // much faster than writing, which takes the rest and reports errors
		end += fillChunk
	}
	zero := make([]byte, fillChunk)
	for size := len(zero); size > 0; {
		if _, err := f.Write(zero[:size]); errors.Is(err, syscall.ENOSPC) {
			size /= 4
		} else if err != nil {
			return fmt.Errorf("fill disk: %w", err)
		}
	}
	return nil
}

func unfill(dir string) error { return os.Remove(ballast(dir)) }
