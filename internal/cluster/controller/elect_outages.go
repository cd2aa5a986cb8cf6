package controller

import (
	"context"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/uuid"
)

// This file implements unclean.leader.election.enable (R9).

const (
	// UncleanAfter is how long a partition waits for an in-sync replica before another one is elected. Nodes that restart together do not
	// return at the same moment.
	UncleanAfter = 30 * time.Second
	// outagesEvery is the time between two checks, and outagesAtOnce bounds the partitions of one.
	outagesEvery  = time.Second
	outagesAtOnce = 5000
)

// Outages records for how long a controller has seen partitions without a leader. A new controller starts with a new one. It is owned by the
// caller of EndOutages.
type Outages struct {
	// After is the time to wait for an in-sync replica.
	After time.Duration

	last       time.Time
	clock      time.Duration // does not count pauses of this process, in which nodes could not return
	image      *metadata.Image
	partitions map[outageKey]*outage // bound: partitions
	brokers    map[int32]presence    // bound: registered brokers
}

type outageKey struct {
	topic                  uuid.UUID
	partition, leaderEpoch int32
}

type outage struct {
	since, retry time.Duration
	refusal      string // logged last
}

// presence is the state of a broker, and since when it has been seen in it.
type presence struct {
	epoch     int64
	inService bool
	since     time.Duration
}

// runOutages ends outages while this node is the controller.
func (c *Controller) runOutages(ctx context.Context) {
	tick := pause.NewTicker(outagesEvery)
	defer tick.Stop()
	o := Outages{After: UncleanAfter}
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if !c.leads.Load() {
			o = Outages{After: UncleanAfter}
			continue
		}
		c.report(0, c.EndOutages(ctx, &o), "", "cannot elect unclean leaders")
	}
}

// EndOutages checks the partitions once, and elects unclean leaders for those that allow it and have waited long enough.
func (c *Controller) EndOutages(ctx context.Context, o *Outages) error {
	im := c.log.Image()
	o.observe(im, c.now())
	var due []outageKey
	for t := range im.ClientTopics() {
		if len(o.partitions) == 0 || len(due) == outagesAtOnce {
			break
		}
		for n, p := range t.Partitions {
			if p.Leader == metadata.NoLeader && len(due) < outagesAtOnce && c.settings.allowsUnclean(im, t) && o.isDue(im, t, int32(n)) {
				due = append(due, outageKey{t.ID, int32(n), p.LeaderEpoch})
			}
		}
	}
	if len(due) == 0 {
		return nil
	}
	sizes := c.readDisks(ctx, im)
	var plans map[outageKey]UncleanPlan
	err := c.propose(ctx, "elect unclean leaders", func(d *draft) error {
		im := d.image()
		plans = map[outageKey]UncleanPlan{}
		for _, k := range due {
			t := im.ClientTopicByID(k.topic)
			if t == nil || !c.settings.allowsUnclean(im, t) || !o.isDue(im, t, k.partition) {
				continue
			}
			plan := planUnclean(im, sizes, TopicPartition{t.Name, k.partition})
			if plan.Err = plan.unattended(); plan.Err == nil {
				if !o.isSteady(im, plan.Leader) { // it has just returned, so others may be about to
					continue
				}
				if err := d.add(election(t, k.partition, plan.Leader, plan.Unclean)); err != nil {
					return err
				}
			}
			plans[k] = plan
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, k := range due {
		x := o.partitions[k]
		x.retry = o.clock + o.After/6 // asking all brokers is expensive
		if plan, ok := plans[k]; ok {
			c.logOutage(x, &plan)
		}
	}
	return nil
}

// allowsUnclean reports whether a topic gets unclean leaders without a command. As in Kafka, the log of transactions never does: without
// its last records, a transaction could be committed in some partitions and aborted in others.
func (sr *settingRules) allowsUnclean(im *metadata.Image, t *metadata.Topic) bool {
	if im.Cluster().MetadataVersion < metadata.EffectiveSettingsVersion || t.Name == metadata.TransactionsTopic {
		return false
	}
	if t.Internal && t.Name == metadata.ShareStateTopic { // its last records fence old leaders, and hold confirmed acknowledgements
		return false
	}
	return config.TopicBool(config.UncleanLeaderElection, sr.layers(im, t.Name))
}

// logOutage logs an election, or a new reason why there was none.
func (c *Controller) logOutage(x *outage, plan *UncleanPlan) {
	switch {
	case plan.Err == nil && plan.Unclean:
		c.logger.Warn("unclean leader elected: records that it lacks are lost", "topic", plan.Topic, "partition", plan.Partition, "leader", plan.Leader,
			"end_offset", plan.leading().End, "setting", config.UncleanLeaderElection)
	case plan.Err != nil && plan.Err.Error() != x.refusal:
		x.refusal = plan.Err.Error()
		c.logger.Warn("no unclean leader elected", "topic", plan.Topic, "partition", plan.Partition, "reason", x.refusal)
	}
}

// observe records the state of partitions and brokers. It includes partitions that allow no unclean election, which may change.
func (o *Outages) observe(im *metadata.Image, now time.Time) {
	if o.image != nil {
		o.clock += min(max(now.Sub(o.last), 0), 2*outagesEvery)
	}
	if o.last = now; im == o.image {
		return
	}
	partitions, brokers := map[outageKey]*outage{}, map[int32]presence{}
	for t := range im.ClientTopics() {
		for n, p := range t.Partitions {
			if p.Leader != metadata.NoLeader {
				continue
			}
			k := outageKey{t.ID, int32(n), p.LeaderEpoch}
			if partitions[k] = o.partitions[k]; partitions[k] == nil {
				partitions[k] = &outage{since: o.clock}
			}
		}
	}
	for b := range im.Brokers() {
		seen, ok := o.brokers[b.ID]
		if !ok || seen.epoch != b.Epoch || seen.inService != im.InService(b.ID) {
			seen = presence{b.Epoch, im.InService(b.ID), o.clock}
		}
		brokers[b.ID] = seen
	}
	o.image, o.partitions, o.brokers = im, partitions, brokers
}

// isDue reports whether a partition has waited long enough, has a live replica, and has no in-sync replica that is starting.
func (o *Outages) isDue(im *metadata.Image, t *metadata.Topic, n int32) bool {
	p := t.Partition(n)
	x := o.partitions[outageKey{t.ID, n, p.LeaderEpoch}]
	if x == nil || o.clock < x.retry || !slices.ContainsFunc(p.Replicas, im.InService) {
		return false
	}
	if o.clock-x.since < o.After {
		return false
	}
	return !slices.ContainsFunc(slices.Concat(p.ISR, p.ELR), func(id int32) bool { return !o.isSteady(im, id) })
}

// isSteady reports whether a broker has neither registered nor entered or left service for the time to wait.
func (o *Outages) isSteady(im *metadata.Image, id int32) bool {
	seen, b := o.brokers[id], im.Broker(id)
	return b == nil || b.Epoch == seen.epoch && im.InService(id) == seen.inService && o.clock-seen.since >= o.After
}
