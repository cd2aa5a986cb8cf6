package consumer

import "fmt"

// CheckCommit reports whether offsets may be committed (C14, C15). One partition that is refused refuses them all, as in Kafka.
func (g *Group) CheckCommit(c Commit) error {
	if c.Epoch < 0 && g.size == 0 || c.Transactional && c.Epoch == -1 && c.MemberID == "" && c.InstanceID == "" {
		return nil // an administrator, or a producer that does not name its consumer
	}
	m, err := g.find(c.MemberID, "")
	if err != nil {
		return err
	}
	if c.OldVersion && !c.Transactional && !m.classic() {
		return ErrOldCommitVersion
	}
	if c.Epoch < 0 || c.Epoch > m.current.epoch {
		return m.wrongEpoch(c.Epoch, c.Transactional)
	}
	if c.Epoch == g.assignmentEpoch() { // nothing was granted later
		return nil
	}
	for topic, index := range c.Partitions {
		if !g.mayCommit(m, c.Epoch, partition{topic, index}) {
			return m.wrongEpoch(c.Epoch, c.Transactional)
		}
	}
	return nil
}

func (g *Group) mayCommit(m *member, epoch int32, p partition) bool {
	owner := g.owners[p]
	if owner != m && epoch != m.current.epoch {
		return false
	}
	return owner == nil || owner.current.grantedIn(p) <= epoch
}

// grantedIn returns the epoch of a partition that the member holds.
func (c *current) grantedIn(p partition) int32 {
	epoch, ok := c.assigned.find(p)
	if !ok {
		epoch, _ = c.revoked.find(p)
	}
	return epoch
}

// CheckFetch reports whether offsets may be fetched. A request without member id and epoch always may.
func (g *Group) CheckFetch(memberID string, epoch int32) error {
	if memberID == "" && epoch < 0 {
		return nil
	}
	m, err := g.find(memberID, "")
	if err == nil && epoch != m.current.epoch {
		return m.wrongEpoch(epoch, false)
	}
	return err
}

// wrongEpoch returns the error that the sender understands: producers and classic members know only generations.
func (m *member) wrongEpoch(epoch int32, producer bool) error {
	err := ErrStaleEpoch
	if producer || m.classic() {
		err = ErrIllegalGeneration
	}
	return fmt.Errorf("%w: the request has %d, the member %d", err, epoch, m.current.epoch)
}
