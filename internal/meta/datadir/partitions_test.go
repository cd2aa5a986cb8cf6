package datadir

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/storage/wal"
	"github.com/chronik-io/chronik/internal/uuid"
)

const batches = 50

// partitionDirectory returns the data directory of a stopped node that has written two partitions, and the checksum of the first.
func partitionDirectory(t *testing.T) (dir string, crc uint32) {
	t.Helper()
	dir = t.TempDir()
	lock, err := vfs.LockDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	if err := Assign(vfs.OS, dir, Identity{ClusterID: "c", NodeID: 2, DiskID: uuid.UUID{2}}); err != nil {
		t.Fatal(err)
	}
	s, err := partition.OpenStore(partition.StoreOptions{Dir: dir, Logger: slog.New(slog.DiscardHandler), WAL: wal.Options{SlotBytes: 1 << 20, MaxBytes: 8 << 20, ZeroStep: 64 << 10}})
	if err != nil {
		t.Fatal(err)
	}
	for n := range int32(2) {
		l, err := s.Create(partition.ID{Topic: uuid.UUID{7}, Partition: n}, 1, partition.DefaultLogConfig())
		if err != nil {
			t.Fatal(err)
		}
		for i := range batches {
			b := recordbatch.NewBuilder()
			b.Append(int64(1_700_000_000_000+i), []byte("key"), []byte(strings.Repeat("value ", i+1)))
			raw, err := b.Build(recordbatch.None)
			if err != nil {
				t.Fatal(err)
			}
			info, err := recordbatch.Validate(raw, recordbatch.Limits{})
			if err != nil {
				t.Fatal(err)
			}
			if _, err := l.Append(raw, partition.AppendOptions{Info: info, LeaderEpoch: 5, NowMs: 1_700_000_000_000}); err != nil {
				t.Fatal(err)
			}
		}
		if n == 0 {
			if crc, _, err = l.Checksum(0, batches); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := errors.Join(s.Close(), lock.Close()); err != nil {
		t.Fatal(err)
	}
	return dir, crc
}

func all(uuid.UUID, int32) bool { return true }

// ReadPartitions returns the complete content of the directory and changes no byte of it.
func TestReadPartitionsChangesNothing(t *testing.T) {
	dir, want := partitionDirectory(t)
	before := contents(t, dir)
	d, err := ReadPartitions(dir, func(topic uuid.UUID, n int32) bool { return topic == uuid.UUID{7} && n == 0 })
	if err != nil {
		t.Fatal(err)
	}
	if d.Identity.NodeID != 2 || d.Identity.ClusterID != "c" || d.Torn || len(d.Logs) != 1 {
		t.Fatalf("%+v", d)
	}
	var crc uint32
	for _, b := range d.Logs[0].Batches {
		crc = b.Extend(crc)
	}
	if l := d.Logs[0]; crc != want || len(l.Batches) != batches || l.End != batches || l.LeaderEpoch != 5 || l.Err != nil {
		t.Errorf("checksum %08x, want %08x: %+v", crc, want, l)
	}
	after := contents(t, dir)
	if len(after) != len(before) {
		t.Errorf("%d files, %d before", len(after), len(before))
	}
	for path, b := range before {
		if after[path] != b {
			t.Errorf("%s was changed", path)
		}
	}
	if d, err := ReadPartitions(dir, all); err != nil || len(d.Logs) != 2 {
		t.Errorf("%+v, %v", d, err)
	}
}

func TestReadPartitionsRefuses(t *testing.T) {
	dir, _ := partitionDirectory(t)
	lock, err := vfs.LockDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	var held *vfs.LockedError
	if _, err := ReadPartitions(dir, all); !errors.As(err, &held) || held.PID != os.Getpid() {
		t.Errorf("a running node's directory: %v", err)
	}
	if err := lock.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := ReadPartitions(t.TempDir(), all); err == nil || !strings.Contains(err.Error(), "not the data directory of a node") {
		t.Errorf("an empty directory: %v", err)
	}
	slots, err := filepath.Glob(filepath.Join(dir, "wal", "*"))
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range slots {
		b, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if at := strings.Index(string(b), "value value"); at >= 0 {
			b[at] ^= 1
			if err := os.WriteFile(path, b, 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	read, err := ReadPartitions(dir, all)
	if err != nil {
		t.Fatalf("a flipped bit: %v", err)
	}
	if !read.WALDamaged || !slices.ContainsFunc(read.Logs, func(l Log) bool { return errors.Is(l.Err, partition.ErrCorrupt) }) {
		t.Errorf("a flipped bit is not reported: %+v", read)
	}
}
