package transport

import (
	"errors"
	"os"
	"time"
)

// resetAfter is how long a client has to close an idle connection after the server has closed its side during a shutdown.
const resetAfter = 25 * time.Millisecond

// HangUp closes the socket when the server shuts down, so that the client notices before it sends its next request.
//
// Some clients, franz-go among them, do not read from a connection without requests in flight, and so do not see that it was closed. The
// next request, which may be for the restarted broker, is then lost, and the client backs off for 250 ms or more. If the connection is
// reset instead, the write fails, and the client sends the request on a new connection at once. Clients that do read get the time to close
// normally, as a reset may cost them data that they have received but not read. Data that is not acknowledged yet is not cut off either.
func (t *tcp) HangUp() {
	defer func() { _ = t.Close() }() // nothing to be done about a failing close
	nc, ok := t.Conn.(interface {
		CloseWrite() error
		SetLinger(sec int) error
	})
	if !ok || !ReportsUnacked || nc.CloseWrite() != nil || t.SetReadDeadline(time.Now().Add(resetAfter)) != nil {
		return
	}
	var late [512]byte // requests that come now are not served
	var err error
	for err == nil {
		_, err = t.Read(late[:])
	}
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		return
	}
	if t.Unacked() <= 1 { // the end of the stream counts as one
		_ = nc.SetLinger(0) // else it is closed without a reset
	}
}
