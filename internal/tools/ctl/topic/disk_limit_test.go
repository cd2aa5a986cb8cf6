package topic

import (
	"testing"

	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/health"
)

func TestMovesKeepTheDiskLimit(t *testing.T) {
	s := &health.Status{Nodes: []health.Node{{ID: 1, TotalBytes: 100, FreeBytes: 1}, {ID: 2, TotalBytes: 100, FreeBytes: 25}, {ID: 3, TotalBytes: -1, FreeBytes: -1},
		{ID: 4, State: health.Fenced, TotalBytes: -1, FreeBytes: -1}}}
	move := func(bytes int64, to ...int32) moveRow { return moveRow{From: []int32{1}, To: to, Bytes: bytes} }
	for name, c := range map[string]struct {
		rows    []moveRow
		refused bool
	}{
		"up to the limit, next to a full node": {[]moveRow{move(10, 1, 2)}, false},
		"beyond the limit together":            {[]moveRow{move(6, 2), move(6, 2)}, true},
		"two new replicas share the bytes":     {[]moveRow{move(20, 2, 3)}, false},
		"a node that is down":                  {[]moveRow{move(1, 4)}, true},
		"nothing to a node that is down":       {[]moveRow{move(0, 4)}, true},
		"unknown sizes":                        {[]moveRow{move(-1, 2), move(1000, 3)}, false},
	} {
		if err := checkDiskLimit(s, c.rows); (err != nil) != c.refused {
			t.Errorf("%s: %v", name, err)
		}
	}
	s.Partitions = []health.Partition{{Offline: true}}
	if checkDiskLimit(s, []moveRow{move(-1, 2)}) == nil {
		t.Error("a partition of unknown size moves from a node that is down")
	}
	s.Partitions = []health.Partition{{Topic: "t", Replicas: []int32{1, 2}, Adding: []int32{2}}}
	reserve(s, stillToCopy(s, map[command.PartitionID]map[int32]int64{{Topic: "t", Partition: 0}: {1: 10, 2: 4}}))
	if fits, over := checkDiskLimit(s, []moveRow{move(4, 2)}), checkDiskLimit(s, []moveRow{move(5, 2)}); fits != nil || over == nil {
		t.Errorf("while 6 bytes are still to copy, 4 more: %v; 5 more: %v", fits, over)
	}
}
