package txn

// Count returns the number of transactional ids in the loaded partitions, without visiting them.
func (c *Coordinator) Count() (n int) {
	terms, _ := c.host.Terms() // List reports whether partitions are missing
	for _, term := range terms {
		term.With(func(m *machine) { n += len(m.txns) })
	}
	return n
}

// CountOpen returns the number of ids that a list of open transactions may have, and their length in all.
func (c *Coordinator) CountOpen() (n, idBytes int) {
	terms, _ := c.host.Terms()
	for _, term := range terms {
		term.With(func(m *machine) {
			n += len(m.active)
			for id := range m.active {
				idBytes += len(id)
			}
		})
	}
	return n, idBytes
}

// CountPartitions returns the number of partitions in the transaction of an id. It returns 0 if the
// id is not loaded on this node.
func (c *Coordinator) CountPartitions(id string) (n int) {
	term, err := c.host.Current(c.PartitionOf(id))
	if err != nil {
		return 0
	}
	term.With(func(m *machine) {
		if t := m.txns[id]; t != nil && t.status != nil {
			n = len(t.status.partitions)
		}
	})
	return n
}
