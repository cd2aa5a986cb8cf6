package consumersim

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/group/consumer"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const protocol = "model"

func (c *client) caller() consumer.Caller {
	return consumer.Caller{MemberID: c.id, InstanceID: c.instance, Generation: c.epoch}
}

func (c *client) join() {
	w, sent := c.w, c.w.now
	if c.joined, c.resubscribed = false, false; !c.cooperative {
		c.own(0)
	}
	s := kmsg.ConsumerMemberMetadata{Version: 3, Topics: c.topics, Generation: c.epoch}
	for _, t := range w.byName(c.owned) {
		s.OwnedPartitions = append(s.OwnedPartitions, kmsg.ConsumerMemberMetadataOwnedPartition(t))
	}
	r := consumer.JoinRequest{MemberID: c.id, InstanceID: c.instance, ProtocolType: consumer.ProtocolType, RequireKnownMember: true,
		Protocols: []consumer.Protocol{{Name: protocol, Metadata: s.AppendTo(nil)}}, SessionTimeout: sessionTimeout,
		RebalanceTimeout: rebalanceTimeout, Connection: c.connection}
	timeout := requestTimeout
	if _, modern := w.server.describe(); !modern {
		timeout += rebalanceTimeout // shortcut: real clients always wait that long, and would lose their sessions after each lost join
	}
	c.call(timeout, func(answer func(func())) {
		w.server.join(&r, func(result consumer.JoinResult, err error) {
			w.log("join %q connection %d: %+v, %v", r.MemberID, r.Connection, result, err)
			answer(func() { c.joinAnswered(result, err, sent) })
		})
	}, c.join)
}

func (c *client) joinAnswered(result consumer.JoinResult, err error, sent time.Duration) {
	switch {
	case errors.Is(err, consumer.ErrMemberIDRequired):
		c.id = result.MemberID
		c.join()
	case err != nil:
		c.rejoin(err)
	default:
		c.id, c.epoch = result.MemberID, result.Generation
		c.sync(sent)
	}
}

func (c *client) rejoin(err error) {
	delay := 20 * ms
	switch {
	case errors.Is(err, consumer.ErrRebalanceInProgress), errors.Is(err, errUnavailable):
	case errors.Is(err, consumer.ErrGroupFull), errors.Is(err, consumer.ErrUnknownMember), errors.Is(err, consumer.ErrFencedInstance),
		errors.Is(err, consumer.ErrIllegalGeneration):
		c.fenced()
		c.id, delay = "", 500*ms
	default:
		c.w.fail("%s was refused: %v", c.id, err)
	}
	c.sleep(c.w.upTo(delay), c.join)
}

func (c *client) sync(joinSent time.Duration) {
	w, caller := c.w, c.caller()
	c.call(requestTimeout, func(answer func(func())) {
		w.server.sync(caller, func(assigned set, err error) {
			w.log("sync %+v: %x, %v", caller, assigned, err)
			answer(func() {
				if err != nil {
					c.rejoin(err)
				} else {
					c.synced(assigned, joinSent)
				}
			})
		})
	}, c.join)
}

func (c *client) synced(assigned set, joinSent time.Duration) {
	if c.assigned = assigned; c.owned&^assigned == 0 {
		c.current, c.joined = joinSent, true
		c.resubscribed = c.resubscribed || c.zombie() // removed in the instant of its join: only another one shows that it is current
		c.own(assigned)
		c.sleep(c.w.upTo(heartbeatEvery), c.classicBeat)
		return
	}
	c.sleep(c.w.upTo(500*ms), func() {
		c.own(assigned)
		c.join()
	})
}

func (c *client) classicBeat() {
	if c.resubscribed {
		c.join()
		return
	}
	w, caller := c.w, c.caller()
	c.call(requestTimeout, func(answer func(func())) {
		w.server.classicHeartbeat(caller, func(err error) {
			answer(func() { c.beatAnswered(err) })
		})
	}, c.classicBeat)
}

func (c *client) beatAnswered(err error) {
	rebalance := errors.Is(err, consumer.ErrRebalanceInProgress)
	if err == nil || errors.Is(err, errUnavailable) || rebalance && c.stuck {
		c.sleep(heartbeatEvery, c.classicBeat)
		return
	}
	c.w.log("heartbeat %s: %v", c.id, err)
	if !rebalance && !c.zombie() {
		c.w.fail("%s followed the protocol and was refused: %v", c.id, err)
	}
	c.rejoin(err)
}

// byName returns the existing partitions of a set as the classic protocol names them.
func (w *world) byName(s set) (topics []kmsg.ConsumerMemberAssignmentTopic) {
	a := s.assignment()
	for _, name := range topicNames {
		if id, _ := w.topic(name); a[id] != nil {
			topics = append(topics, kmsg.ConsumerMemberAssignmentTopic{Topic: name, Partitions: a[id]})
		}
	}
	return topics
}

func (w *world) named(topic string, indexes []int32) (s set) {
	id, n := w.topic(topic)
	for _, index := range indexes {
		if index < n {
			s |= bit(id, index)
		}
	}
	return s
}

func (w *world) decodeAssignment(b []byte) (s set) {
	var a kmsg.ConsumerMemberAssignment
	if err := a.ReadFrom(b); err != nil && len(b) > 0 {
		w.fail("assignment %x: %v", b, err)
	}
	for _, t := range a.Topics {
		s |= w.named(t.Topic, t.Partitions)
	}
	return s
}

// lead is the assignor of a classic leader. It deals the partitions in turn, and withholds those that another member still owns.
func (w *world) lead(subscriptions map[string][]byte) map[string][]byte {
	ids := slices.Sorted(maps.Keys(subscriptions))
	wants, owns, gets := make([]set, len(ids)), make([]set, len(ids)), make([]set, len(ids))
	for i, id := range ids {
		var s kmsg.ConsumerMemberMetadata
		if err := s.ReadFrom(subscriptions[id]); err != nil {
			w.fail("subscription of %s: %v", id, err)
		}
		wants[i] = w.partitionsOf(s.Topics)
		for _, t := range s.OwnedPartitions {
			owns[i] |= w.named(t.Topic, t.Partitions)
		}
	}
	turn := 0
	for id, index := range w.partitionsOf(topicNames).all {
		for range ids {
			if turn = (turn + 1) % len(ids); wants[turn]&bit(id, index) != 0 {
				gets[turn] |= bit(id, index)
				break
			}
		}
	}
	assignments := map[string][]byte{}
	for i, id := range ids {
		for j := range ids {
			if j != i {
				gets[i] &^= owns[j]
			}
		}
		assignments[id] = (&kmsg.ConsumerMemberAssignment{Topics: w.byName(gets[i])}).AppendTo(nil)
	}
	return assignments
}
