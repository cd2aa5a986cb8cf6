package group

import (
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/coordinator/group/consumer"
	"github.com/chronik-io/chronik/internal/coordinator/group/offsets"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/uuid"
)

func init() {
	registerKind(KindConsumer, func(m *machine, id string) restorer { return newConsumer(m, id) }, consumer.KeyTypes()...)
}

// pauseGrace is how late a timeout may be noticed. A longer delay means that this process was paused, not that members were silent.
const pauseGrace = time.Second

// consumerMembers is the membership of a consumer group, and the consumer.Host of its state. A call that may change the state stands between
// begin and end.
type consumerMembers struct {
	m     *machine
	g     *group // nil while it is being loaded
	state *consumer.Group

	timer     statelog.Timer
	notBefore time.Time // the timer waits until then, after a pause of the process
	lastWrite int64     // number of the last append for the membership; heartbeats do not wait for commits
	// prelude precedes the first append: the records that convert the classic group.
	prelude        []statelog.Record
	downgradeAfter time.Time // after a conversion that could not be stored

	topicsOffset int64            // of the view in which the state last saw the topics
	resolved     map[string]int64 // by regular expression: the offset of the view against which it was last matched
	resolving    bool

	counted struct { // what end has last seen
		records, bytes, memory int64
		epoch                  int32
		members                int
	}
	emptySinceMs int64 // when the last member left; 0 if that was before this term
}

func newConsumer(m *machine, id string) *consumerMembers {
	c := &consumerMembers{m: m, topicsOffset: -1}
	c.state, c.timer.Fire = consumer.New(id, c), c.tick
	return c
}

// consumerOf returns the membership of a consumer group, or ErrGroupNotFound.
func (m *machine) consumerOf(id string) (*consumerMembers, error) {
	g := m.find(id)
	if g == nil {
		return nil, ErrGroupNotFound
	}
	if c, ok := g.members.(*consumerMembers); ok {
		return c, nil
	}
	return nil, fmt.Errorf("%w: it is a %s group, not a consumer group", ErrGroupNotFound, g.members.kind())
}

// Now implements consumer.Host.
func (c *consumerMembers) Now() time.Time { return c.m.journal.Now }

// Settings implements consumer.Host.
func (c *consumerMembers) Settings() config.ConsumerGroup { return c.g.settings().Consumer }

// NewMemberID implements consumer.Host.
func (c *consumerMembers) NewMemberID() string { return c.m.newID() }

// Topic implements consumer.Host.
func (c *consumerMembers) Topic(name string) (uuid.UUID, int32) {
	if t := c.m.view.ClientTopic(name); t != nil {
		return t.ID, int32(len(t.Partitions))
	}
	return uuid.UUID{}, 0
}

// Append implements consumer.Host. It refuses growth for which the budget has no room.
func (c *consumerMembers) Append(records []statelog.Record) error {
	_, _, memory := c.state.Size()
	if err := c.g.Admit(memory - c.counted.memory); err != nil {
		return err
	}
	if c.prelude != nil {
		records = slices.Concat(c.prelude, records)
	}
	if err := c.g.Write(records, nil); err != nil {
		return err
	}
	c.prelude, c.lastWrite = nil, c.g.lastWrite
	return nil
}

// begin fixes the topics that the state sees during one call.
func (c *consumerMembers) begin() {
	c.m.view = c.m.topics.current()
	if offset := c.m.view.Offset(); offset != c.topicsOffset {
		c.topicsOffset = offset
		c.state.TopicsChanged()
	}
}

// end follows up on a call of the state. Afterwards the group may be classic.
func (c *consumerMembers) end() {
	if epoch := c.state.Epoch(); epoch != c.counted.epoch {
		c.m.rebalanced(KindConsumer)
		if c.state.Len() == 0 && c.counted.members > 0 {
			c.emptySinceMs = c.m.journal.NowMs()
			c.m.log.Info("group is empty", "group", c.g.id, "epoch", epoch)
		}
	}
	c.recount()
	c.downgrade()
}

