package memnet

import (
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
)

// Network connects clients with listeners. All its addresses are ports of 127.0.0.1. The zero value is ready to use.
type Network struct {
	ports     atomic.Int32
	listeners sync.Map // of address to *listener
}

func (n *Network) newAddr() net.Addr {
	return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: int(n.ports.Add(1))}
}

// Listen returns a listener with a new address.
func (n *Network) Listen() net.Listener {
	l := &listener{addr: n.newAddr(), dialed: make(chan net.Conn), closed: make(chan struct{})}
	n.listeners.Store(l.addr.String(), l)
	return l
}

// Dial waits until the listener with an address accepts a connection.
func (n *Network) Dial(address string) (net.Conn, error) {
	if found, ok := n.listeners.Load(address); ok {
		l := found.(*listener)
		client, server := newPair(n.newAddr(), l.addr)
		select {
		case l.dialed <- server:
			return client, nil
		case <-l.closed:
		}
	}
	return nil, fmt.Errorf("dial %s: %w", address, syscall.ECONNREFUSED)
}

type listener struct {
	addr   net.Addr
	dialed chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.dialed:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

func (l *listener) Addr() net.Addr { return l.addr }
