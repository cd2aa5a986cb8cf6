package vfs

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestBlocksAreCountedInFragments(t *testing.T) {
	free, total := space(&unix.Statfs_t{Bsize: 1 << 20, Frsize: 4096, Blocks: 100, Bfree: 30, Bavail: 20})
	if free != 20*4096 || total != 90*4096 {
		t.Errorf("%d of %d bytes are free, want 20 of 90 blocks of 4096", free, total)
	}
}

func TestUnfitFileSystems(t *testing.T) {
	for _, kind := range kinds {
		if risks[kind] == "" {
			t.Errorf("%s has no risk", kind)
		}
	}
	for _, st := range []unix.Statfs_t{{Type: unix.EXT4_SUPER_MAGIC}, {Type: unix.XFS_SUPER_MAGIC}} {
		if risk := risks[kindOf(&st)]; risk != "" {
			t.Errorf("file system %#x: %s", st.Type, risk)
		}
	}
}
