package testcluster

import (
	"encoding/binary"
	"math"
	"net/netip"
	"os"

	"golang.org/x/sys/unix"
)

// socketID is inet_diag_sockid of sock_diag(7).
type socketID struct {
	Ports         [4]byte // local and remote, big endian
	Local, Remote [16]byte
	Interface     uint32
	Cookie        uint64
}

// socketInode returns the inode of the local IPv4 socket with these two ends. It asks for this one socket, because reading /proc/net/tcp
// takes seconds while another test has thousands of them.
func socketInode(local, remote netip.AddrPort) (inode uint32, ok bool) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return 0, false
	}
	diag := os.NewFile(uintptr(fd), "sock_diag")
	defer diag.Close()
	request := struct {
		unix.NlMsghdr
		Family, Protocol uint8
		_                [6]byte // extensions and states
		socketID
	}{Family: unix.AF_INET, Protocol: unix.IPPROTO_TCP, socketID: socketID{Cookie: math.MaxUint64}}
	request.NlMsghdr = unix.NlMsghdr{Len: uint32(binary.Size(request)), Type: unix.SOCK_DIAG_BY_FAMILY, Flags: unix.NLM_F_REQUEST}
	binary.BigEndian.PutUint32(request.Ports[:], uint32(local.Port())<<16|uint32(remote.Port()))
	copy(request.Local[:], local.Addr().Unmap().AsSlice())
	copy(request.Remote[:], remote.Addr().Unmap().AsSlice())
	var response struct {
		unix.NlMsghdr
		_     [68]byte
		Inode uint32
	}
	// An error message contains the request, so it is long enough too.
	if binary.Write(diag, binary.NativeEndian, request) != nil || binary.Read(diag, binary.NativeEndian, &response) != nil {
		return 0, false
	}
	return response.Inode, response.Type == unix.SOCK_DIAG_BY_FAMILY
}
