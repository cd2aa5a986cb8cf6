package disks

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// fillSegments creates a topic, and writes until every node has a few segments of it.
func (r *rig) fillSegments(topic string) {
	r.t.Helper()
	r.do("topic create " + topic + " -c segment.bytes=1048576")
	r.await("segments", func() error {
		err := r.write(topic, nil, 800, 10_000, within)
		for _, s := range r.Nodes {
			if n := len(r.segments(s, topic)); n < 4 {
				err = fmt.Errorf("%s has %d", s.Dir, n)
			}
		}
		return err
	})
}

// Files that are removed while they are open are noticed and rebuilt, on followers and on the leader, and no node stops (F6).
func TestDisksRemovedFilesAreRebuilt(t *testing.T) {
	r := start(t, setup{nodes: 3})
	r.fillSegments("orders")
	for _, s := range r.Nodes {
		oldest := r.segments(s, "orders")[0]
		for _, path := range []string{oldest, filepath.Dir(oldest)} {
			r.await("the removal", func() error { return os.RemoveAll(path) })
			r.await("a rebuilt replica", func() error {
				if err := r.write("orders", nil, 200, 10_000, within); err != nil {
					return err
				}
				if _, err := r.try("partition verify orders"); err != nil {
					return err
				}
				_, err := os.Stat(oldest)
				return err
			})
			r.awaitHealthy()
		}
	}
}

func TestDisksOnlyReplicaWorksAfterTrim(t *testing.T) {
	r := start(t, setup{nodes: 1})
	r.fillSegments("logs")
	files := r.segments(r.Nodes[0], "logs")
	if err := os.Remove(files[0]); err != nil {
		t.Fatal(err)
	}
	if out, err := r.try("partition verify logs"); err == nil {
		t.Fatal(out)
	}
	r.await("the offsets and the remedy", func() error {
		if out, _ := r.try("status"); !strings.Contains(out, "logs-0 (offsets 0 to ") || !strings.Contains(out, "partition discard-damage logs:0") {
			return fmt.Errorf("status shows:\n%s", out)
		}
		return r.write("logs", nil, 1, 10, within)
	})
	r.do("topic trim logs --yes --before " + strings.TrimLeft(strings.TrimSuffix(filepath.Base(files[1]), ".log"), "0"))
	r.awaitHealthy()
	r.do("partition verify logs")
}