// recount brings the accounting and the timer up to date.
func (c *consumerMembers) recount() {
	records, bytes, memory := c.state.Size()
	n := &c.counted
	c.g.Account(records-n.records, bytes-n.bytes, memory-n.memory)
	n.records, n.bytes, n.memory, n.epoch, n.members = records, bytes, memory, c.state.Epoch(), c.state.Len()
	switch at, ok := c.state.Deadline(); {
	case !ok:
		c.m.journal.Timers.Cancel(&c.timer)
	case at.Before(c.notBefore):
		c.m.journal.Timers.Set(&c.timer, c.notBefore)
	default:
		c.m.journal.Timers.Set(&c.timer, at)
	}
}

// tick removes the members whose time is up. After a pause of this process they first get the lost time back.
func (c *consumerMembers) tick() {
	if late := c.Now().Sub(c.timer.Due()); late > pauseGrace {
		c.notBefore = c.Now().Add(min(late, c.Settings().SessionTimeout))
		c.recount()
		return
	}
	c.begin()
	defer c.end()
	removed, err := c.state.Tick()
	if err != nil {
		c.m.log.Warn("cannot remove members whose time is up", "group", c.g.id, "error", err)
	}
	for _, r := range removed {
		c.m.log.Info("member removed", "group", c.g.id, "member", r.MemberID, "why", r.Reason)
	}
}

func (c *consumerMembers) replay(key, value []byte) error { return c.state.Replay(key, value) }

func (c *consumerMembers) restore(g *group) membership {
	if c.unused() {
		return nil
	}
	c.g = g
	c.begin()
	if c.m.journal.Gaps {
		c.state.MissedRecords()
	}
	c.state.Loaded()
	c.recount()
	return c
}

func (c *consumerMembers) kind() Kind                      { return KindConsumer }
func (c *consumerMembers) subscribes(topic string) bool    { return c.state.Subscribes(topic) }
func (c *consumerMembers) subscriptions() iter.Seq[string] { return c.state.Subscriptions() }
func (c *consumerMembers) topicsChanged()                  {} // begin notices

func (c *consumerMembers) unused() bool {
	records, _, _ := c.state.Size()
	return records == 0
}

func (c *consumerMembers) status() status {
	return status{protocolType: consumer.ProtocolType, state: string(c.state.State()), members: c.state.Len(), empty: c.state.Len() == 0}
}

func (c *consumerMembers) liveRecords(into []statelog.Record) []statelog.Record {
	return c.state.LiveRecords(into)
}

func (c *consumerMembers) checkDelete() error {
	if c.state.Len() > 0 {
		return ErrGroupNotEmpty
	}
	return nil
}

func (c *consumerMembers) checkCommit(r *CommitRequest, inTransaction bool) error {
	return c.state.CheckCommit(consumer.Commit{MemberID: r.MemberID, InstanceID: r.InstanceID, Epoch: r.Generation, Transactional: inTransaction,
		OldVersion: r.BeforeEpochs, Partitions: func(yield func(uuid.UUID, int32) bool) {
			for i := range r.Offsets {
				if !yield(r.Offsets[i].TopicID, r.Offsets[i].Partition) {
					return
				}
			}
		}})
}

func (c *consumerMembers) checkFetch(memberID string, epoch int32) error {
	return c.state.CheckFetch(memberID, epoch)
}

// retention lets no offset expire while a regular expression may turn out to match its topic.
func (c *consumerMembers) retention() (offsets.Retention, bool) {
	if c.state.Len() == 0 {
		return offsets.Retention{SinceMs: c.emptySinceMs}, true
	}
	return offsets.Retention{}, !slices.ContainsFunc(c.state.Regexes(), func(regex string) bool {
		_, known := c.state.Resolved(regex)
		return !known
	})
}

func (c *consumerMembers) topicReplaced(why string) {
	c.begin()
	defer c.end()
	if err := c.state.RemoveAll(); err != nil {
		c.m.log.Warn("cannot remove the members of a group", "group", c.g.id, "why", why, "error", err)
		return
	}
	c.m.log.Info("all members removed", "group", c.g.id, "why", why)
}

func (c *consumerMembers) close(error) {
	c.m.journal.Timers.Cancel(&c.timer)
	n := &c.counted
	c.g.Account(-n.records, -n.bytes, -n.memory)
	n.records, n.bytes, n.memory = 0, 0, 0
}
