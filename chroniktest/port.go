package chroniktest

import (
	"errors"
	"fmt"
	"runtime"
	"syscall"
)

// reservePort returns a free loopback address, and a socket that is bound to its port without listening. While that is open, the kernel
// gives the port to nobody who asks for a free one. A node can listen there, and connections are refused when it does not.
func reservePort() (address string, socket int, err error) {
	syscall.ForkLock.RLock()
	if socket, err = syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0); err == nil {
		syscall.CloseOnExec(socket)
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		return "", 0, fmt.Errorf("reserve a port: %w", err)
	}
	at := &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}
	if runtime.GOOS != "linux" {
		at.Addr = [4]byte{} // BSD lets two sockets share a port only if their addresses differ
	}
	err = errors.Join(syscall.Bind(socket, at), syscall.SetsockoptInt(socket, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1))
	bound, nameErr := syscall.Getsockname(socket)
	if err = errors.Join(err, nameErr); err != nil {
		return "", 0, fmt.Errorf("reserve a port: %w", errors.Join(err, syscall.Close(socket)))
	}
	return fmt.Sprintf("127.0.0.1:%d", bound.(*syscall.SockaddrInet4).Port), socket, nil
}
