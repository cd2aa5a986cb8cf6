package controllerclient

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/ordering"
	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/meta/metalog"
)

// A batch and its response are, in big endian:
//
//	ticket | number 8 | for each change: length 4 | admin request
//	for each change: length 4 | admin response

// answer is the result of one admin request on the controller.
type answer struct {
	body   []byte
	offset int64 // of the controller's image after the request
	err    error
}

func (a answer) outcome() ordering.Outcome {
	switch {
	case a.err == nil || errors.Is(a.err, ErrNotServed):
		return ordering.Answered
	case NothingDone(a.err):
		return ordering.NotDone
	}
	return ordering.Unknown
}

func failAll(n int, err error) []answer { return slices.Repeat([]answer{{err: err}}, n) }

// sendBatch executes a batch on the controller, and returns an answer for each change. It waits as long as the most patient change does.
func (c *Client) sendBatch(b *ordering.Batch, to target) []answer {
	var deadline time.Time
	size := ticketBytes + 8
	for _, ch := range b.Changes {
		if d := changeOf(ch).deadline; d.After(deadline) {
			deadline = d
		}
		size += 4 + ch.Bytes
	}
	ctx, cancel := context.WithDeadline(context.Background(), deadline)
	defer cancel()
	n := len(b.Changes)
	if to.here {
		return c.runBatch(ctx, c.gates.of(to.Member), b.Ticket, b.Number, n, func(ctx context.Context, i int) ([]byte, error) {
			return changeOf(b.Changes[i]).Here(ctx)
		})
	}
	payload := binary.BigEndian.AppendUint64(appendTicket(make([]byte, 0, size), b.Ticket), b.Number)
	for _, ch := range b.Changes {
		payload = appendPart(payload, changeOf(ch).Payload)
	}
	response, err := c.call(ctx, to.Member, peer.MethodBatch, payload)
	if err != nil {
		return failAll(n, err)
	}
	parts, ok := readParts(response)
	if !ok || len(parts) != n {
		return failAll(n, fmt.Errorf("%w: response of node %d: %w", metalog.ErrUnknownOutcome, to.NodeID, peer.ErrMalformed))
	}
	answers := make([]answer, n)
	for i := range answers {
		a := &answers[i]
		if a.offset, a.body, a.err = readAdminResponse(parts[i]); errors.Is(a.err, peer.ErrMalformed) {
			a.err = fmt.Errorf("%w: response of node %d: %w", metalog.ErrUnknownOutcome, to.NodeID, a.err)
		}
	}
	return answers
}

// serveBatch executes the batch of another node with fn.
func (c *Client) serveBatch(ctx context.Context, from *peer.Hello, payload []byte, fn AdminHandler) ([]byte, error) {
	t, rest, err := readTicket(from, payload)
	if err != nil || len(rest) < 8 {
		return nil, fmt.Errorf("read batch header: %w", peer.ErrMalformed)
	}
	requests, ok := readParts(rest[8:])
	if !ok {
		return nil, fmt.Errorf("read batch: %w", peer.ErrMalformed)
	}
	answers := c.runBatch(ctx, c.gates.of(from.Member), t, binary.BigEndian.Uint64(rest), len(requests),
		func(ctx context.Context, i int) ([]byte, error) { return fn(ctx, requests[i]) })
	var response []byte
	for _, a := range answers {
		response = appendPart(response, c.adminResponse(from, a))
	}
	return response, nil
}

// runBatch executes the n changes of a batch in its turn. Their proposals enter the log together, so that they share one commit.
func (c *Client) runBatch(ctx context.Context, g *gate, t ordering.Ticket, number uint64, n int,
	execute func(ctx context.Context, i int) ([]byte, error)) []answer {
	if _, here, _ := c.leader(); !here || !g.await(ctx, t, number) {
		return failAll(n, metalog.ErrNotController)
	}
	answers := make([]answer, n)
	guarded := g.guard(ctx, t)
	var series metalog.Series
	for i := range answers {
		series.Add(guarded, func(ctx context.Context) { answers[i].body, answers[i].err = execute(ctx, i) })
	}
	series.Submit(ctx)
	g.pass(t)
	series.Wait()
	offset := c.o.Log.Image().Offset()
	for i := range answers {
		answers[i].offset = offset
	}
	if slices.ContainsFunc(answers, func(a answer) bool { return a.err == nil }) {
		c.o.Sessions.AwaitApplied(ctx, offset)
	}
	return answers
}

func appendPart(b, part []byte) []byte {
	return append(binary.BigEndian.AppendUint32(b, uint32(len(part))), part...)
}

// readParts splits b into the parts of a batch or its response. They alias b.
func readParts(b []byte) (parts [][]byte, ok bool) {
	for len(b) > 0 {
		if len(b) < 4 || len(parts) == ordering.MaxBatchChanges || uint64(binary.BigEndian.Uint32(b)) > uint64(len(b)-4) {
			return nil, false
		}
		end := 4 + int(binary.BigEndian.Uint32(b))
		parts, b = append(parts, b[4:end:end]), b[end:]
	}
	return parts, true
}
