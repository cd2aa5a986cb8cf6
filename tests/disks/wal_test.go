package disks

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

// ownDisk describes how wal/ gets onto another disk. lose and regain imitate a boot without that disk, and the repair.
type ownDisk struct{ lose, regain []string }

// A node keeps its records with wal/ on a disk of its own, and refuses to start without that disk.
func TestDisksWALOnItsOwnDisk(t *testing.T) {
	if testing.Short() {
		t.Skip("it runs in the soak")
	}
	for name, prepare := range map[string]func(t *testing.T, wal string) ownDisk{
		"mount": func(t *testing.T, wal string) ownDisk {
			testcluster.Mount(t, wal, "ext4", 512*mib) // with lost+found
			return ownDisk{[]string{"umount", wal}, []string{"mount", "-o", "loop", wal + ".img", wal}}
		},
		"link": func(t *testing.T, wal string) ownDisk {
			disk := filepath.Join(t.TempDir(), "disk")
			testcluster.Mount(t, disk, "ext4", 512*mib)
			command(t, "mkdir", filepath.Join(disk, "wal"))
			command(t, "ln", "-s", filepath.Join(disk, "wal"), wal)
			return ownDisk{[]string{"umount", disk}, []string{"mount", "-o", "loop", disk + ".img", disk}}
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			wal := filepath.Join(dir, "node1", "wal")
			command(t, "mkdir", "-m", "700", filepath.Dir(wal))
			disk := prepare(t, wal)
			r := startIn(t, dir, setup{nodes: 1, top: "wal_max_bytes = 268435456\nwrite_once = false\n"})
			s := r.Nodes[0]
			r.do("topic create orders -p 1")
			const count = 100
			for round := 1; round <= 2; round++ {
				if err := r.write("orders", nil, count, 100, within); err != nil {
					t.Fatal(err)
				}
				s.Kill()
				if round == 2 {
					command(t, disk.lose...)
					requireRefusal(t, s, wal)
					command(t, disk.regain...)
				}
				s.Restart()
				r.awaitHealthy()
				if records, err := testcluster.ReadAll(t.Context(), s.Kafka, "orders", 1); err != nil || len(records) != round*count {
					t.Fatalf("round %d: read %d records: %v", round, len(records), err)
				}
			}
			if err := r.write("orders", []byte("key"), 6000, 100_000, within); err != nil { // more than the disk of wal/ holds
				t.Fatal(err)
			}
			r.do("partition verify orders")
		})
	}
}

func TestDisksUnfitDiskOfWALIsReported(t *testing.T) {
	if testing.Short() {
		t.Skip("it runs in the soak")
	}
	dir := t.TempDir()
	wal := filepath.Join(dir, "node1", "wal")
	command(t, "mkdir", "-m", "700", filepath.Dir(wal))
	testcluster.Mount(t, wal, "tmpfs", 512*mib)
	r := startIn(t, dir, setup{nodes: 1})
	r.await("the warning", func() error {
		if !r.Logged("unfit for production", "file_system=tmpfs") {
			return errors.New("it is not in the log")
		}
		return nil
	})
}

func requireRefusal(t *testing.T, s *testcluster.Server, wal string) {
	t.Helper()
	if err := s.TryRestart(); err == nil {
		t.Fatal("the node started without the disk of wal/")
	}
	if log := s.Log(); !strings.Contains(log, wal) || !strings.Contains(log, "mount that disk") {
		t.Errorf("the log does not name the cause:\n%s", log)
	}
	if entries, _ := os.ReadDir(wal); len(entries) > 0 {
		t.Errorf("the node wrote %v in place of the disk", entries)
	}
}

func command(t *testing.T, line ...string) {
	t.Helper()
	if out, err := exec.Command(line[0], line[1:]...).CombinedOutput(); err != nil {
		t.Fatalf("%v: %v: %s", line, err, out)
	}
}

func TestDisksFullSubdirectoryIsNamed(t *testing.T) {
	if testing.Short() {
		t.Skip("it runs in the soak")
	}
	for _, name := range []string{"wal", "topics", "metadata"} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			disk := filepath.Join(dir, "node1", name)
			command(t, "mkdir", "-m", "700", filepath.Dir(disk))
			testcluster.Mount(t, disk, "tmpfs", 600*mib)
			r := startIn(t, dir, setup{nodes: 1})
			r.do("topic create orders")
			free, _, err := vfs.OS.FreeSpace(disk)
			if err != nil {
				t.Fatal(err)
			}
			other := filepath.Join(disk, "other")
			command(t, "fallocate", "-l", fmt.Sprint(free-10*mib), other)
			want := "the disk of " + name + "/ is full"
			r.awaitStatus(want)
			for range 10 { // the store measures the space once a second
				time.Sleep(250 * time.Millisecond)
				out, _ := r.try("status")
				if !strings.Contains(out, want) || strings.Contains(out, "topic delete") != (name == "topics") {
					t.Fatalf("status says:\n%s", out)
				}
			}
			command(t, "rm", other)
			r.awaitHealthy()
			if err := r.write("orders", nil, 10, 100, within); err != nil {
				t.Fatal(err)
			}
		})
	}
}
