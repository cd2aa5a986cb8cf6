package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"sync"
	"syscall"

	"github.com/chronik-io/chronik/internal/meta/datadir"
)

// adminSocket opens the admin socket, which only the user of this process can use. Without it the node still serves, so a failure is logged
// and nil returned. The data directory lock ensures that a socket in use is not replaced.
func (n *Node) adminSocket() net.Listener {
	path := filepath.Join(n.c.DataDir, datadir.AdminSocket)
	l, err := listenPrivately(path)
	switch {
	case err == nil:
		return l
	case n.kafka.Closed():
		n.logger.Error("cannot open the admin socket, which is needed to create the first user: remove the cause, or use another node",
			"path", path, "error", err)
	default:
		n.logger.Warn("cannot open the admin socket", "path", path, "error", err)
	}
	return nil
}

func listenPrivately(path string) (net.Listener, error) {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) { // a process that was killed has left it
		return nil, fmt.Errorf("remove old socket: %w", err)
	}
	config := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) error {
		// On Linux, the file gets the mode of the descriptor, so nobody else can connect before Chmod.
		return c.Control(func(fd uintptr) { _ = syscall.Fchmod(int(fd), 0o600) })
	}}
	l := &socketListener{path: path}
	err := datadir.WithSocketAddress(path, func(address string) (err error) {
		l.Listener, err = config.Listen(context.Background(), "unix", address)
		return err
	})
	if err != nil {
		return nil, err
	}
	l.Listener.(*net.UnixListener).SetUnlinkOnClose(false) // the address may no longer lead to the file
	if err := os.Chmod(path, 0o600); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

// socketListener removes its socket when it is closed.
type socketListener struct {
	net.Listener
	path   string
	remove sync.Once
}

func (l *socketListener) Close() error {
	l.remove.Do(func() { _ = os.Remove(l.path) }) // a leftover is removed at the next start
	return l.Listener.Close()
}
