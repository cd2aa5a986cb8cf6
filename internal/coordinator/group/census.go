package group

// Census counts the groups of one kind on this node.
type Census struct {
	Kind       Kind
	Groups     map[string]int // by Kafka's name of the state; each state of the kind is present
	Members    int
	Rebalances int64 // since the node started; for consumer and share groups, steps that raised the group epoch
}

// states lists the states in which groups of each kind can be.
var states = [kinds][]string{
	KindClassic:  {Empty.String(), PreparingRebalance.String(), CompletingRebalance.String(), Stable.String()},
	KindConsumer: {"Empty", "Assigning", "Reconciling", "Stable"},
	KindShare:    {"Empty", "Stable"},
}

// Census counts the groups of the loaded partitions, for each kind. Like every request, it waits while an append waits for the disk.
func (c *Coordinator) Census() []Census {
	all := make([]Census, kinds)
	for k := range kinds {
		all[k] = Census{Kind: k, Groups: map[string]int{}, Rebalances: c.usage.rebalances[k].Load()}
		for _, state := range states[k] {
			all[k].Groups[state] = 0
		}
	}
	_ = c.eachMachine(func(m *machine) { // Positions reports whether partitions are missing
		m.walkVisible(func(g *group) {
			s, of := g.members.status(), &all[g.members.kind()]
			of.Groups[s.state]++
			of.Members += s.members
		})
	})
	return all
}
