package founding

import (
	"errors"
	"io/fs"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// A node that waits for its admission has the files that kafka-metadata-quorum.sh add-controller reads, until it is admitted.
func TestWaitingNodeHasFilesForKafkasTool(t *testing.T) {
	c, g := newFounded(t)
	c.wipe(4)
	c.lists[4] = threeFounders()
	for range 2 { // the files do not keep the node from starting again
		c.start(4)
		c.up[4].o.Addresses.WAL = "127.0.0.1:9294"
		if why, err := c.up[4].step(t.Context()); err != nil || !strings.Contains(why, "add-node 4") {
			t.Fatalf("waits for %q: %v", why, err)
		}
	}
	n := c.up[4]
	for name, lines := range map[string][]string{
		"meta.properties":       {"version=1", "node.id=4", "cluster.id=" + g.ClusterID, "directory.id=" + n.disk.String()},
		"controller.properties": {"node.id=4", "listeners=CONTROLLER://127.0.0.1:9294", "log.dirs=/data/add-controller"},
	} {
		text, err := vfs.ReadFile(c.disks[4], "/data/add-controller/"+name)
		if err != nil {
			t.Fatal(err)
		}
		for _, line := range lines {
			if !strings.Contains("\n"+string(text), "\n"+line+"\n") {
				t.Errorf("%s lacks %s:\n%s", name, line, text)
			}
		}
	}
	c.added[4] = n.disk
	if err := n.Run(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := c.disks[4].Stat("/data/add-controller"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the files remain after the admission: %v", err)
	}
}
