package group

import (
	"context"
	"fmt"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/coordinator/group/consumer"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// ConsumerHeartbeat is a ConsumerGroupHeartbeat.
type ConsumerHeartbeat struct {
	Group string
	consumer.HeartbeatRequest
	// Access returns a function that reports whether the sender may see a topic, by the ACLs of that moment. It may be called after the
	// request has ended. Nil allows all topics.
	Access func() (sees func(topic string) bool)
}

// beat is the outcome of a heartbeat.
type beat struct {
	consumer.HeartbeatResult
	resolve *resolution // nil unless the member's regular expression has to be matched
}

// consumerSettings returns the settings of a consumer group, or ErrProtocolDisabled.
func (c *Coordinator) consumerSettings(group string) (config.ConsumerGroup, error) {
	im := c.cfg.Image()
	s := c.cfg.Settings(im, group).Consumer
	switch {
	case im.Cluster().MetadataVersion < metadata.ConsumerGroupVersion:
		return s, fmt.Errorf("%w: it needs metadata.version %d", ErrProtocolDisabled, metadata.ConsumerGroupVersion)
	case !s.Enabled:
		return s, fmt.Errorf("%w in group.coordinator.rebalance.protocols", ErrProtocolDisabled)
	}
	return s, nil
}

// ConsumerHeartbeat lets a member join a consumer group, stay in it or leave it. A classic group with that id is converted. Refusals are
// errors of this package or of package consumer.
func (c *Coordinator) ConsumerHeartbeat(ctx context.Context, r *ConsumerHeartbeat) (consumer.HeartbeatResult, error) {
	var none consumer.HeartbeatResult
	if err := c.checkConsumerHeartbeat(r); err != nil {
		return none, err
	}
	if err := c.checkRestored(); err != nil {
		return none, err
	}
	b, in, err := statelog.Call(ctx, c.host, c.PartitionOf(r.Group), c.cfg.CommitTimeout,
		func(m *machine, rep *statelog.Reply[beat]) { m.consumerHeartbeat(r, rep) })
	if err != nil {
		return none, in.ConfirmRefusal(ctx, err)
	}
	if b.resolve != nil {
		c.startResolving(in, b.resolve, r.Access)
	}
	if b.Assignment != nil || b.Epoch != r.Epoch { // R18; like a classic heartbeat, one without news succeeds anyway
		if err := in.Confirm(ctx); err != nil {
			return none, err
		}
	}
	return b.HeartbeatResult, nil
}

func (c *Coordinator) checkConsumerHeartbeat(r *ConsumerHeartbeat) error {
	settings, err := c.consumerSettings(r.Group)
	if err == nil {
		err = r.Validate(r.Group, settings.Assignors)
	}
	if err == nil && r.Regex != nil {
		err = checkRegexSize(*r.Regex)
	}
	return err
}

// consumerHeartbeat handles a valid ConsumerGroupHeartbeat. It answers when the membership is durable.
func (m *machine) consumerHeartbeat(r *ConsumerHeartbeat, rep *statelog.Reply[beat]) {
	c, err := m.consumerFor(r)
	if err != nil {
		answerDurable(m.lookup(r.Group), rep, beat{}, err)
		return
	}
	c.begin()
	res, err := c.state.Heartbeat(&r.HeartbeatRequest)
	if c.g.members != c {
		if err != nil { // nothing was appended, and the id is what it was
			rep.Answer(beat{}, err)
			return
		}
		m.install(c)
	}
	if err == nil && r.Epoch <= consumer.JoinEpoch {
		c.logMember(res)
	}
	b := beat{res, c.resolution(res.Regex)}
	c.end()
	m.afterWrite(c.lastWrite, func(failed error) {
		if failed != nil {
			b, err = beat{}, unavailable(failed)
		}
		rep.Answer(b, err)
	})
}

func (c *consumerMembers) logMember(res consumer.HeartbeatResult) {
	if res.Epoch < consumer.JoinEpoch {
		c.m.log.Info("member left", "group", c.g.id, "member", res.MemberID, "epoch", res.Epoch)
	} else {
		c.m.log.Info("member joined", "group", c.g.id, "member", res.MemberID, "epoch", res.Epoch)
	}
}

// consumerFor returns the membership that handles a heartbeat. For the first member it is a new one, which is not the group's yet.
func (m *machine) consumerFor(r *ConsumerHeartbeat) (*consumerMembers, error) {
	c, err := m.consumerOf(r.Group)
	if r.Epoch != consumer.JoinEpoch {
		return c, err
	}
	instance := ""
	if r.InstanceID != nil {
		instance = *r.InstanceID
	}
	g := m.lookup(r.Group)
	if c == nil || !c.state.Has(r.MemberID, instance) {
		if err := g.AdmitMember(typicalMemberBytes); err != nil {
			return nil, err
		}
	}
	if c != nil {
		return c, nil
	}
	if from, ok := g.members.(classicMembers); ok {
		return m.upgrade(g, from)
	}
	return nil, err
}

// DescribeConsumer returns the description of a consumer group, or ErrGroupNotFound.
func (c *Coordinator) DescribeConsumer(ctx context.Context, group string) (consumer.Description, error) {
	_, err := c.consumerSettings(group)
	if err == nil {
		err = checkGroupID(group, false)
	}
	if err != nil {
		return consumer.Description{}, err
	}
	return read(ctx, c, group, c.cfg.CommitTimeout, func(m *machine, rep *statelog.Reply[consumer.Description]) {
		var d consumer.Description
		members, err := m.consumerOf(group)
		if err == nil {
			d = members.state.Describe()
		}
		answerDurable(m.lookup(group), rep, d, err)
	})
}
