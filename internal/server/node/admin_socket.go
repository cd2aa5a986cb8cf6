package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"syscall"

	"github.com/chronik-io/chronik/internal/meta/datadir"
)

// adminSocket opens the admin socket, which only the user of this process can use. Without it the node still serves, so a failure is logged
// and nil returned. The data directory lock ensures that a socket in use is not replaced.
func (n *Node) adminSocket() net.Listener {
	path := filepath.Join(n.c.DataDir, datadir.AdminSocket)
	l, err := listenPrivately(path)
	if err != nil {
		n.logger.Warn("cannot open the admin socket", "path", path, "error", err)
		return nil
	}
	return l
}

func listenPrivately(path string) (net.Listener, error) {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) { // a process that was killed has left it
		return nil, fmt.Errorf("remove old socket: %w", err)
	}
	config := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) error {
		// On Linux, the file gets the mode of the descriptor, so nobody else can connect before Chmod.
		return c.Control(func(fd uintptr) { _ = syscall.Fchmod(int(fd), 0o600) })
	}}
	l, err := config.Listen(context.Background(), "unix", path)
	if err != nil {
		return nil, err
	}
	if err := os.Chmod(path, 0o600); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}
