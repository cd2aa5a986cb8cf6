package share_test

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/group/assign"
	"github.com/chronik-io/chronik/internal/coordinator/group/share"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/uuid"
)

// This file holds the simulated members and administrators.

// client is a share consumer. It sends its subscription only until that is acknowledged, and does not repeat it after a timeout.
type client struct {
	w          *world
	id         string
	active     bool
	topics     []string
	unsent     bool
	epoch      int32
	join       int // world.joins when it got its epoch
	assignment assign.Assignment
	request    int // the number of the request whose answer it awaits
}

func (m *client) subscribe() {
	m.topics = nil
	for chosen, i := 1+m.w.rng.IntN(1<<len(topicNames)-1), 0; i < len(topicNames); i++ {
		if chosen&(1<<i) != 0 {
			m.topics = append(m.topics, topicNames[i])
		}
	}
	m.unsent = true
	m.beat()
}

func (m *client) start() {
	if !m.active {
		m.active, m.epoch, m.assignment = true, share.JoinEpoch, nil
		m.subscribe()
	}
}

// stop leaves the group, or only falls silent.
func (m *client) stop() {
	if m.active {
		m.active, m.request = false, 0
		if !m.w.fault(15) {
			m.send(&share.HeartbeatRequest{MemberID: m.id, Epoch: share.LeaveEpoch}, func(share.HeartbeatResult, int, error) {})
		}
	}
}

func (m *client) beatAfter(d time.Duration) {
	number := m.w.next()
	m.request = number
	m.w.after(d, func() {
		if m.request == number {
			m.beat()
		}
	})
}

func (m *client) beat() {
	if !m.active {
		return
	}
	r := &share.HeartbeatRequest{MemberID: m.id, Epoch: m.epoch}
	if m.unsent || m.epoch == share.JoinEpoch {
		r.Topics = m.topics
	}
	m.beatAfter(600 * ms)
	number := m.request
	m.send(r, func(result share.HeartbeatResult, join int, err error) {
		if m.request != number {
			return
		}
		switch {
		case errors.Is(err, share.ErrFencedEpoch) && join == m.join:
			m.w.fail("E3: %s is fenced at epoch %d", m.id, m.epoch)
		case errors.Is(err, share.ErrFencedEpoch) || errors.Is(err, share.ErrUnknownMember):
			m.epoch, m.assignment = share.JoinEpoch, nil
		case err == nil:
			if m.epoch, m.join, m.unsent = result.Epoch, join, m.unsent && r.Topics == nil; result.HasAssignment {
				m.assignment = result.Assignment
			}
			m.beatAfter(result.Interval)
		}
	})
}

func (m *client) send(r *share.HeartbeatRequest, answer func(result share.HeartbeatResult, join int, err error)) {
	w, c := m.w, m.w.leader
	w.transmit(time.Second, func() {
		c.input(func() {
			result, err := c.heartbeat(r)
			join := w.joins[m.id]
			c.confirmed(func() { w.transmit(time.Second, func() { answer(result, join, err) }) })
		})
	})
}

// heartbeat gives a heartbeat to the group, and checks the result.
func (c *coordinator) heartbeat(r *share.HeartbeatRequest) (share.HeartbeatResult, error) {
	w, known, number := c.w, c.g.Has(r.MemberID), c.w.next()
	result, err := c.g.Heartbeat(r)
	w.note("heartbeat %+v: %+v, %v", r, result, err)
	if err == nil || errors.Is(err, errRefused) && r.Epoch != share.LeaveEpoch {
		c.heard[r.MemberID] = w.now
	}
	if known != c.g.Has(r.MemberID) {
		w.joins[r.MemberID]++
	}
	if !known && c.g.Has(r.MemberID) {
		c.heard[r.MemberID] = w.now
		if c.request {
			w.fail("E14: %s has joined while offsets are changed", r.MemberID)
		}
	}
	if c.g.Members() > w.settings.MaxSize || known && errors.Is(err, share.ErrGroupFull) {
		w.fail("E6: %d members, and %v for %s", c.g.Members(), err, r.MemberID)
	}
	if errors.Is(err, share.ErrGroupFull) {
		w.counts["full groups"]++
	}
	if c.g.Members() > 0 && c == w.leader {
		w.lastUse = number
	}
	for _, id := range slices.SortedFunc(maps.Keys(result.Assignment), func(a, b uuid.UUID) int { return slices.Compare(a[:], b[:]) }) {
		t, partitions := w.topic(id), result.Assignment[id]
		if r.Topics != nil && !slices.Contains(r.Topics, t.Name) {
			w.fail("E2: %s subscribes to %v, and is assigned %s", r.MemberID, r.Topics, t.Name)
		}
		count := t.Partitions
		c.confirmed(func() { w.assigned(t, count, partitions, number) })
	}
	return result, err
}

