package classic

// State returns the group's state.
func (g *Group) State() State { return g.state }

// SinceMs returns when the state last changed, in Unix milliseconds.
func (g *Group) SinceMs() int64 { return g.sinceMs }

// Generation returns the current generation.
func (g *Group) Generation() int32 { return g.generation }

// ProtocolType returns the protocol type of the members. It is empty if the group never had any.
func (g *Group) ProtocolType() string { return g.protocolType }

// Size returns the number of members.
func (g *Group) Size() int { return len(g.members) }

// Pending returns the number of member ids that were issued and have not joined yet.
func (g *Group) Pending() int { return len(g.pending) }

// KnowsSubscriptions reports whether the members are consumers whose subscriptions can be read.
func (g *Group) KnowsSubscriptions() bool {
	return g.protocolType == ConsumerProtocol && g.subscribedKnown
}

// Unused reports whether the group has neither members nor a record.
func (g *Group) Unused() bool {
	return g.state == Empty && len(g.members) == 0 && len(g.pending) == 0 && g.stored == nil
}

// Describe handles DescribeGroups.
func (g *Group) Describe() Description {
	d := Description{Group: g.id, State: g.state, ProtocolType: g.protocolType}
	if g.state == Stable {
		d.Protocol = g.protocol
	}
	for _, mem := range g.ordered() {
		md := MemberDescription{MemberID: mem.id, InstanceID: mem.instanceID, Client: mem.client}
		if g.state == Stable {
			md.Metadata, md.Assignment = mem.metadata(g.protocol), mem.assignment
		}
		d.Members = append(d.Members, md)
	}
	return d
}
