package chroniktest

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/server/node"
)

const (
	// patience bounds each start and stop. It is generous, because tests share busy machines.
	patience = time.Minute
	// brokenPatience bounds the stop after a fatal error, which may have left parts of the node unable to stop.
	brokenPatience = 5 * time.Second
	pollEvery      = 5 * time.Millisecond
	// listenTries allows for a child process that is being forked, which keeps the listeners of a stopped node open for a moment.
	listenTries = 200
)

var errFatal = errors.New("stopped by a fatal error; see the log")

// member is one run of a node, from its start to its stop.
type member struct {
	stop    context.CancelCauseFunc
	started chan struct{} // closed when node or err is set
	stopped chan struct{}
	node    *node.Node
	err     error
}

// launch starts a node in the background. The node runs until stop is called or it has a fatal error.
func launch(c *config.Config, r *report) *member {
	ctx, stop := context.WithCancelCause(context.Background())
	m := &member{stop: stop, started: make(chan struct{}), stopped: make(chan struct{})}
	o := node.Options{Config: c, Embedded: true, Logger: slog.New(slog.NewTextHandler(r, nil)).With("at_node", c.NodeID), Exit: func(int) {
		r.fail(c.NodeID, errFatal)
		stop(errFatal)
	}}
	go func() {
		defer close(m.stopped)
		m.node, m.err = node.Start(ctx, o)
		for try := 1; errors.Is(m.err, node.ErrListen) && try < listenTries && pause.For(ctx, pollEvery) == nil; try++ {
			m.node, m.err = node.Start(ctx, o)
		}
		close(m.started)
		if m.err != nil {
			return
		}
		<-ctx.Done()
		limit := patience
		if errors.Is(context.Cause(ctx), errFatal) {
			limit = brokenPatience
		}
		within, cancel := context.WithTimeout(context.Background(), limit)
		defer cancel()
		if err := m.node.Stop(within); err != nil {
			r.fail(c.NodeID, err)
		}
	}()
	return m
}

// await returns when the node serves and its replicas are in sync.
func (m *member) await(ctx context.Context) error {
	select {
	case <-m.started:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if m.err != nil {
		return m.err
	}
	for {
		if err := m.node.InSync(); err == nil || pause.For(ctx, pollEvery) != nil {
			return err
		}
	}
}
