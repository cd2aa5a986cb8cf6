//go:build !linux

package testcluster

import "net/netip"

// socketInode finds sockets only on Linux.
func socketInode(_, _ netip.AddrPort) (inode uint32, ok bool) { return 0, false }
