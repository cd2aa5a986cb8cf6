package membership

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

const (
	rpcTimeout       = 2 * time.Second
	pooledPerServer  = 3
	maxRPCsInFlight  = 1 // no pipelining
	electSelfTimeout = time.Second
)

// transport sits between Raft and its network. It works around five defects of Raft: the heartbeat fast path changes state
// outside the main loop; pipelining can wedge a follower; a vote requested on a pooled connection to a process that has ended is
// lost, and with it the election; a candidate that still has a leader denies its vote forever; and replication backs off for up to 10 s
// from a server that was down (redial.go).
type transport struct {
	raft.Transport
	rpcs chan raft.RPC
	raft atomic.Pointer[raft.Raft]
	// asked is the highest term in which another server has requested a vote.
	asked      atomic.Uint64
	leadership leadership
	probes     *probes
	stop       chan struct{}
	once       sync.Once
	done       sync.WaitGroup
}

var (
	_ raft.WithPreVote = (*transport)(nil)
	_ raft.WithClose   = (*transport)(nil)
)

func newNetworkTransport(o Options, logger hclog.Logger) raft.Transport {
	return raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream:          newStreamLayer(o),
		MaxPool:         pooledPerServer,
		MaxRPCsInFlight: maxRPCsInFlight,
		Timeout:         rpcTimeout,
		Logger:          logger,
	})
}

func newTransport(inner raft.Transport) *transport {
	t := &transport{Transport: inner, rpcs: make(chan raft.RPC), probes: newProbes(), stop: make(chan struct{})}
	t.done.Go(t.pump)
	return t
}

// pump forwards incoming requests to Raft's main loop.
func (t *transport) pump() {
	for {
		select {
		case <-t.stop:
			return
		case rpc := <-t.Transport.Consumer():
			if req, ok := rpc.Command.(*raft.InstallSnapshotRequest); ok && (req.Size < 0 || req.Size > maxSnapshotBytes) {
				rpc.Respond(nil, fmt.Errorf("install snapshot of %d bytes: %w", req.Size, ErrLimit))
				continue
			}
			switch req := rpc.Command.(type) {
			case *raft.RequestVoteRequest:
				t.asked.Store(max(t.asked.Load(), req.Term)) // pump is the only writer
				t.forgetLeader()
			case *raft.RequestPreVoteRequest:
				t.forgetLeader()
			}
			select {
			case t.rpcs <- rpc:
			case <-t.stop:
				return
			}
		}
	}
}

// forgetLeader clears a stale leader before a vote request is processed. A node that was asked to elect itself does not step down in that
// campaign when the winner of the same term sends a heartbeat. It stays a candidate with a known leader, and denies its vote to all others
// until it hears from that leader again. If that leader has died and the other survivors need this vote, no leader is ever elected. Asking
// the node once more to elect itself clears the leader.
func (t *transport) forgetLeader() {
	r := t.raft.Load()
	if r == nil || r.State() != raft.Candidate {
		return
	}
	if _, leader := r.LeaderWithID(); leader == "" || time.Since(r.LastContact()) < heartbeatTimeout {
		return // the next heartbeat of a live leader turns this node into a follower
	}
	select {
	case t.rpcs <- electNow():
	case <-t.stop:
	}
}

func electNow() raft.RPC {
	return raft.RPC{Command: &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}},
		RespChan: make(chan raft.RPCResponse, 1)}
}

// Consumer returns the requests for Raft's main loop: those from the network and those of this package.
func (t *transport) Consumer() <-chan raft.RPC { return t.rpcs }

// SetHeartbeatHandler does nothing, so that heartbeats go through Consumer.
func (t *transport) SetHeartbeatHandler(func(raft.RPC)) {}

// AppendEntriesPipeline returns an error, so that Raft sends one request at a time.
func (t *transport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

// RequestVote retries when a pooled connection is dead. Granting the same vote twice is harmless.
func (t *transport) RequestVote(id raft.ServerID, to raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	return onLiveConnection(func() error { return t.Transport.RequestVote(id, to, req, resp) })
}

// RequestPreVote implements an optional interface, which embedding does not forward. It retries like RequestVote.
func (t *transport) RequestPreVote(id raft.ServerID, to raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	inner, ok := t.Transport.(raft.WithPreVote)
	if !ok {
		return errors.New("request pre-vote: the transport does not support it")
	}
	return onLiveConnection(func() error { return inner.RequestPreVote(id, to, req, resp) })
}

// onLiveConnection retries a request while it fails on dead connections: once for each that may be pooled, and once on a new one.
func onLiveConnection(ask func() error) error {
	for left := pooledPerServer; ; left-- {
		err := ask()
		ended := errors.Is(err, io.EOF) || errors.Is(err, syscall.EPIPE) || errors.Is(err, syscall.ECONNRESET)
		if !ended || left == 0 {
			return err
		}
	}
}

// electSelf makes this node's own Raft start an election now, as if leadership was transferred to it. Starting an election is
// always safe.
func (t *transport) electSelf() {
	select {
	case t.rpcs <- electNow():
	case <-t.stop:
	case <-time.After(electSelfTimeout): // Raft's own timeout will start the election
	}
}

// Close stops the pump and the network.
func (t *transport) Close() error {
	var err error
	t.once.Do(func() {
		close(t.stop)
		if c, ok := t.Transport.(raft.WithClose); ok {
			err = c.Close()
		}
		t.done.Wait()
	})
	return err
}
