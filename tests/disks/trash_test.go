package disks

import (
	"strings"
	"testing"
)

// With a large min_free_bytes, a disk refuses records long before it is 85 % full.
func TestDisksFullDiskEmptiesTheTrash(t *testing.T) {
	r := start(t, setup{nodes: 1, fileSystem: "tmpfs", diskBytes: 2000 * mib, top: "wal_max_bytes = \"256MiB\"\nmin_free_bytes = \"1000MiB\""})
	r.do("topic create old")
	if err := r.write("old", nil, 3000, 100_000, within); err != nil {
		t.Fatal(err)
	}
	r.Nodes[0].Leave(850 * mib)
	r.awaitStatus("its disk is full")
	if out := r.do("topic delete old --dry-run"); !strings.Contains(out, "this is final: a disk with its data has less than min_free_bytes") {
		t.Errorf("the dry run promises the trash:\n%s", out)
	}
	r.do("topic delete old --yes")
	r.awaitHealthy()
}
