//go:build !linux

package handshake

import "net"

// received reports every connection as silent, so only address and age select the one to close.
func received(net.Conn) bool { return false }
