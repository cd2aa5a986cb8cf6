package consumersim

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/group/consumer"
)

func name(prefix string, n uint64) string { return prefix + strconv.FormatUint(n, 10) }

func optional(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

func (c *client) beat()     { c.heartbeat(c.request(c.epoch == consumer.JoinEpoch)) }
func (c *client) beatFull() { c.heartbeat(c.request(true)) }

// request returns the next heartbeat. Unless it is full, it contains only what has changed.
func (c *client) request(full bool) consumer.HeartbeatRequest {
	r := consumer.HeartbeatRequest{MemberID: c.id, Epoch: c.epoch, InstanceID: optional(c.instance), RebalanceTimeoutMs: -1}
	if full {
		r.RebalanceTimeoutMs, r.Assignor = int32(rebalanceTimeout.Milliseconds()), optional(c.assignor)
	}
	if regex := c.regex; full || c.resubscribed {
		r.Topics, r.Regex = c.topics, &regex
	}
	if full || c.mustReport || c.reportsAlways {
		r.Owned = c.owned.assignment()
	}
	c.resubscribed, c.mustReport = false, false
	return r
}

func (c *client) heartbeat(r consumer.HeartbeatRequest) {
	w, sent := c.w, c.w.now
	r.Connection = c.connection
	c.call(requestTimeout, func(answer func(func())) {
		w.server.heartbeat(&r, func(result consumer.HeartbeatResult, err error) {
			if w.trace != nil {
				w.log("heartbeat %s epoch %d connection %d owned %v: epoch %d, %v %x, %v", r.MemberID, r.Epoch, r.Connection, r.Owned != nil,
					result.Epoch, result.Assignment != nil, setOf(result.Assignment), err)
			}
			answer(func() {
				if err != nil {
					c.refused(err)
				} else {
					c.accepted(&r, result, sent)
				}
			})
		})
	}, func() {
		if c.repeats {
			c.heartbeat(r)
		} else {
			c.beatFull()
		}
	})
}

func (c *client) refused(err error) {
	w := c.w
	switch {
	case errors.Is(err, errUnavailable):
		c.sleep(w.upTo(100*ms), c.beatFull)
		return
	case errors.Is(err, consumer.ErrUnreleasedInstance):
		w.counts.Unreleased++
	case errors.Is(err, consumer.ErrGroupFull):
		w.counts.Full++
	case errors.Is(err, consumer.ErrNotConvertible) && strings.Contains(err.Error(), "max.size"):
	case !c.zombie():
		w.fail("%s followed the protocol and was refused: %v", c.id, err)
	}
	c.fenced()
	if c.twin {
		c.stop(false)
		return
	}
	c.sleep(w.upTo(500*ms), c.beat)
}

func (c *client) accepted(r *consumer.HeartbeatRequest, result consumer.HeartbeatResult, sent time.Duration) {
	c.epoch, c.joined = result.Epoch, true
	if r.Epoch == consumer.JoinEpoch && *r.Regex == "" {
		for id := range result.Assignment {
			if topic := c.w.topics[id[0]-1].name; !slices.Contains(r.Topics, topic) {
				c.w.fail("%s joined for %v and got %s", c.id, r.Topics, topic)
			}
		}
	}
	if result.Assignment != nil {
		c.apply(setOf(result.Assignment), sent)
	}
	if c.mustReport {
		result.Interval = ms
	}
	c.sleep(result.Interval, c.beat)
}

// apply takes new partitions at once, and gives up others after a while.
func (c *client) apply(assigned set, sent time.Duration) {
	changed := assigned != c.assigned
	if c.assigned = assigned; c.owned&^assigned == 0 {
		c.current, c.mustReport = sent, c.mustReport || changed
	} else if changed {
		c.w.after(c.w.upTo(pick(c.w, 20*ms, 500*ms)), c.revoke)
	}
	c.own(c.owned | assigned)
}

func (c *client) revoke() {
	if c.stopped || c.stuck || c.owned&^c.assigned == 0 {
		return
	}
	for i := range time.Duration(6) { // commits that the revocation overtakes
		c.commit(c.owned&^c.assigned, i*100*ms+c.w.upTo(100*ms))
	}
	c.own(c.owned & c.assigned)
	c.mustReport = true
	if c.sleeping {
		c.beatFull() // the answer has an assignment, so that a zombie is current again
	}
}

func (c *client) leave() {
	r := consumer.HeartbeatRequest{MemberID: c.id, Epoch: consumer.LeaveEpoch, InstanceID: optional(c.instance), RebalanceTimeoutMs: -1,
		Connection: c.connection}
	if c.instance != "" {
		r.Epoch = consumer.StaticLeaveEpoch
	}
	c.w.after(10*ms, func() { // behind the request in flight
		c.send(func() { c.w.server.heartbeat(&r, func(consumer.HeartbeatResult, error) {}) })
	})
}
