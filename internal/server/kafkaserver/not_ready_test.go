package kafkaserver

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"
)

// disconnected dials and reports whether the server closes the connection within wait.
func disconnected(t *testing.T, address string, wait time.Duration) bool {
	t.Helper()
	c, err := net.Dial("tcp", address)
	if errors.Is(err, syscall.ECONNRESET) {
		return true // closed before the dial returned
	}
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := c.SetReadDeadline(time.Now().Add(wait)); err != nil {
		t.Fatal(err)
	}
	_, err = c.Read(make([]byte, 1))
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return false
	}
	if !errors.Is(err, syscall.ECONNRESET) { // on a reset, clients try another node
		t.Fatal(err)
	}
	return true
}

// A node that does not serve closes client connections after a delay. Once it serves, the port works normally.
func TestNotReadyClosesConnectionsUntilTheNodeServes(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	early := newNotReadyServer(l, time.Hour)
	if disconnected(t, l.Addr().String(), 50*time.Millisecond) {
		t.Error("a client that connected right after the start was disconnected")
	}
	if err := early.Stop(context.Background()); err != nil {
		t.Fatal(err)
	}
	if c, err := l.Accept(); err != nil { // the listener must still be open
		t.Fatal(err)
	} else {
		c.Close()
	}
	late := newNotReadyServer(l, 0)
	for range 3 {
		if !disconnected(t, l.Addr().String(), hangGuard) {
			t.Fatal("the connection stays open")
		}
	}
	for range 2 {
		if err := late.Stop(context.Background()); err != nil {
			t.Fatal(err)
		}
	}
	go func() {
		if c, err := l.Accept(); err == nil {
			_, _ = c.Write([]byte("x"))
			c.Close()
		}
	}()
	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if b, err := io.ReadAll(c); err != nil || string(b) != "x" {
		t.Errorf("the server that follows: %q, %v", b, err)
	}
}
