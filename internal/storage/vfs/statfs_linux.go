package vfs

import (
	"cmp"

	"golang.org/x/sys/unix"
)

// blockSize returns the unit of the counts of blocks. Bsize is only the best size of a transfer, which is 256 times as large on Docker
// Desktop's bind mounts.
func blockSize(st *unix.Statfs_t) uint64 { return cmp.Or(uint64(st.Frsize), uint64(st.Bsize)) }

// kinds names the file systems in risks. Those with a bare number are not part of Linux or of its header magic.h.
var kinds = map[uint32]string{
	unix.BCACHEFS_SUPER_MAGIC: "bcachefs", unix.BTRFS_SUPER_MAGIC: "btrfs", unix.F2FS_SUPER_MAGIC: "f2fs", unix.NILFS_SUPER_MAGIC: "nilfs2", 0x2fc12fc1: "zfs",
	unix.RAMFS_MAGIC: "ramfs", unix.TMPFS_MAGIC: "tmpfs", unix.OVERLAYFS_SUPER_MAGIC: "overlay",
	unix.V9FS_MAGIC: "9p", unix.CEPH_SUPER_MAGIC: "ceph", unix.CIFS_SUPER_MAGIC: "cifs", unix.SMB2_SUPER_MAGIC: "cifs", unix.FUSE_SUPER_MAGIC: "fuse",
	unix.NFS_SUPER_MAGIC: "nfs", 0x6a656a63: "fakeowner", 0x786f4256: "vboxsf",
	unix.EXFAT_SUPER_MAGIC: "exfat", unix.MSDOS_SUPER_MAGIC: "msdos",
}

func kindOf(st *unix.Statfs_t) string { return kinds[uint32(st.Type)] }
