package kafkaserver

import (
	"bytes"
	"context"

	"github.com/chronik-io/chronik/internal/cluster/controllerclient"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
)

// streamChange checks a request and submits it to the connection's stream, which completes its slot later. An error closes the connection.
func (c *conn) streamChange(a *api, body []byte) error {
	s, r := c.s, new(c.req)
	body = bytes.Clone(body) // not pooled: a batch may use it after the request has timed out
	c.dropIfEmpty()
	call, err := a.admin(s, r.version, body)
	if err != nil {
		return err
	}
	size := len(body)
	c.changes.begin(size)
	v := s.admin.alterLoggers(r, call.req, r.access(s.guard).verdictOn(call.req))
	if resp := call.refusal(&v); resp != nil {
		c.finishChange(a, r, encode(a, r, resp), nil)
		c.changes.end(size)
		return nil
	}
	if v.amend != nil { // items may have been removed
		body = call.req.AppendTo(nil)
	}
	if c.changes.stream == nil {
		c.changes.stream = s.deps.Client.NewStream(c.ctx)
	}
	by := authorOf(r, call.reason)
	change := &controllerclient.Change{
		Payload:  appendForwardedRequest(make([]byte, 0, len(body)+128), r, body),
		Here:     func(ctx context.Context) ([]byte, error) { return s.executeChecked(ctx, a, r.version, body, by) },
		ReadOnly: call.readOnly,
		Timeout:  call.timeout,
		Done: func(response []byte, err error) {
			defer c.changes.end(size)
			var buf *buffer
			if err == nil {
				buf, err = s.relay(a, r, call, &v, response)
			}
			if err != nil {
				buf = s.ownResponse(a, r, call, &v, err)
			}
			c.finishChange(a, r, buf, nil)
		},
	}
	c.serving.Store(true)
	c.changes.stream.Submit(change)
	c.serving.Store(false)
	return nil
}

// executeChecked executes a request that this node has received and checked, and returns the body of the response.
func (s *Server) executeChecked(ctx context.Context, a *api, version int16, body []byte, by metadata.Author) ([]byte, error) {
	call, err := a.admin(s, version, body)
	if err != nil {
		return nil, err
	}
	if err = call.apply(metalog.WithAuthor(ctx, by)); controllerclient.NothingDone(err) {
		return nil, err
	}
	resp := call.render(err)
	resp.SetVersion(version)
	return resp.AppendTo(nil), nil
}
