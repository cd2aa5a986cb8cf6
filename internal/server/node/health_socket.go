package node

import (
	"context"
	"errors"
	"io"
	"net"
	"path/filepath"
	"time"

	"github.com/chronik-io/chronik/internal/meta/datadir"
)

// Healthy is what the health socket and /readyz say while the node serves.
const Healthy = "ok\n"

// acceptPause is the wait after a failure to accept a connection on the health socket, as when descriptors have run out.
const acceptPause = 100 * time.Millisecond

// startHealthSocket replaces /readyz on a node without an http port: it writes Healthy, or the reason the node is not ready, to each connection.
func (n *Node) startHealthSocket() {
	if n.ports.http != nil {
		return
	}
	path := filepath.Join(n.c.DataDir, datadir.HealthSocket)
	l, err := listenPrivately(path)
	if err != nil {
		n.logger.Warn("cannot open the health socket, so chronik-server health will fail", "path", path, "error", err)
		return
	}
	n.run("health socket", func(ctx context.Context) error {
		go func() {
			<-ctx.Done()
			_ = l.Close() // a leftover is removed at the next start
		}()
		for {
			conn, err := l.Accept()
			switch {
			case errors.Is(err, net.ErrClosed):
				return nil
			case err != nil:
				time.Sleep(acceptPause)
			default:
				n.tellHealth(conn)
			}
		}
	})
}

// tellHealth does not block, because the line fits into the buffer of a new connection.
func (n *Node) tellHealth(conn net.Conn) {
	text := Healthy
	if err := n.inService(); err != nil {
		text = err.Error() + "\n"
	}
	_, _ = io.WriteString(conn, text) // the client may have disconnected
	_ = conn.Close()
}
