package kafkaserver

import (
	"context"
	"net"
	"sync"
	"time"
)

// notReadyAfter is how long clients that connect before the node serves are kept waiting. Most starts take less time.
const notReadyAfter = time.Second

// NotReadyServer closes client connections while a node does not serve: an empty node waits to join a cluster, others wait for a majority. The
// port is bound from the beginning, so the kernel would otherwise queue clients until they time out. A client whose connection is closed
// tries another node.
//
// Its goroutine owns the listener until Stop returns.
type NotReadyServer struct {
	port net.Listener
	stop chan struct{}
	done chan struct{}
	once sync.Once
}

// NewNotReadyServer starts closing connections to a port after a delay of one second, within which most nodes become ready.
func NewNotReadyServer(port net.Listener) *NotReadyServer {
	return newNotReadyServer(port, notReadyAfter)
}

func newNotReadyServer(port net.Listener, after time.Duration) *NotReadyServer {
	r := &NotReadyServer{port: port, stop: make(chan struct{}), done: make(chan struct{})}
	go r.run(after)
	return r
}

func (r *NotReadyServer) run(after time.Duration) {
	defer close(r.done)
	select {
	case <-r.stop:
		return
	case <-time.After(after):
	}
	for {
		c, err := r.port.Accept()
		if err == nil {
			resetConn(c)
		}
		select {
		case <-r.stop:
			return
		default:
		}
		if err == nil {
			continue
		}
		select {
		case <-r.stop:
			return
		case <-time.After(10 * time.Millisecond): // out of descriptors, or the port is closed
		}
	}
}

// resetConn resets a connection. Clients would interpret an orderly close as a rejection of their security settings and not retry.
func resetConn(c net.Conn) {
	if t, ok := c.(*net.TCPConn); ok {
		_ = t.SetLinger(0)
	}
	_ = c.Close() // nothing was read or written
}

// Stop stops closing connections and waits until that has taken effect. Afterwards the listener belongs to the server.
func (r *NotReadyServer) Stop(context.Context) error {
	r.once.Do(func() {
		close(r.stop)
		if t, ok := r.port.(*net.TCPListener); ok {
			_ = t.SetDeadline(time.Unix(1, 0)) // wakes Accept; it fails only if the port is closed, which also wakes Accept
			<-r.done
			_ = t.SetDeadline(time.Time{})
		}
	})
	return nil
}
