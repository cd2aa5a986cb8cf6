package disks

import (
	"errors"
	"strings"
	"testing"
)

// With a large min_free_bytes, a disk is full long before the cluster empties the trash by itself.
func TestDisksStatusNamesTheTrash(t *testing.T) {
	r := start(t, setup{nodes: 1, fileSystem: "tmpfs", diskBytes: 2000 * mib, top: "wal_max_bytes = \"256MiB\"\nmin_free_bytes = \"1000MiB\""})
	r.do("topic create old")
	if err := r.write("old", nil, 3000, 100_000, within); err != nil {
		t.Fatal(err)
	}
	r.do("topic delete old --yes")
	r.Nodes[0].Leave(850 * mib)
	const remedy = "topic delete --trash --all"
	r.await("the advice to empty the trash", func() error {
		if out, err := r.try("status"); err == nil || !strings.Contains(out, remedy) {
			return errors.New(out)
		}
		return nil
	})
	r.do(remedy + " --yes")
	r.awaitHealthy()
}
