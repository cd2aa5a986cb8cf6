package broker

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/pause"
)

// suspicion identifies a process that a voter suspects to be gone or, if Silent is set, silent.
type suspicion struct {
	Node   int32  `json:"node"`
	Nonce  uint64 `json:"nonce"`
	Silent bool   `json:"silent,omitempty"`
}

// Answers of handleSuspect.
const (
	answerGone   = "gone"
	answerSilent = "silent"
	answerAlive  = "alive"
)

// inquiries records which voters have asked whether a process is gone. Each of them starts an election if a majority agrees; if there are
// several, the one with the lowest id does. It is safe for concurrent use.
type inquiries struct {
	mu    sync.Mutex // protects the fields below
	about suspicion
	by    []int32
}

func (d *inquiries) ask(s suspicion, by int32) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.about != s {
		d.about, d.by = s, nil
	}
	if !slices.Contains(d.by, by) {
		d.by = append(d.by, by)
	}
}

// askedBefore reports whether a node with a lower id has asked about the process.
func (d *inquiries) askedBefore(s suspicion, self int32) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.about == s && slices.ContainsFunc(d.by, func(id int32) bool { return id < self })
}

// processGone reports whether a process has certainly ended: both of its ports refuse connections and all its connections are closed, or
// the node has since connected as another process.
func (d *Detector) processGone(s suspicion) bool {
	p := d.o.Mesh.Peer(s.Node)
	if p.Hello.Nonce != 0 && p.Hello.Nonce != s.Nonce {
		return p.Out || p.In // the peer status describes the newest process
	}
	if !p.Gone() {
		return false
	}
	for _, m := range d.members.Load().Members() {
		if m.NodeID != s.Node {
			continue
		}
		conn, err := net.DialTimeout("tcp", m.Address, d.trips.allow(probeWithin, 2))
		if err == nil {
			_ = conn.Close()
		}
		return errors.Is(err, syscall.ECONNREFUSED)
	}
	return false
}

// agreed asks the other voters and reports whether a majority, including this node, agrees that the process is gone or, if s.Silent is
// set, silent. It returns as soon as a majority does.
func (d *Detector) agreed(ctx context.Context, s suspicion) bool {
	voters := d.o.Log.Status().Voters
	if !voters.Has(d.o.Self) {
		return false
	}
	within := agreeWithin
	if s.Silent {
		within = agreeSilent
	}
	within = d.trips.allow(within, 4) // one for the question, the others for the probe
	answers, asked := make(chan bool, len(voters.Members)), 0
	for _, v := range voters.Members {
		if v.NodeID == d.o.Self.NodeID || v.NodeID == s.Node {
			continue
		}
		asked++
		go func() { // continues after a majority has answered: every voter has to know who is about to start an election
			ctx, cancel := context.WithTimeout(ctx, within)
			defer cancel()
			answer, err := peer.Ask[[]byte](ctx, d.o.Mesh.Call, v.NodeID, peer.MethodSuspect, s)
			answers <- err == nil && (string(answer) == answerGone || s.Silent && string(answer) == answerSilent)
		}()
	}
	yes := 1
	for ; asked > 0 && yes < voters.Majority(); asked-- {
		if <-answers {
			yes++
		}
	}
	return yes >= voters.Majority()
}

// handleSuspect answers whether a process is gone, silent or alive. If this node is not sure, it probes the process first.
func (d *Detector) handleSuspect(ctx context.Context, from *peer.Hello, s suspicion) ([]byte, error) {
	if d.members.Load() == nil {
		return []byte("unknown"), nil
	}
	within := d.trips.allow(probeWithin, 3) // a refused dial of each port
	if s.Silent {
		within = d.trips.allow(probeWithin/2, 1)
		if end, ok := ctx.Deadline(); ok { // the answer follows the wait, and the caller may have measured a shorter round trip
			within = min(within, time.Until(end)/3)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	for d.o.Mesh.Probe(s.Node); ; {
		if d.processGone(s) {
			d.inquiries.ask(s, from.Member.NodeID)
			return []byte(answerGone), nil
		}
		if pause.For(ctx, 2*time.Millisecond) != nil { // the probes had time to receive anything that the process has sent
			if s.Silent && d.Silent(s.Node) >= silenceAgreed {
				d.inquiries.ask(s, from.Member.NodeID)
				return []byte(answerSilent), nil
			}
			return []byte(answerAlive), nil
		}
	}
}
