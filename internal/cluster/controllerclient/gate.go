package controllerclient

import (
	"context"
	"encoding/binary"
	"fmt"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/ordering"
	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/uuid"
)

// turnWait bounds the wait of a batch for the one before it, which may have been lost. The sender repeats a batch that is refused.
const turnWait = 250 * time.Millisecond

// A ticket is, in big endian:
//
//	term 8 | fence 8
const ticketBytes = 16

func appendTicket(b []byte, t ordering.Ticket) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, t.Term), t.Fence)
}

func readTicket(from *peer.Hello, b []byte) (t ordering.Ticket, rest []byte, err error) {
	if len(b) < ticketBytes {
		return t, nil, fmt.Errorf("read ticket: %w", peer.ErrMalformed)
	}
	return ordering.Ticket{Term: binary.BigEndian.Uint64(b), Boot: from.Boot, Fence: binary.BigEndian.Uint64(b[8:])}, b[ticketBytes:], nil
}

// gates has one gate for each node that has sent a ticket, including this one.
type gates struct {
	mu     sync.Mutex
	byNode map[int32]*gate
}

// of returns the gate of a member. A node with a new disk counts its boots anew, so it gets a new gate.
func (gs *gates) of(m metalog.Member) *gate {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	g := gs.byNode[m.NodeID]
	if g == nil || g.disk != m.DiskID {
		g = &gate{disk: m.DiskID, passed: make(chan struct{})}
		gs.byNode[m.NodeID] = g
	}
	return g
}

// gate is an ordering.Gate for concurrent use.
type gate struct {
	disk uuid.UUID

	mu     sync.Mutex // guards the rest
	state  ordering.Gate
	passed chan struct{} // closed and replaced at the end of each turn
}

// await waits for the turn of a batch. If it returns true, the caller must call pass.
func (g *gate) await(ctx context.Context, t ordering.Ticket, number uint64) bool {
	ctx, cancel := context.WithTimeout(ctx, turnWait)
	defer cancel()
	for {
		g.mu.Lock()
		turn, passed := g.state.Turn(t, number), g.passed
		g.mu.Unlock()
		if turn != ordering.Wait {
			return turn == ordering.Run
		}
		select {
		case <-passed:
		case <-ctx.Done():
			return false
		}
	}
}

func (g *gate) pass(t ordering.Ticket) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.state.Pass(t)
	close(g.passed)
	g.passed = make(chan struct{})
}

// guard returns a context whose proposals are appended only while their ticket is valid.
func (g *gate) guard(ctx context.Context, t ordering.Ticket) context.Context {
	return metalog.WithGuard(ctx, func(term uint64) bool {
		g.mu.Lock()
		defer g.mu.Unlock()
		return g.state.Admits(t, term)
	})
}
