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
