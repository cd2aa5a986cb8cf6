package rendezvous

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"path"
	"strings"
	"sync/atomic"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/chronik-io/chronik/internal/pause"
)

const (
	sessionTimeout = 6 * time.Second // also bounds each request
	dialTimeout    = 2 * time.Second
	maxEntries     = 64
)

// session is the part of zk.Conn that is used.
type session interface {
	Children(path string) ([]string, *zk.Stat, error)
	Get(path string) ([]byte, *zk.Stat, error)
	Create(path string, data []byte, flags int32, acl []zk.ACL) (string, error)
	Set(path string, data []byte, version int32) (*zk.Stat, error)
	Close()
}

// dial opens a session that never reconnects: an emptied ZooKeeper rejects clients that have seen later transactions.
func dial(ctx context.Context, server string) (session, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	raw, err := new(net.Dialer).DialContext(ctx, "tcp", server)
	if err != nil {
		return nil, err
	}
	var used atomic.Bool
	conn, events, err := zk.Connect([]string{raw.RemoteAddr().String()}, sessionTimeout, zk.WithLogger(log.New(io.Discard, "", 0)),
		zk.WithMaxBufferSize(1<<20), zk.WithMaxConnBufferSize(1<<16), zk.WithDialer(func(string, string, time.Duration) (net.Conn, error) {
			if used.Swap(true) {
				return nil, net.ErrClosed
			}
			return raw, nil
		}))
	for err == nil {
		select {
		case e := <-events:
			if e.State == zk.StateHasSession {
				return conn, nil
			}
		case <-ctx.Done():
			err = fmt.Errorf("%s opens no session", server)
			go conn.Close() // it waits a second for an answer
		}
	}
	return nil, errors.Join(err, raw.Close())
}

// client reaches the servers of a value of zookeeper.connect.
type client struct {
	servers []string
	chroot  string
	dial    func(context.Context, string) (session, error)
	session session // nil after a failure
}

func newClient(connect string) client {
	list, chroot, _ := strings.Cut(connect, "/")
	servers := strings.FieldsFunc(list, func(r rune) bool { return r == ',' || r == ' ' })
	return client{servers: zk.FormatServers(servers), chroot: path.Join("/", chroot), dial: dial}
}

// connect opens a session unless there is one. It returns a *net.DNSError only if no name resolves.
func (c *client) connect(ctx context.Context) error {
	var failure error = &net.DNSError{Err: "no server is named"}
	for i := 0; c.session == nil; i++ {
		if i == len(c.servers) {
			return failure
		}
		var err error
		if c.session, err = c.dial(ctx, c.servers[i]); unresolved(failure) {
			failure = err
		}
	}
	return nil
}

func unresolved(err error) bool { return errors.As(err, new(*net.DNSError)) }

// Close ends the session, which removes its entries.
func (c *client) Close() {
	if c.session != nil {
		c.session.Close()
		c.session = nil
	}
}

func (c *client) root() string { return path.Join(c.chroot, "chronik") }

// create creates a node and its parents, unless they exist.
func (c *client) create(name string, data []byte, flags int32) error {
	_, err := c.session.Create(name, data, flags, zk.WorldACL(zk.PermAll))
	if errors.Is(err, zk.ErrNoNode) {
		if err = c.create(path.Dir(name), []byte{}, 0); err == nil {
			_, err = c.session.Create(name, data, flags, zk.WorldACL(zk.PermAll))
		}
	}
	if errors.Is(err, zk.ErrNodeExists) {
		return nil
	}
	return err
}

// view is what ZooKeeper holds.
type view struct {
	founders         Founders
	version          int32
	empty, announced Founders // any number, in any order
}

// read reads the founders before the entries, so that a conditional write fails if a broker has started since.
func (c *client) read() (v view, err error) {
	data, stat, err := c.session.Get(c.root())
	if err != nil {
		return v, err
	}
	if v.version = stat.Version; len(data) > 0 && (json.Unmarshal(data, &v.founders) != nil || !v.founders.complete()) {
		return v, fmt.Errorf("%q does not hold founders", c.root())
	}
	names, _, err := c.session.Children(c.root())
	if len(names) > maxEntries {
		return v, fmt.Errorf("%q has more than %d entries", c.root(), maxEntries)
	}
	for _, name := range names {
		var m Member
		switch data, _, err := c.session.Get(c.root() + "/" + name); {
		case errors.Is(err, zk.ErrNoNode):
		case err != nil:
			return v, err
		case json.Unmarshal(data, &m) != nil:
			return v, fmt.Errorf("%q in %q is not a broker", name, c.root())
		case m.Cluster == "":
			v.empty = append(v.empty, m)
		default:
			v.announced = append(v.announced, m)
		}
	}
	return v, err
}

// Brokers returns the addresses of the brokers that have announced themselves. It waits up to 30 seconds for the first.
func Brokers(ctx context.Context, connect string) (addresses []string, err error) {
	c := newClient(connect)
	for began := time.Now(); ; {
		var v view
		if err = c.connect(ctx); err == nil {
			v, err = c.read()
			c.Close()
		}
		for _, m := range v.announced {
			addresses = append(addresses, m.Address)
		}
		if len(addresses) > 0 {
			return addresses, nil
		}
		if time.Since(began) > 30*time.Second || pause.For(ctx, time.Second) != nil {
			return nil, errors.Join(fmt.Errorf("no broker is registered in ZooKeeper at %q", connect), err)
		}
	}
}
