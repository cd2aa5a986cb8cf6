package replica

import (
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// updateChanged applies changes of leaders and ISRs to their replicas alone, so that the cost does not depend on the size of their topics.
// It skips the topics in whole, and returns them together with the others that need updateTopic. changes are ordered by topic. applying
// is held.
func (s *Set) updateChanged(im *metadata.Image, changes []metadata.PartitionChange, whole map[uuid.UUID]*metadata.Topic) map[uuid.UUID]*metadata.Topic {
	for len(changes) > 0 {
		t, n := changes[0].Topic, 1
		for n < len(changes) && changes[n].Topic == t {
			n++
		}
		some := changes[:n]
		changes = changes[n:]
		if whole[t.ID] != nil || !s.onlyRoles(im, t, some) {
			whole[t.ID] = t
			continue
		}
		for i := range some {
			if r := s.Get(t.ID, some[i].Partition); r != nil {
				s.updateRole(im, t, some[i].New, r)
			}
		}
	}
	return whole
}

// onlyRoles reports whether the changes of a topic leave its replicas, their logs and their throttles as they are.
func (s *Set) onlyRoles(im *metadata.Image, t *metadata.Topic, changes []metadata.PartitionChange) bool {
	s.mu.RLock()
	have := s.topics[t.ID]
	s.mu.RUnlock()
	if have == nil || len(have.partitions) != len(t.Partitions) || s.throttlesOf(im, t) != nil {
		return false
	}
	return !slices.ContainsFunc(changes, func(c metadata.PartitionChange) bool {
		r := have.partitions[c.Partition]
		return c.Old == nil || c.New.HasReplica(s.o.NodeID) != (r != nil) || r != nil && (r.log == nil || s.removed(r.log, c.New))
	})
}

// updateRole applies the state of a partition to a replica that has a log.
func (s *Set) updateRole(im *metadata.Image, t *metadata.Topic, p *metadata.Partition, r *Replica) {
	follows, err := s.applyState(im, t, p, r)
	if err != nil {
		s.offline = true
		s.log.Error("cannot apply the metadata to a replica", "topic", t.Name, "error", err)
	}
	if follows {
		s.announce(r)
	}
}

// applyState gives a replica the state of its partition in an image; see Replica.update.
func (s *Set) applyState(im *metadata.Image, t *metadata.Topic, p *metadata.Partition, r *Replica) (follows bool, err error) {
	r.urgent.Store(uint32(urgencyOf(t.Name, p)))
	if r.log != nil && r.log.Fault() != nil {
		r.noteFault() // before it takes its role
	}
	if t.Mirror != nil {
		r.keepAfterCutOver(t.Mirror)
		s.mirrorsChanged = true
	}
	r.setHead(im.Head(t.ID, r.id.Partition))
	follows, err = r.update(NewView(im, t.Name, p), s.registered && !s.isolated && p.Leader == s.o.NodeID)
	if im.Store() != nil && r.log != nil {
		r.log.SetLeading(r.Leads()) // an isolated leader would not learn that tiering has begun, and apply the wrong retention
	}
	return follows, err
}
