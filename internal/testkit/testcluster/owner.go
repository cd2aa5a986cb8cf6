package testcluster

import (
	"fmt"
	"net"
	"os"
)

// dialer returns the node whose process opened a connection, or -1 if no running node did.
func (n *Network) dialer(front *net.TCPConn) int {
	inode, ok := socketInode(front.RemoteAddr().(*net.TCPAddr).AddrPort(), front.LocalAddr().(*net.TCPAddr).AddrPort())
	if !ok {
		return -1
	}
	want := fmt.Sprintf("socket:[%d]", inode)
	for node, pid := range n.pids() {
		dir := fmt.Sprintf("/proc/%d/fd", pid)
		entries, err := os.ReadDir(dir)
		if err != nil {
			continue
		}
		for _, e := range entries {
			if target, err := os.Readlink(dir + "/" + e.Name()); err == nil && target == want {
				return node
			}
		}
	}
	return -1
}
