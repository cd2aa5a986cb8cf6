package testcluster

import (
	"fmt"
	"net"
	"sync"
	"testing"
)

// Ports are below the range that the kernel uses for clients. A server that is down still needs its own, and packages are tested in
// parallel. So each port is used once, and a process reserves a block of ports by listening on the first one until it exits.
const (
	firstPort = 20000
	portCount = 12000
	portBlock = 50
)

var pool struct {
	sync.Mutex
	next     int // relative to firstPort
	reserved []net.Listener
}

// FreeAddress returns an address with a free port that no other running test uses.
func FreeAddress(t testing.TB) string {
	t.Helper()
	pool.Lock()
	defer pool.Unlock()
	for pool.next < portCount {
		address, first := fmt.Sprintf("127.0.0.1:%d", firstPort+pool.next), pool.next%portBlock == 0
		pool.next++
		if first {
			if l, err := net.Listen("tcp", address); err == nil {
				pool.reserved = append(pool.reserved, l)
			} else {
				pool.next += portBlock - 1
			}
			continue
		}
		// Do not probe by listening: a child that is being forked would keep the port open for a moment.
		c, err := net.Dial("tcp", address)
		if err != nil {
			return address
		}
		_ = c.Close()
	}
	t.Fatal("no free port")
	return ""
}
