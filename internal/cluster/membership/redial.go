package membership

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// redialEvery is the pause between attempts to replicate to a server that does not answer.
	redialEvery = 50 * time.Millisecond
	// redialRefused is that pause if another process answers at the address. Each attempt then costs a handshake.
	redialRefused = 500 * time.Millisecond
)

// AppendEntries repeats a request until the server answers or is removed, or this node's leadership ends (H10). Raft would back off for
// up to 10 s. A server that has returned would lack the last claim for that long, and could not replace a leader that fails meanwhile.
//
// Repeating is what Raft does too, so it is safe. Heartbeats fail as usual: their backoff ends at 500 ms, and their errors are logged.
func (t *transport) AppendEntries(id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	t.leadership.sends(req.Term)
	heartbeat := req.PrevLogEntry == 0 && len(req.Entries) == 0 && req.LeaderCommitIndex == 0
	accepted, held := t.probes.hold(id, req, t.stop)
	if held && !t.replicatesTo(id, to) {
		return errProbeDropped // from a former leader, it would postpone the election
	}
	for {
		err := t.Transport.AppendEntries(id, to, req, resp)
		if err == nil && resp.Success {
			accepted()
		} else if err != nil && heartbeat {
			t.probes.release() // the server may be restarting
		}
		if err == nil || heartbeat {
			return err
		}
		pause := redialEvery
		if errors.Is(err, ErrHandshake) {
			pause = redialRefused
		}
		select {
		case <-t.stop:
			return err
		case <-time.After(pause):
		}
		if !t.replicatesTo(id, to) || !t.leadership.repeats(id, req.Term) {
			return err
		}
		*resp = raft.AppendEntriesResponse{} // it may have been decoded in part
	}
}

// replicatesTo reports whether this node leads, and its latest configuration has the server at this address.
func (t *transport) replicatesTo(id raft.ServerID, to raft.ServerAddress) bool {
	r := t.raft.Load()
	if r == nil || r.State() != raft.Leader {
		return false
	}
	f := r.GetConfiguration() // does not wait for Raft's main loop
	return f.Error() == nil && slices.ContainsFunc(f.Configuration().Servers, func(s raft.Server) bool { return s.ID == id && s.Address == to })
}

// leadership is what the transport knows of the last term in which this node has led. It is safe for concurrent use.
type leadership struct {
	mu   sync.Mutex // guards the rest
	term uint64
	// targets are the servers to which this node has tried to transfer its leadership. Requests to them are not repeated for the rest
	// of the term: a transfer can wait for the replication to its target without a timeout, and Raft refuses all changes meanwhile.
	targets []raft.ServerID
}

// sends records the term of a request of this node's Raft.
func (l *leadership) sends(term uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if term > l.term {
		l.term, l.targets = term, nil
	}
}

func (l *leadership) transferTo(id raft.ServerID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !slices.Contains(l.targets, id) {
		l.targets = append(l.targets, id)
	}
}

// repeats reports whether a request of a term may be repeated to a server.
func (l *leadership) repeats(id raft.ServerID, term uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return term == l.term && !slices.Contains(l.targets, id)
}
