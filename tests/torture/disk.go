package torture

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"
)

const (
	diskBytes    = 900 << 20 // per node
	fillAttempts = 1000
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

// fill takes all free space from a node's disk, by shrinking it to what is in use. Writing a large file would take seconds.
func fill(dir string) (err error) {
	for range fillAttempts {
		var st syscall.Statfs_t
		if err := syscall.Statfs(dir, &st); err != nil {
			return fmt.Errorf("fill disk: %w", err)
		}
		used := max(1, int64(st.Blocks-st.Bfree)) * int64(st.Bsize)   // a size of 0 is unlimited
		if err = resize(dir, used); !errors.Is(err, syscall.EINVAL) { // otherwise the node has used more meanwhile
			return err
		}
		time.Sleep(time.Millisecond)
	}
	return err
}

func unfill(dir string) error { return resize(dir, diskBytes) }

func resize(dir string, bytes int64) error {
	if err := syscall.Mount("", dir, "", syscall.MS_REMOUNT, "size="+strconv.FormatInt(bytes, 10)); err != nil {
		return fmt.Errorf("resize disk %s: %w", dir, err)
	}
	return nil
}