// assigned checks partitions that a request has assigned when their topic had count partitions.
func (w *world) assigned(t *topic, count int32, partitions []int32, request int) {
	if t.addedFrom == 0 && t.deletion < request {
		t.addedFrom = count
	}
	for _, p := range partitions {
		k := key{t.ID, p}
		if _, ok := w.states.start(k); !ok && !t.gone {
			w.fail("E8: partition %d of %s is assigned without state", p, t.Name)
		}
		w.states.revoke(k, request)
		w.states.consume(k)
	}
}

// administer runs a reset or deletion. begun is called if the group accepts it, and done when it has succeeded.
func (c *coordinator) administer(call func(done func(error)) error, begun, done func()) {
	members := c.g.Members()
	was, answered := c.request, false
	err := call(func(err error) {
		c.w.note("answer: %v", err)
		if answered, c.request = true, false; err == nil {
			done()
		} else {
			c.w.counts["failed requests"]++
		}
	})
	if err != nil {
		return
	}
	if members > 0 || was {
		c.w.fail("E14: offsets are changed in a group with %d members, or twice at once", members)
	}
	c.request = !answered
	begun()
}

func (c *coordinator) reset(t *topic) {
	w, number := c.w, c.w.next()
	offsets := map[int32]int64{}
	for range 2 {
		offsets[w.rng.Int32N(t.Partitions)] = int64(number) * 1000
	}
	w.note("reset %v: %v", t.Topic, offsets)
	c.administer(func(done func(error)) error {
		return c.g.ResetOffsets([]share.Reset{{Topic: t.Topic, Offsets: offsets}}, done)
	}, func() {
		w.lastUse = number
		for p, offset := range offsets {
			w.states.allow(key{t.ID, p}, number, offset)
		}
	}, func() {
		c.confirmed(func() {
			w.counts["resets"]++
			for p := range t.Partitions {
				if offset, ok := offsets[p]; ok {
					w.states.expect(key{t.ID, p}, number, offset)
				}
			}
		})
	})
}

// deleteOffsets deletes the state of topics, and then the group if whole is set.
func (c *coordinator) deleteOffsets(ids []uuid.UUID, whole bool) {
	w, number := c.w, c.w.next()
	each := func(visit func(key)) {
		for _, id := range ids {
			for p := range w.topic(id).Partitions {
				visit(key{id, p})
			}
		}
	}
	w.note("delete %v, and the group: %v", ids, whole)
	c.administer(func(done func(error)) error { return c.g.DeleteOffsets(ids, done) }, func() {
		each(func(k key) {
			t := w.topic(k.topic)
			t.addedFrom, t.deletion = 0, number
			w.states.allow(k, number, deleted)
		})
	}, func() {
		c.confirmed(func() {
			w.counts["deletions"]++
			each(func(k key) { w.states.expect(k, number, deleted) })
		})
		if whole {
			w.after(0, func() { c.input(c.deleteGroup) })
		}
	})
}

// deleteGroup deletes the records of the group if it allows that, as the host does.
func (c *coordinator) deleteGroup() {
	var tombstones []statelog.Record
	for _, r := range slices.Backward(c.g.Live(nil)) {
		tombstones = append(tombstones, statelog.Record{Key: r.Key})
	}
	if len(tombstones) > 0 && c.g.CheckDelete() == nil && c.Append(tombstones) == nil {
		c.w.note("group deleted")
		c.w.counts["deleted groups"]++
		c.g = share.New(groupID, c)
	}
}
