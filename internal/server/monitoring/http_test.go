package monitoring

import (
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronik-io/chronik/internal/testkit/stopwatch"
)

func TestBoundedListener(t *testing.T) {
	inner, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l := &boundedListener{inner, make(chan struct{}, 1)}
	accepted := make(chan net.Conn)
	go func() {
		defer close(accepted)
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			accepted <- c
		}
	}()
	for range 2 {
		c, err := net.Dial("tcp", inner.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
	}
	first := <-accepted
	select {
	case <-accepted:
		t.Fatal("a second connection was accepted")
	case <-time.After(20 * time.Millisecond):
	}
	_ = first.Close()
	_ = first.Close() // frees one slot only
	second := <-accepted
	_ = inner.Close()
	_ = second.Close()
	<-accepted
}

// A connection without a request, as a port check opens one, does not hold up the stop.
func TestHTTPStopsWithASilentConnection(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	fine := func() error { return nil }
	h := Serve(l, prometheus.NewRegistry(), fine, fine, fine, true, slog.New(slog.DiscardHandler))
	silent, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	time.Sleep(20 * time.Millisecond) // it is accepted
	began := time.Now()
	if err := h.Stop(t.Context()); err != nil {
		t.Error(err)
	}
	stopwatch.Limit(t, "the stop", time.Since(began), 2*time.Second)
}
