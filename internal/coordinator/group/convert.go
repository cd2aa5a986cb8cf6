package group

import (
	"fmt"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/group/classic"
	"github.com/chronik-io/chronik/internal/coordinator/group/consumer"
)

// A conversion may need several batches, of which a crash may keep only the first ones. The record of the classic group decides: as long as
// the log has it, the group is classic. So it is deleted after the records of the consumer group are written, and written before they are
// deleted.

// downgradeRetry is how long a group waits after it could not be stored as a classic one.
const downgradeRetry = 10 * time.Second

// upgrade returns a consumer group with the members of a classic one. Nothing changes before its first append.
func (m *machine) upgrade(g *group, from classicMembers) (*consumerMembers, error) {
	c := newConsumer(m, g.id)
	c.g = g
	if from.Size() > 0 {
		if err := c.adopt(from); err != nil {
			return nil, err
		}
	}
	c.prelude = tombstones(c.state.LiveRecords(nil), from)
	return c, nil
}

func (c *consumerMembers) adopt(from classicMembers) (err error) {
	switch {
	case !c.Settings().Upgrade:
		return fmt.Errorf("%w: it has members, and group.consumer.migration.policy forbids upgrades", consumer.ErrNotConvertible)
	case from.ProtocolType() != classic.ConsumerProtocol:
		return fmt.Errorf("%w: its members are not consumers", consumer.ErrNotConvertible)
	}
	s := from.Export()
	group := consumer.ClassicGroup{Generation: s.Generation, Protocol: s.Protocol}
	for _, m := range s.Members {
		group.Members = append(group.Members, consumer.ClassicMember{ID: m.ID, InstanceID: m.InstanceID, Client: consumer.Client(m.Client),
			SessionTimeout: m.SessionTimeout, RebalanceTimeout: m.RebalanceTimeout, Protocols: convertProtocols[consumer.Protocol](m.Protocols),
			Assignment: m.Assignment})
	}
	c.begin()
	c.state, err = consumer.FromClassic(c.g.id, c, group)
	return err
}

// install makes the result of upgrade the membership of its group, after its first append.
func (m *machine) install(c *consumerMembers) {
	if was := c.g.members; !was.unused() {
		m.log.Info("classic group converted to a consumer group", "group", c.g.id, "members", was.status().members)
	}
	m.keep(c.g)
	m.replaceMembers(c.g, c)
}

// downgrade makes the group classic if only classic members are left.
func (c *consumerMembers) downgrade() {
	if c.state.Len() > c.m.cfg.MaxGroupSize || c.Now().Before(c.downgradeAfter) {
		return
	}
	group, due := c.state.ToClassic()
	if !due {
		return
	}
	s := classic.Snapshot{Generation: group.Generation, Protocol: group.Protocol}
	for _, m := range group.Members {
		s.Members = append(s.Members, classic.Member{ID: m.ID, InstanceID: m.InstanceID, Client: Client(m.Client), SessionTimeout: m.SessionTimeout,
			RebalanceTimeout: m.RebalanceTimeout, Protocols: convertProtocols[Protocol](m.Protocols), Assignment: m.Assignment})
	}
	to := newClassic(c.g)
	to.Import(s)
	if err := c.g.Write(tombstones(to.liveRecords(nil), c), nil); err != nil {
		to.close(err)
		c.downgradeAfter = c.Now().Add(downgradeRetry)
		c.m.log.Warn("cannot convert a consumer group to a classic group", "group", c.g.id, "error", err)
		return
	}
	c.m.log.Info("consumer group converted to a classic group", "group", c.g.id, "members", to.Size())
	c.m.replaceMembers(c.g, to)
	to.Rebalance("the members assign the partitions again")
}

// vacate makes an empty consumer group a classic one without a record.
func (m *machine) vacate(g *group) error {
	if err := g.Write(tombstones(nil, g.members), nil); err != nil {
		return err
	}
	m.replaceMembers(g, newClassic(g))
	return nil
}

// protocol is a classic.Protocol or a consumer.Protocol.
type protocol interface {
	~struct {
		Name     string
		Metadata []byte
	}
}

func convertProtocols[To, From protocol](from []From) []To {
	to := make([]To, len(from))
	for i, p := range from {
		to[i] = To(p)
	}
	return to
}
