package bench

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// Every run ends, whatever the cluster does: a record fails after --delivery-timeout, the load ends when its topic is deleted, and the wait
// for outstanding records is bounded.
const (
	giveUp      = 5 * time.Second // wait for outstanding records after Ctrl-C
	silentAfter = 3 * time.Second // time without a response after which the cluster is reported as silent
)

// giveUpAfter closes the producers if records are still outstanding some time after the end of the load or Ctrl-C, which makes them fail.
func (r *run) giveUpAfter(ctx context.Context, loaded <-chan struct{}) {
	select {
	case <-loaded:
		return
	case <-ctx.Done():
	case <-r.stopped.ch:
	}
	// The additional quarter is necessary because the client library checks the age of records only between requests.
	interrupted, drained := ctx.Done(), time.After(r.o.Delivery+r.o.Delivery/4)
	for {
		select {
		case <-loaded:
			return
		case <-interrupted:
			interrupted, drained = nil, time.After(giveUp)
			continue
		case <-drained:
		}
		r.gaveUp.Store(true)
		for _, c := range r.producers {
			go c.kafka.Close()
		}
		return
	}
}

// abort ends the load early. Only the first reason is reported.
func (r *run) abort(reason *cli.Error) {
	if r.aborted.CompareAndSwap(nil, reason) {
		r.window.end.Store(min(r.window.end.Load(), r.clock.now()))
		r.stopped.stop()
	}
}

// failed handles the error of a record and returns its cause for the report.
func (r *run) failed(err error) string {
	cause := metaclient.Cause(err)
	switch {
	case r.gaveUp.Load() && errors.Is(err, kgo.ErrClientClosed):
		return "not acknowledged in time"
	case metaclient.Missing(err):
		r.abort(cli.Failf("topic %s is gone: it was deleted, or another cluster answers here now (%s)", r.topic, cause))
	case r.failFast:
		r.abort(&cli.Error{Code: metaclient.Code(err), What: "write to " + r.topic, Err: errors.New(cause)})
	}
	return cause
}

// ended returns why the run has failed regardless of its measurements: it was aborted, or the cluster stopped responding. It returns nil if
// neither happened.
func (r *run) ended() *cli.Error {
	if e := r.aborted.Load(); e != nil {
		return e
	}
	silence, cause := r.contact.Silence()
	switch {
	case silence < silentAfter, cause == "" && r.o.Mode != modeConsume: // a consumer always has a request in flight; other loads may pause
		return nil
	case cause == "":
		cause = "no error so far"
	}
	what := fmt.Sprintf("the cluster has not answered for %s", silence.Round(time.Second))
	return &cli.Error{Code: cli.ExitUnreachable, What: what, Err: errors.New(cause), Next: "chronikctl status"}
}

// unhealthy returns the problems of the cluster, or "" if none are known. A client may only see a timeout when, for example, a disk is
// full.
func (r *run) unhealthy(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), giveUp)
	defer cancel()
	s, err := r.meta.Status(ctx)
	if err != nil || s.State == health.Healthy {
		return ""
	}
	var texts []string
	for _, f := range s.Findings {
		texts = append(texts, f.Text)
	}
	return strings.Join(texts, "; ")
}

// unreadable returns why reading back would fail, or nil if it may succeed.
func (r *run) unreadable() error {
	e := r.ended()
	if e == nil && r.gaveUp.Load() {
		e = &cli.Error{Code: cli.ExitUnreachable, What: "the cluster does not acknowledge records"}
	}
	if e == nil {
		return nil
	}
	return &cli.Error{Code: e.Code, What: fmt.Sprintf("read back %s acknowledged records", cli.Count(r.acked)), Err: e, Next: e.Next}
}
