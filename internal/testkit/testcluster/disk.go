package testcluster

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/prerequisite"
)

// OtherFile is the file in a node's directory with which Leave fills the disk.
const OtherFile = "other"

// Mount puts a new tmpfs, ext4 or btrfs file system at path until the test ends. It needs root.
func Mount(t testing.TB, path, kind string, size int64) {
	t.Helper()
	if err := os.Mkdir(path, 0o700); err != nil {
		t.Fatal(err)
	}
	image := path + ".img"
	create, attach := []string{"truncate", "-s", fmt.Sprint(size), image}, []string{"mount", "-o", "loop", image, path}
	steps, known := map[string][][]string{
		"tmpfs": {{"mount", "-t", "tmpfs", "-o", fmt.Sprint("size=", size), "tmpfs", path}},
		"ext4":  {create, {"mkfs.ext4", "-q", "-m", "0", image}, attach}, // without blocks that only root may use
		"btrfs": {create, {"mkfs.btrfs", "-q", image}, attach},
	}[kind]
	if !known {
		t.Fatalf("unknown file system %q", kind)
	}
	for _, step := range steps {
		if out, err := exec.Command(step[0], step[1:]...).CombinedOutput(); err != nil {
			prerequisite.Missing(t, "%v: %v: %s", step, err, out)
		}
	}
	t.Cleanup(func() {
		if out, err := exec.Command("umount", "-l", path).CombinedOutput(); err != nil {
			t.Errorf("unmount %s: %v: %s", path, err, out)
		}
	})
}

// Free returns the free bytes of the node's disk.
func (s *Server) Free() int64 {
	s.t.Helper()
	var st syscall.Statfs_t
	if err := syscall.Statfs(s.Dir, &st); err != nil {
		s.t.Fatal(err)
	}
	return int64(st.Bavail) * int64(st.Bsize)
}

// Leave lets another program's file grow until at most that many bytes are free on the node's disk, or nothing more can be written.
func (s *Server) Leave(free int64) {
	s.t.Helper()
	f, err := os.OpenFile(filepath.Join(s.Dir, OtherFile), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		s.t.Fatal(err)
	}
	defer f.Close()
	block := make([]byte, 16<<20)
	for excess := s.Free() - free; excess > 0 && len(block) > 0; excess = s.Free() - free {
		_, err := f.Write(block[:min(excess, int64(len(block)))])
		if err = errors.Join(err, f.Sync()); errors.Is(err, syscall.ENOSPC) {
			block = block[:len(block)/16]
		} else if err != nil {
			s.t.Fatal(err)
		}
	}
}
