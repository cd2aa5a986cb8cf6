package membership

import (
	"fmt"

	"github.com/hashicorp/raft"
)

// Align takes one step that brings Raft's configuration closer to the given members, and waits until it is committed. done reports that
// nothing was left to do, or that this node does not lead. A node that does not answer should not become a voter here: reachable is asked
// first. This node itself is never changed; transfer the leadership first.
//
// New voters are added before old ones go, and unreachable ones go before reachable ones, so that the majority needs as few running members as
// possible on the way. A reachable voter stays for as long as the others lack a reachable majority.
func (m *Membership) Align(want []Member, reachable func(Member) bool) (done bool, err error) {
	if !m.Leading() {
		return true, nil
	}
	f := m.raft.GetConfiguration()
	if err := f.Error(); err != nil {
		return false, fmt.Errorf("read raft configuration: %w", err)
	}
	change, what := m.nextChange(f.Configuration(), want, reachable)
	if change == nil {
		return true, nil
	}
	if err := change().Error(); err != nil {
		return false, fmt.Errorf("%s: %w", what, err)
	}
	m.o.Logger.Info("raft configuration changed", "change", what)
	return false, nil
}

// nextChange returns the next change to the configuration, nil if there is none.
func (m *Membership) nextChange(have raft.Configuration, want []Member, reachable func(Member) bool) (change func() raft.IndexFuture, what string) {
	self := m.o.Self.serverID()
	servers := make(map[raft.ServerID]raft.Server, len(have.Servers))
	for _, s := range have.Servers {
		servers[s.ID] = s
	}
	wanted := make(map[raft.ServerID]bool, len(want))
	votes := make(map[raft.ServerID]bool, len(want))
	for _, w := range want {
		id, address := w.serverID(), encodeAddress(w)
		wanted[id], votes[id] = true, w.Voter
		s, known := servers[id]
		switch {
		case id == self:
		case w.Voter && (s.Suffrage != raft.Voter || !known || s.Address != address):
			if reachable(w) {
				return func() raft.IndexFuture { return m.raft.AddVoter(id, address, 0, applyTimeout) }, "add voter " + string(id)
			}
		case !w.Voter && known && s.Suffrage == raft.Voter: // see below
		case !w.Voter && (!known || s.Address != address):
			return func() raft.IndexFuture { return m.raft.AddNonvoter(id, address, 0, applyTimeout) }, "add observer " + string(id)
		}
	}
	remove := func(id raft.ServerID) (func() raft.IndexFuture, string) {
		return func() raft.IndexFuture { return m.raft.RemoveServer(id, 0, applyTimeout) }, "remove " + string(id)
	}
	switch id := dispensable(have, self, votes, reachable); {
	case wanted[id]:
		return func() raft.IndexFuture { return m.raft.DemoteVoter(id, 0, applyTimeout) }, "make observer " + string(id)
	case id != "":
		return remove(id)
	}
	for _, s := range have.Servers {
		if !wanted[s.ID] && s.Suffrage != raft.Voter {
			return remove(s.ID)
		}
	}
	return nil, ""
}

// dispensable returns the next voter that should not vote and can go now, "" if there is none.
func dispensable(have raft.Configuration, self raft.ServerID, votes map[raft.ServerID]bool, reachable func(Member) bool) (id raft.ServerID) {
	voters, up := 0, 0
	for _, s := range have.Servers {
		if s.Suffrage != raft.Voter {
			continue
		}
		voters++
		member, err := parseMember(s)
		surplus := !votes[s.ID] && s.ID != self
		switch {
		case s.ID == self || err == nil && reachable(member):
			if up++; surplus {
				id = s.ID
			}
		case surplus:
			return s.ID
		}
	}
	if up-1 <= (voters-1)/2 {
		return ""
	}
	return id
}
