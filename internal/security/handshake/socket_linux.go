package handshake

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// received reports whether data has arrived on a TCP connection. It asks the kernel, so the result
// does not depend on whether the connection's goroutine has run yet.
func received(conn net.Conn) (arrived bool) {
	if encrypted, ok := conn.(interface{ NetConn() net.Conn }); ok {
		conn = encrypted.NetConn()
	}
	socket, ok := conn.(syscall.Conn)
	if !ok {
		return false
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return false
	}
	_ = raw.Control(func(fd uintptr) { // fails only on a closed connection
		info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
		arrived = err == nil && info.Bytes_received > 0
	})
	return arrived
}
