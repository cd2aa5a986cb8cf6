package monitoring

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/pprof"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/chronik-io/chronik/internal/server/resources"
)

const (
	readTimeout    = 10 * time.Second
	maxHeaderBytes = 16 << 10
	// stopWithin is how long a stop waits for requests in progress. http.Server waits for five seconds for a connection without one.
	stopWithin = 200 * time.Millisecond
)

// Server serves metrics, health and profiles over HTTP. It starts before the node serves, so that a long recovery can be observed.
type Server struct {
	server *http.Server
	done   chan struct{}
}

// Serve starts a server on l. healthy, serving and inSync return nil, or the reason why their probe fails. inSync is called only while
// the node serves. Without profiles, /debug/pprof/ does not exist.
func Serve(l net.Listener, metrics prometheus.Gatherer, healthy, serving, inSync func() error, profiles bool, logger *slog.Logger) *Server {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(metrics, promhttp.HandlerOpts{MaxRequestsInFlight: 4}))
	mux.HandleFunc("GET /healthz", probe(healthy))
	mux.HandleFunc("GET /readyz", probe(serving))
	mux.HandleFunc("GET /syncz", probe(both(serving, inSync)))
	if profiles {
		mux.HandleFunc("GET /debug/pprof/", pprof.Index)
		mux.HandleFunc("GET /debug/pprof/cmdline", pprof.Cmdline)
		mux.HandleFunc("GET /debug/pprof/profile", pprof.Profile)
		mux.HandleFunc("GET /debug/pprof/symbol", pprof.Symbol)
		mux.HandleFunc("GET /debug/pprof/trace", pprof.Trace)
	}
	h := &Server{done: make(chan struct{}), server: &http.Server{
		Handler:           mux,
		ReadHeaderTimeout: readTimeout,
		ReadTimeout:       readTimeout,
		IdleTimeout:       time.Minute,
		MaxHeaderBytes:    maxHeaderBytes,
		ErrorLog:          slog.NewLogLogger(logger.Handler(), slog.LevelDebug),
	}}
	go func() {
		defer close(h.done)
		if err := h.server.Serve(&boundedListener{l, make(chan struct{}, resources.HTTPConnections)}); !errors.Is(err, http.ErrServerClosed) {
			logger.Error("http port closed", "error", err)
		}
	}()
	return h
}

// boundedListener limits the number of open connections to the capacity of slots. Further connections wait in the kernel.
type boundedListener struct {
	net.Listener
	slots chan struct{}
}

// Accept implements net.Listener.
func (l *boundedListener) Accept() (net.Conn, error) {
	l.slots <- struct{}{}
	release := sync.OnceFunc(func() { <-l.slots })
	c, err := l.Listener.Accept()
	if err != nil {
		release()
		return nil, err
	}
	return &boundedConn{c, release}, nil
}

type boundedConn struct {
	net.Conn
	release func()
}

// Close implements net.Conn.
func (c *boundedConn) Close() error {
	defer c.release()
	return c.Conn.Close()
}

// both returns a check that runs the second one if the first has passed.
func both(first, second func() error) func() error {
	return func() error {
		if err := first(); err != nil {
			return err
		}
		return second()
	}
}

// probe returns a handler that answers 200 with "ok", or 503 with the reason.
func probe(check func() error) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		if err := check(); err != nil {
			w.WriteHeader(http.StatusServiceUnavailable)
			_, _ = io.WriteString(w, err.Error()+"\n") // the client may have disconnected
			return
		}
		_, _ = io.WriteString(w, "ok\n")
	}
}

// Stop closes the port and waits up to stopWithin for requests in progress; a profile that is being taken ends with it.
func (h *Server) Stop(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, stopWithin)
	defer cancel()
	err := h.server.Shutdown(ctx)
	if err != nil {
		err = h.server.Close()
	}
	<-h.done
	return err
}
