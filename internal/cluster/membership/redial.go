package membership

import (
	"errors"
	"maps"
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
	heartbeat := req.PrevLogEntry == 0 && len(req.Entries) == 0 && req.LeaderCommitIndex == 0
	for {
		err := t.Transport.AppendEntries(id, to, req, resp)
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
		if !t.replicatesTo(id, to, req.Term) || t.transfers.tried(id, req.Term) {
			return err
		}
		*resp = raft.AppendEntriesResponse{} // it may have been decoded in part
	}
}

// replicatesTo reports whether this node leads in a term, and its latest configuration has the server at this address.
func (t *transport) replicatesTo(id raft.ServerID, to raft.ServerAddress, term uint64) bool {
	r := t.raft.Load()
	if r == nil || r.State() != raft.Leader || r.CurrentTerm() != term {
		return false
	}
	f := r.GetConfiguration() // does not wait for Raft's main loop
	return f.Error() == nil && slices.ContainsFunc(f.Configuration().Servers, func(s raft.Server) bool { return s.ID == id && s.Address == to })
}

// transfers records the servers to which this node has tried to transfer its leadership. Requests to them are not repeated for the rest
// of the term: a transfer can wait for the replication to its target without a timeout, and Raft refuses all changes meanwhile. It is
// safe for concurrent use.
type transfers struct {
	mu    sync.Mutex               // guards terms
	terms map[raft.ServerID]uint64 // only those of the last term with a transfer
}

func (x *transfers) add(id raft.ServerID, term uint64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.terms == nil {
		x.terms = map[raft.ServerID]uint64{}
	}
	maps.DeleteFunc(x.terms, func(_ raft.ServerID, t uint64) bool { return t < term })
	x.terms[id] = term
}

func (x *transfers) tried(id raft.ServerID, term uint64) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.terms[id] == term
}
