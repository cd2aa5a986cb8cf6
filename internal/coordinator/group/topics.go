package group

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// topicView is an image that is replaced only when subscriptions may mean something else, not when leaders or in-sync replicas change.
type topicView struct {
	image func() *metadata.Image
	last  atomic.Pointer[metadata.Image] // nil before the first Apply
}

func (v *topicView) current() *metadata.Image {
	if im := v.last.Load(); im != nil {
		return im
	}
	return v.image()
}

// Apply handles a new metadata image: groups look at their topics again if these, or the permissions for them, may have changed. It does not
// block.
func (c *Coordinator) Apply(_, cur *metadata.Image, d *metadata.Delta) {
	topics := len(d.TopicsCreated)+len(d.TopicsDeleted)+len(d.TopicsRenamed) > 0 ||
		slices.ContainsFunc(d.Partitions, func(p metadata.PartitionChange) bool { return p.Old == nil })
	if topics || d.ACLs || len(d.Configs) > 0 || c.topics.last.Load() == nil { // the authorizer is a setting
		c.topics.last.Store(cur)
	}
	if topics {
		wake(c.changedWake)
	}
}

// TopicsChanged makes the committed offsets follow their topics into the trash and out of it, and drops those of topics that were deleted for
// good. If __consumer_offsets itself was deleted, it drops all groups. It does not block.
func (c *Coordinator) TopicsChanged(changes []statelog.TopicChange) {
	if slices.ContainsFunc(changes, func(t statelog.TopicChange) bool { return t.Deleted && t.Name == TopicName }) {
		c.host.TopicDeleted()
	}
	c.mu.Lock()
	c.changed = append(c.changed, changes...)
	c.mu.Unlock()
	wake(c.changedWake)
}

// followTopics passes the changes of topics to all machines.
func (c *Coordinator) followTopics(ctx context.Context) {
	c.mu.Lock()
	changes := c.changed
	c.changed = nil
	c.mu.Unlock()
	for _, partition := range c.host.Led() {
		_, err := c.host.Enter(ctx, partition, func(m *machine) { m.topicsChanged(changes) })
		if err != nil && len(changes) > 0 && !errors.Is(err, statelog.ErrNotCoordinator) {
			c.cfg.Logger.Warn("cannot move the offsets of changed topics before the partition is loaded", "partition", partition, "error", err)
		}
	}
}

// topicsChanged moves or drops the offsets of changed topics in all groups, and lets the groups look
// at their topics again. If topics were only created, it visits only the share groups.
func (m *machine) topicsChanged(changes []statelog.TopicChange) {
	if len(changes) > 0 && !m.followChanges(changes) {
		return
	}
	for _, s := range m.shares {
		s.topicsChanged()
	}
}

// followChanges passes each group the changes of the names that it uses. It reports false if the term has ended.
func (m *machine) followChanges(changes []statelog.TopicChange) (sameTerm bool) {
	byName := map[string][]int{} // indexes of changes
	for i := range changes {
		c := &changes[i]
		names := []string{c.Name, metadata.TrashName(c.ID)}
		if restored := m.image().ClientTopicByID(c.ID); restored != nil {
			names = append(names, restored.Name)
		}
		for _, name := range names {
			byName[name] = append(byName[name], i)
		}
	}
	var relevant []int
	return m.walk(func(g *group) bool {
		relevant = relevant[:0]
		for name := range g.offsets.Topics() {
			relevant = append(relevant, byName[name]...)
		}
		if g.members.status().members > 0 { // not every kind can list all that it subscribes to
			for i := range changes {
				relevant = append(relevant, i)
			}
		}
		slices.Sort(relevant)
		for _, i := range slices.Compact(relevant) {
			g.follow(&changes[i])
		}
		return true
	})
}

// follow applies the change of a topic to the group.
func (g *group) follow(c *statelog.TopicChange) {
	restored := g.Image().ClientTopicByID(c.ID)
	if restored != nil && g.members.subscribes(restored.Name) { // its members are at positions in another topic
		g.members.topicReplaced("topic " + restored.Name + " was restored")
	}
	if err := g.offsets.Follow(c); err != nil {
		g.m.log.Warn("cannot move the offsets of a changed topic", "group", g.id, "topic", c.Name, "error", err)
	}
}
