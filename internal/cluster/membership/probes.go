package membership

import (
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronik-io/chronik/internal/pause"
)

// probeEvery is the longest time for which a probe is held.
const probeEvery = time.Second

// errProbeDropped ends a probe that was held until this node no longer replicated to its server. It is no fault.
var errProbeDropped = errors.New("probe is no longer needed")

// probes holds back the empty requests by which Raft repeats its commit index every 50 to 100 ms, while a server is known to have it.
// They would be two thirds of Raft's traffic. A longer CommitTimeout would instead delay each new claim. It is safe for concurrent use.
type probes struct {
	mu       sync.Mutex             // guards the rest
	last     uint64                 // the index that was stored last
	current  map[raft.ServerID]bool // the members that have accepted last as committed, since the last release
	released chan struct{}          // closed and replaced by release
}

func newProbes() *probes {
	return &probes{current: map[raft.ServerID]bool{}, released: make(chan struct{})}
}

// hold waits if req would tell the server nothing new. The caller then sends req, and calls accepted if the server accepts it.
func (p *probes) hold(id raft.ServerID, req *raft.AppendEntriesRequest, stop <-chan struct{}) (accepted func(), held bool) {
	p.mu.Lock()
	final := len(req.Entries) == 0 && p.last > 0 && req.PrevLogEntry == p.last && req.LeaderCommitIndex == p.last
	known, released := p.current[id], p.released
	p.mu.Unlock()
	if final && known {
		select {
		case <-released:
		case <-stop:
		case <-time.After(pause.UntilTick(probeEvery)):
		}
	}
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if final && released == p.released {
			p.current[id] = true
		}
	}, final && known
}

// stored records the end of the log. New entries must not wait behind a probe.
func (p *probes) stored(index uint64) {
	p.mu.Lock()
	p.last = index
	p.mu.Unlock()
	p.release()
}

// release sends the probes that are held, and the next one to each server.
func (p *probes) release() {
	p.mu.Lock()
	defer p.mu.Unlock()
	clear(p.current)
	close(p.released)
	p.released = make(chan struct{})
}

// probedStore reports new entries to probes.
type probedStore struct {
	*store
	probes *probes
}

func (s probedStore) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

func (s probedStore) StoreLogs(logs []*raft.Log) error {
	if len(logs) > 0 {
		s.probes.stored(logs[len(logs)-1].Index)
	}
	return s.store.StoreLogs(logs)
}

// Probe reports that a member may have restarted. If this node leads, that member then learns the claim as soon as it is back.
func (m *Membership) Probe() { m.transport.probes.release() }
