package consumersim

import (
	"fmt"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/group/assign"
	"github.com/chronik-io/chronik/internal/coordinator/group/consumer"
)

// otherOwner returns a client besides c that owns one of the partitions, unless it is a zombie or their topic is deleted.
func (w *world) otherOwner(c *client, partitions set) *client {
	partitions &= w.partitionsOf(topicNames)
	for _, o := range w.clients {
		if o != c && o.owned&partitions != 0 && !o.zombie() {
			return o
		}
	}
	return nil
}

func (w *world) checkOwners(c *client) {
	if o := w.otherOwner(c, c.owned); o != nil && !c.zombie() {
		w.fail("two owners: %s has %x, %s has %x", c.id, c.owned, o.id, o.owned)
	}
}

// checkTargets verifies that a target that counts as complete gives no partition to two members.
func (w *world) checkTargets(d consumer.Description) {
	var all set
	for _, m := range d.Members {
		if all&setOf(m.Target) != 0 && d.State != consumer.Assigning {
			w.fail("the targets of epoch %d overlap", d.AssignmentEpoch)
		}
		all |= setOf(m.Target)
	}
}

func (w *world) clientOf(memberID string) *client {
	for _, c := range w.clients {
		if c.id == memberID {
			return c
		}
	}
	return nil
}

// checkRemoval verifies that a member's time was really up.
func (w *world) checkRemoval(r consumer.Removal, loadedAt time.Duration) {
	if r.Reason == "session timeout" {
		w.counts.SessionTimeouts++
		if silent := w.now - max(w.heard[r.MemberID], loadedAt); silent < sessionTimeout {
			w.fail("the session of %s ended after %v", r.MemberID, silent)
		}
		return
	}
	w.counts.RebalanceTimeouts++
	if c := w.clientOf(r.MemberID); c != nil && !c.stuck && w.now-max(c.troubled, w.troubled) > 2500*ms {
		w.fail("%s followed the protocol and was removed: %s", c.id, r.Reason)
	}
}

// unsettled returns why the group has not converged, or nothing.
func (w *world) unsettled() string {
	var owned, subscribed set
	classics := 0
	for _, c := range w.clients {
		mine := w.partitionsOf(c.subscribed())
		if !c.joined || c.zombie() || c.owned&^mine != 0 || c.owned != c.assigned || c.owned&owned != 0 {
			return fmt.Sprintf("%s owns %x, is assigned %x, subscribes to %x, joined: %v", c.id, c.owned, c.assigned, mine, c.joined)
		}
		owned, subscribed = owned|c.owned, subscribed|mine
		if c.classic {
			classics++
		}
	}
	if owned != subscribed {
		return fmt.Sprintf("partitions %x have no owner", subscribed&^owned)
	}
	d, modern := w.server.describe()
	switch {
	case !modern:
		return ""
	case len(d.Members) != len(w.clients) || d.State != consumer.Stable && d.State != consumer.Empty:
		return fmt.Sprintf("the group is %s with %d members for %d clients", d.State, len(d.Members), len(w.clients))
	case classics > 0 && classics == len(w.clients) && w.settings.Downgrade:
		return "the group has not become classic"
	case d.Assignor != w.favoriteAssignor():
		return "the assignor is " + d.Assignor
	}
	return ""
}

func (w *world) favoriteAssignor() string {
	votes := map[string]int{}
	for _, c := range w.clients {
		votes[c.assignor]++
	}
	if votes[assign.RangeName] > votes[assign.UniformName] {
		return assign.RangeName
	}
	return assign.UniformName
}

// converge waits until the group has been settled for so long that every member has sent a heartbeat and had its answer.
func (w *world) converge() {
	limit, settled := w.now+convergenceLimit, 0
	for settled < 4 && w.failure == "" {
		w.pass(heartbeatEvery / 2)
		settled++
		if why := w.unsettled(); why != "" {
			if settled = 0; w.now > limit {
				w.fail("no convergence: %s", why)
			}
		}
	}
}

// checkQuietEvents verifies that a failover and the restart of a static member change nothing.
func (w *world) checkQuietEvents() {
	before, modern := w.server.describe()
	if !modern || w.failure != "" {
		return
	}
	w.server.failover()
	w.pass(sessionTimeout + heartbeatEvery)
	if after, _ := w.server.describe(); fmt.Sprint(before) != fmt.Sprint(after) || w.unsettled() != "" {
		w.fail("a failover has changed the group from %+v to %+v. %s", before, after, w.unsettled())
	}
	i := slices.IndexFunc(w.clients, func(c *client) bool { return c.instance != "" && !c.classic })
	if i < 0 {
		return
	}
	w.counts.StaticRestarts++
	old, owned := w.clients[i], w.clients[i].owned
	old.stop(true)
	c := w.start(old.profile, 500*ms)
	w.pass(time.Second)
	if after, _ := w.server.describe(); after.Epoch != before.Epoch || c.owned != owned || !c.joined {
		w.fail("a static restart has moved the epoch from %d to %d, and the partitions from %x to %x", before.Epoch, after.Epoch, owned, c.owned)
	}
}
