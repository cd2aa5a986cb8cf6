package vfs

import "golang.org/x/sys/unix"

// blockSize returns the unit of the counts of blocks.
func blockSize(st *unix.Statfs_t) uint64 { return uint64(st.Bsize) }

func kindOf(st *unix.Statfs_t) string { return unix.ByteSliceToString(st.Fstypename[:]) }
