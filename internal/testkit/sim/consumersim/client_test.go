package consumersim

import (
	"math/bits"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/group/assign"
	"github.com/chronik-io/chronik/internal/coordinator/group/consumer"
)

const requestTimeout = 600 * ms

// profile is the configuration of a client, which a restart keeps.
type profile struct {
	classic, cooperative bool
	instance             string
	topics               []string
	regex, assignor      string
	reportsAlways        bool // lists its partitions in every heartbeat
	repeats              bool // sends a lost request again as it was, instead of a full one
	twin                 bool // was started by mistake with the instance id of another client
}

var regexes = map[string][]string{"t[02]": {"t0", "t2"}, "t.*": topicNames}

func (w *world) newProfile() profile {
	p := profile{classic: w.chance(w.classicShare), cooperative: w.chance(0.6), reportsAlways: w.chance(0.4), repeats: w.chance(0.4)}
	if w.chance(0.35) {
		p.instance = name("i", w.next())
	}
	if !p.classic {
		p.assignor = pick(w, "", "", assign.RangeName, assign.UniformName)
	}
	p.subscribe(w)
	return p
}

func (p *profile) subscribe(w *world) {
	p.topics, p.regex = pick(w, topicNames, topicNames, topicNames[:1], topicNames[1:], topicNames[:2]), ""
	if !p.classic && w.chance(0.25) {
		p.topics, p.regex = pick(w, topicNames[:0], topicNames[1:2]), pick(w, "t[02]", "t.*")
	}
}

func (p *profile) subscribed() []string { return slices.Concat(p.topics, regexes[p.regex]) }

// client is one run of a consumer process. It has one request in flight, besides commits.
type client struct {
	profile
	w          *world
	id         string
	epoch      int32
	joined     bool // it has an assignment, and is not joining
	stopped    bool
	stuck      bool // it sends heartbeats, but neither revokes nor rejoins until it is fenced
	connection uint64
	turn       int // rises to cancel the request or the sleep in progress
	sleeping   bool

	owned, assigned set
	losses          [64]int       // how often it has given up each partition
	current         time.Duration // what it owns is covered by an answer to a request of this time
	troubled        time.Duration // its last network fault

	resubscribed, mustReport bool // not sent yet
}

func (w *world) start(p profile, delay time.Duration) *client {
	c := &client{profile: p, w: w, connection: w.next()}
	w.clients = append(w.clients, c)
	if c.classic {
		c.sleep(delay, c.join)
	} else {
		c.id = name("m", w.next())
		c.sleep(delay, c.beat)
	}
	w.log("start %q %+v", c.id, p)
	c.commitLater()
	return c
}

func (c *client) stop(gracefully bool) {
	w := c.w
	w.log("stop %s, gracefully: %v", c.id, gracefully)
	c.own(0)
	c.stopped = true
	c.turn++
	w.clients = slices.DeleteFunc(w.clients, func(o *client) bool { return o == c })
	switch {
	case !gracefully || c.id == "":
	case !c.classic:
		c.leave()
	case c.instance == "":
		c.send(func() { w.server.leave(consumer.Leaver{MemberID: c.id}) })
	}
}

func (c *client) resubscribe() {
	c.subscribe(c.w)
	c.resubscribed = true
	c.w.log("%s subscribes to %v %q", c.id, c.topics, c.regex)
}

// zombie reports whether the client may own partitions that it lost when it was removed.
func (c *client) zombie() bool {
	at, ok := c.w.removed[c.id]
	return ok && at >= c.current
}

func (c *client) own(next set) {
	for lost := uint64(c.owned &^ next); lost != 0; lost &= lost - 1 {
		c.losses[bits.TrailingZeros64(lost)]++
	}
	if c.owned != next {
		c.w.log("%s owns %x", c.id, next)
	}
	c.owned = next
	c.w.checkOwners(c)
}

// fenced gives up everything.
func (c *client) fenced() {
	c.own(0)
	c.assigned, c.epoch, c.joined, c.stuck = 0, 0, false, false
}

func (c *client) sleep(d time.Duration, then func()) {
	c.turn++
	turn := c.turn
	c.sleeping = true
	c.w.after(d, func() {
		if c.turn == turn {
			then()
		}
	})
}

// send delivers a request: soon, late or never.
func (c *client) send(serve func()) {
	w := c.w
	if !w.chance(w.faultRate) {
		w.after(w.upTo(10*ms), serve)
		return
	}
	c.troubled = w.now
	if era := w.era; w.chance(0.8) {
		w.after(w.upTo(3*time.Second), func() {
			if w.era == era {
				serve()
			}
		})
	}
}

// call sends a request. The server passes to answer what the client does with the response. Without one, the client connects again and
// calls lost.
func (c *client) call(timeout time.Duration, serve func(answer func(handle func())), lost func()) {
	w := c.w
	c.sleep(timeout, func() {
		c.connection, c.troubled = w.next(), w.now
		lost()
	})
	c.sleeping = false
	turn := c.turn
	answer := func(handle func()) {
		if w.chance(w.faultRate) {
			c.troubled = w.now
			return
		}
		w.after(w.upTo(10*ms), func() {
			if c.turn == turn {
				c.turn++
				handle()
			}
		})
	}
	c.send(func() { serve(answer) })
}

func (c *client) commitLater() {
	c.w.after(c.w.upTo(1200*ms), func() {
		if !c.stopped && c.w.now < faultyTime+sessionTimeout {
			c.commit(c.owned, c.w.upTo(pick(c.w, 10*ms, 3*time.Second)))
			c.commitLater()
		}
	})
}

// commit commits one of the partitions, and judges the outcome when the request arrives.
func (c *client) commit(partitions set, delay time.Duration) {
	w := c.w
	readmitted := c.zombie() && w.heard[c.id] >= w.removed[c.id] // its epoch is newer than its partitions
	if !c.joined || partitions == 0 || readmitted {
		return
	}
	i := w.rand.IntN(64)
	i = (i + bits.TrailingZeros64(bits.RotateLeft64(uint64(partitions), -i))) % 64
	partition, losses, conversions := set(1)<<i, c.losses[i], w.conversions
	r := consumer.Commit{MemberID: c.id, InstanceID: c.instance, Epoch: c.epoch, Transactional: w.chance(0.3), Partitions: partition.all}
	w.after(delay, func() {
		if partition&w.partitionsOf(topicNames) == 0 { // refused before it reaches the coordinator
			return
		}
		decided, err := w.server.commit(r)
		if !decided || conversions != w.conversions {
			return
		}
		if err != nil {
			if w.counts.CommitsRefused++; c.losses[i] == losses && !c.zombie() && w.removed[c.id] == 0 {
				w.fail("the commit of %s in epoch %d for its partition %x is refused: %v", r.MemberID, r.Epoch, partition, err)
			}
		} else if o := w.otherOwner(c, partition); o != nil {
			w.fail("the commit of %s in epoch %d for %x is accepted, but %s owns that", r.MemberID, r.Epoch, partition, o.id)
		} else if r.Epoch < c.epoch {
			w.counts.OldCommitsAccepted++
		}
	})
}
