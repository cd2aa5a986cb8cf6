package broker

import (
	"context"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/meta/metalog"
)

const (
	// backedAgain is how long one answer of the voters is reused for all heartbeats. backedWithin bounds the wait for it.
	backedAgain  = 100 * time.Millisecond
	backedWithin = 250 * time.Millisecond
	// askAgain is the minimum interval between heartbeats that are sent because a request waits for a confirmation.
	askAgain = 100 * time.Millisecond
)

// backing caches whether a majority of the voters follows this controller.
type backing struct {
	mu    sync.Mutex // held while the voters are asked, so that concurrent callers share the answer
	tried time.Time  // when the last question to the voters ended
	asked time.Time  // when the voters were last asked with a majority confirming
}

// Followed returns how long ago a majority of the voters followed this node, which leads the metadata log, or 0 if this is unknown. A new
// controller takes office only after a majority follows it, and these voters follow no other node from then on.
func (d *Detector) Followed(ctx context.Context) time.Duration {
	if d.OnlyVoter() {
		return 1
	}
	return d.backing.age(func() bool { return d.followed(ctx) })
}

// age returns how long ago the last call of ask began that succeeded, or 0. Callers that arrive during a call share its answer. If each
// asked slow voters in turn, heartbeats would queue until they all time out, and every broker would stop leading.
func (b *backing) age(ask func() bool) time.Duration {
	arrived := time.Now()
	b.mu.Lock()
	defer b.mu.Unlock()
	if arrived.Sub(b.tried) >= backedAgain {
		if began := time.Now(); ask() {
			b.asked = began
		}
		b.tried = time.Now()
	}
	if b.asked.IsZero() {
		return 0
	}
	return max(1, time.Since(b.asked))
}

// followed asks the other voters whether they follow this node, and returns true as soon as a majority has confirmed.
func (d *Detector) followed(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, backedWithin)
	defer cancel()
	st := d.o.Log.Status()
	if st.Role < metalog.RoleOpening || !st.Voters.Has(d.o.Self) {
		return false
	}
	answers := make(chan bool, len(st.Voters.Members))
	for _, v := range st.Voters.Members {
		if v == d.o.Self {
			answers <- true
			continue
		}
		go func() {
			answer, err := peer.Ask[[]byte](ctx, d.o.Mesh.Call, v.NodeID, peer.MethodFollows, st.Ballot)
			answers <- err == nil && string(answer) == answerFollows
		}()
	}
	yes := 0
	for range st.Voters.Members {
		if <-answers {
			yes++
		}
		if yes >= st.Voters.Majority() {
			return true
		}
	}
	return false
}

// answerFollows is the answer of a voter that has made no promise to a later controller.
const answerFollows = "follows"

// handleFollows answers whether this node follows the calling controller.
func (d *Detector) handleFollows(_ context.Context, _ *peer.Hello, ballot metalog.Ballot) ([]byte, error) {
	if d.o.Log.Status().Ballot != ballot {
		return nil, nil
	}
	return []byte(answerFollows), nil
}

// SilentToMajority reports whether a majority of the voters has received nothing from a node for silenceAgreed. Confirmations sent to such
// a node have expired.
func (d *Detector) SilentToMajority(ctx context.Context, node int32) bool {
	nonce := d.o.Mesh.Peer(node).Hello.Nonce
	if b := d.o.Log.Image().Broker(node); nonce == 0 && b != nil { // never connected: to the voters, any other nonce is a process that has ended
		nonce = b.Nonce()
	}
	return d.agreed(ctx, suspicion{Node: node, Nonce: nonce, Silent: true})
}

// OnlyVoter reports whether no other node can become the controller, so that this node cannot lose its lease.
func (d *Detector) OnlyVoter() bool {
	v := d.o.Log.Status().Voters
	return len(v.Members) == 1 && v.Members[0] == d.o.Self
}
