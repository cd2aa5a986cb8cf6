package node

import (
	"errors"
	"fmt"
	"net"
	"syscall"

	"github.com/chronik-io/chronik/internal/config"
)

// listeners holds the bound ports of a node.
type listeners struct {
	kafka, wal, raft, http net.Listener   // http is nil if it is disabled
	clients                []net.Listener // one for each listener for clients; kafka is the first of them
}

// listen binds all ports. It runs before anything is written, so that a port in use has no side effects.
func listen(c *config.Config) (l listeners, err error) {
	defer func() {
		if err != nil {
			err = errors.Join(err, l.close())
		}
	}()
	for _, client := range c.Listeners() {
		bound, err := net.Listen("tcp", client.Bind)
		if err != nil {
			return l, listenError("kafka", "bind.kafka", "--kafka", client.Bind, err)
		}
		l.clients = append(l.clients, bound)
	}
	l.kafka = l.clients[0]
	for _, p := range []struct {
		into                    *net.Listener
		name, key, flag, target string
	}{
		{&l.wal, "wal", "bind.wal", "--wal", c.Bind.WAL},
		{&l.raft, "raft", "bind.raft", "--raft", c.Bind.Raft},
		{&l.http, "http", "http", "--http", c.HTTP},
	} {
		if p.target == config.HTTPOff {
			continue
		}
		bound, err := net.Listen("tcp", p.target)
		if err != nil {
			return l, listenError(p.name, p.key, p.flag, p.target, err)
		}
		*p.into = bound
	}
	return l, nil
}

// listenError returns an error that names the port and the setting that changes it.
func listenError(name, key, flag, address string, err error) error {
	why := err.Error()
	var op *net.OpError
	if errors.As(err, &op) && op.Err != nil {
		why = op.Err.Error()
	}
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		why = "another process uses this port"
	case errors.Is(err, syscall.EACCES):
		why = "not allowed (ports below 1024 need a privilege)"
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		why = "this machine does not have that address"
	}
	return fmt.Errorf("%w for %s on %s: %s; choose another with %s HOST:PORT, or %s in the configuration", ErrListen, name, address, why, flag, key)
}

func (l *listeners) close() error {
	var errs []error
	for _, each := range append([]net.Listener{l.wal, l.raft, l.http}, l.clients...) {
		if each == nil {
			continue
		}
		if err := each.Close(); err != nil && !errors.Is(err, net.ErrClosed) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}
