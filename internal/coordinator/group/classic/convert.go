package classic

import "time"

// Snapshot is a group as it is handed to another kind of group, or taken from one. Its slices are read-only.
type Snapshot struct {
	Generation int32
	Protocol   string
	Members    []Member
}

// Member is a member of a Snapshot.
type Member struct {
	ID, InstanceID                   string
	Client                           Client
	SessionTimeout, RebalanceTimeout time.Duration
	Protocols                        []Protocol // of its latest join
	Assignment                       []byte     // the last that it was sent
}

// Export returns the members, whatever the state of the group.
func (g *Group) Export() Snapshot {
	s := Snapshot{Generation: g.generation, Protocol: g.protocol}
	for _, mem := range g.ordered() {
		s.Members = append(s.Members, Member{ID: mem.id, InstanceID: mem.instanceID, Client: mem.client, SessionTimeout: mem.sessionTimeout,
			RebalanceTimeout: mem.rebalanceTimeout, Protocols: mem.protocols, Assignment: mem.assignment})
	}
	return s
}

// Import makes a new group a stable group of consumers, whose sessions start now. The caller appends its LiveRecords, or closes it.
func (g *Group) Import(s Snapshot) {
	g.state, g.generation, g.protocol = Stable, s.Generation, s.Protocol
	assignments := make(map[string][]byte, len(s.Members))
	for _, m := range s.Members {
		assignments[m.ID] = m.Assignment
		g.adopt(&member{id: m.ID, instanceID: m.InstanceID, client: m.Client, sessionTimeout: m.SessionTimeout,
			rebalanceTimeout: m.RebalanceTimeout, protocols: m.Protocols, assignment: m.Assignment}, ConsumerProtocol)
	}
	g.refreshSubscribed()
	leader := g.leader
	g.leader = "" // no member has computed these assignments, so Restore starts a rebalance
	g.setStored(g.encode(assignments))
	g.leader = leader
}

// adopt adds a member that belongs to the current generation.
func (g *Group) adopt(mem *member, protocolType string) {
	g.add(mem, protocolType)
	g.watch(mem)
	g.recost(mem)
	g.touch(mem)
}
