package health

import (
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

func TestFullDiskNamesTheWaysOut(t *testing.T) {
	f := threeNodes()
	f.Partitions, f.Trash.Bytes = nil, 1
	n := f.Nodes[2]
	n.DiskFull, n.Info, n.Sizes = true, &chronikapi.NodeInfoResponse{CompactionLacksBytes: 5 << 20}, map[string]map[int32]int64{}
	for i, name := range []string{"a", "b", "c", "d", "hidden", "internal"} {
		f.Partitions = append(f.Partitions, Partition{Topic: name, Hidden: name == "hidden", Internal: name == "internal"})
		n.Sizes[name] = map[int32]int64{0: int64(i+1) << 20}
	}
	var s Status
	s.judgeDisks(f)
	advise(&s)
	if len(s.Findings) != 2 || s.Finding(CompactionNoSpace, 2).Text != "node 2 cannot compact: it needs 5.00 MiB more free space" {
		t.Fatalf("%+v", s.Findings)
	}
	for _, want := range []string{": d (4.00 MiB), c (3.00 MiB), b (2.00 MiB)\n", "--trash --all", "trim TOPIC --before end", "delete TOPIC --now"} {
		if next := s.Finding(NodeDiskFull, 2).Next; !strings.Contains(next, want) {
			t.Errorf("no %q in:\n%s", want, next)
		}
	}
}

func TestFullDiskOfSeveralIsNamed(t *testing.T) {
	type disk = chronikapi.NodeDisk
	for _, c := range []struct {
		disk       disk
		text, next string
	}{
		{disk{Dirs: []string{"wal"}, RefusesRecords: true}, "accepts no records: the disk of wal/ is full (10.0 MiB free)", "the disk of /data/wal,"},
		{disk{Dirs: []string{"metadata", "wal"}, RefusesRecords: true, MetadataFull: true}, "the disk of metadata/ and wal/ is full", "/data/metadata,"},
		{disk{Dirs: []string{"topics"}, RefusesRecords: true}, "the disk of topics/ is full (10.0 MiB free, min_free_bytes 256 MiB)", "topic delete"},
		{disk{Dirs: []string{".", "wal"}, RefusesRecords: true}, "the disk of its data directory is full (10.0 MiB free, min_free", "the disk of /data,"},
		{disk{Dirs: []string{"metadata"}, MetadataFull: true}, "metadata changes: the disk of metadata/ is full (10.0 MiB free)", "/data/metadata,"},
	} {
		f := threeNodes()
		c.disk.FreeBytes = 10 << 20
		f.Nodes[2].SetInfo(&chronikapi.NodeInfoResponse{DataDir: "/data", DiskFull: c.disk.RefusesRecords, FreeBytes: 3 << 30, MinFreeBytes: 256 << 20,
			Disks: []disk{{Dirs: []string{"raft"}, FreeBytes: 3 << 30}, c.disk}})
		var s Status
		s.judgeDisks(f)
		advise(&s)
		if len(s.Findings) != 1 {
			t.Fatalf("%v: %+v", c.disk.Dirs, s.Findings)
		}
		got := s.Findings[0]
		advisesDeletion := strings.Contains(got.Next, "chronikctl topic")
		if !strings.Contains(got.Text, c.text) || !strings.Contains(got.Next, c.next) || advisesDeletion != (c.disk.Dirs[0] == "topics") {
			t.Errorf("%v: %+v", c.disk.Dirs, got)
		}
	}
}
