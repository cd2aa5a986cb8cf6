package classic

// MemberBytes returns the length of the strings and assignments that Describe returns for the members.
func (g *Group) MemberBytes() (n int) {
	for _, m := range g.members {
		n += len(m.id) + len(m.instanceID) + len(m.client.ID) + len(m.client.Host)
		n += len(m.metadata(g.protocol)) + len(m.assignment)
	}
	return n
}
