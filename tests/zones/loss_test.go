package zones

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/testkit/rounds"
	"github.com/chronik-io/chronik/internal/testkit/stopwatch"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/tools/health"
)

const promised = 10 * time.Second // the longest outage after the loss of a zone

// Two of the three founders share a zone, so a vote must move before that zone may fail.
func TestLossOfTheFoundersZone(t *testing.T) {
	r := start(t, "aabc", testcluster.Options{})
	r.create(4)
	r.awaitPromise()
	began := time.Now()
	r.kill(r.inside("a")...)
	r.checkServesWithout("a", "killed", began)
}

func TestZonesFailAfterAHistory(t *testing.T) {
	long(t)
	h := &history{random: rand.New(rand.NewPCG(rounds.Seed(t), 0))}
	h.rig = start(t, "aaabbbccc", testcluster.Options{Proxied: true})
	h.create(9)
	h.challenge()
	steps := []func(){h.restartNode, h.createTopic, h.createWithoutZone, h.replaceNode, h.replaceWithoutZone}
	for _, i := range h.random.Perm(len(steps)) {
		h.awaitHealthy()
		steps[i]()
		h.challenge()
	}
	for _, fail := range []func(string){h.killZone, h.cutZone} {
		for _, zone := range zones { // in this order, each kind of fault meets the controller
			s := h.awaitHealthy()
			h.logf("node %d is the controller", s.Controller)
			h.checkSpread(s)
			h.electPreferred() // a zone that has just failed leads nothing
			h.awaitPromise()
			fail(zone)
		}
	}
	h.awaitHealthy()
	h.awaitAcks()
	h.load.Check(h.node(h.inside("c")[0]).Kafka)
}

// awaitPromise waits until the status says that any zone may fail.
func (r *rig) awaitPromise() {
	r.t.Helper()
	r.retry("a status by which any zone may fail", func(ctx context.Context) error {
		names, out, err := r.mayFail(ctx)
		if err == nil && !slices.Equal(names, zones) {
			err = fmt.Errorf("only %q may:\n%s", names, out)
		}
		return err
	})
}

// killZone kills the nodes of a zone, checks the rest of the cluster, and starts them again.
func (r *rig) killZone(zone string) {
	r.t.Helper()
	ids, began := r.running(r.inside(zone)), time.Now()
	r.kill(ids...)
	r.checkServesWithout(zone, "killed", began)
	r.restart(ids...)
}

// cutZone stops all data between a zone and the others, checks the rest of the cluster, and connects the zone again.
func (r *rig) cutZone(zone string) {
	r.t.Helper()
	began := time.Now()
	for _, a := range r.inside(zone) {
		for _, b := range r.outside(zone) {
			r.Net.Cut(int(a)-1, int(b)-1)
			r.Net.Cut(int(b)-1, int(a)-1)
		}
	}
	r.checkServesWithout(zone, "cut off", began)
	r.Net.Heal()
}

// checkServesWithout requires that every partition acknowledges records again after a zone has failed, and has all earlier ones.
func (r *rig) checkServesWithout(zone, how string, began time.Time) {
	r.t.Helper()
	r.logf("zone %s is %s: nodes %v", zone, how, r.inside(zone))
	r.awaitAcks()
	r.awaitFenced(r.inside(zone)...) // the controller must work too, and its reaction must not stop a partition
	r.awaitAcks()
	stopwatch.Limit(r.t, fmt.Sprintf("the longest outage with zone %s %s", zone, how), r.load.LongestGap(began), promised)
	r.load.Check(r.node(r.running(r.outside(zone))[0]).Kafka)
}

// history makes the seeded changes of an operator. Each leaves three members in each zone.
type history struct {
	*rig
	random *rand.Rand
}

func pick[T any](h *history, from []T) T { return from[h.random.IntN(len(from))] }

// challenge asks for the status without waiting for the cluster to settle, and fails one of the zones that may fail.
func (h *history) challenge() {
	h.t.Helper()
	first, fail := h.random.IntN(len(zones)), pick(h, []func(string){h.killZone, h.cutZone}) // whatever the status says, to keep the seed's order
	var names []string
	h.retry("a status", func(ctx context.Context) (err error) { names, _, err = h.mayFail(ctx); return err })
	h.logf("zones %q may fail", names)
	if len(names) > 0 {
		fail(names[first%len(names)])
	}
}

// restartNode stops or kills a node. The status must also be right while it is down.
func (h *history) restartNode() {
	id, clean := pick(h, h.inside(pick(h, zones))), h.random.IntN(2) == 0
	h.logf("restart node %d (clean stop: %v)", id, clean)
	if clean {
		h.each([]int32{id}, "stop", (*testcluster.Server).Stop)
	}
	h.kill(id)
	h.challenge()
	h.restart(id)
}

func (h *history) createTopic() {
	h.logf("create a topic")
	h.create(1 + h.random.Int32N(4))
}

func (h *history) createWithoutZone() {
	h.awaitPromise()
	ids := h.inside(pick(h, zones))
	h.logf("create a topic without nodes %v", ids)
	h.kill(ids...)
	h.awaitFenced(ids...)
	h.create(4)
	h.restart(ids...)
}

// grow adds a node to a zone, and returns an older one of that zone and the rest.
func (h *history) grow() (old int32, rest []int32) {
	zone := pick(h, zones)
	old = pick(h, h.inside(zone))
	h.logf("replace node %d in zone %s", old, zone)
	h.add(zone, pick(h, []string{"--wait", "--no-rebalance"}))
	h.awaitHealthy()
	return old, slices.DeleteFunc(h.inside(zone), func(id int32) bool { return id == old })
}

func (h *history) replaceNode() {
	old, _ := h.grow()
	h.do("cluster remove-node %d --yes", old)
	h.awaitRemoved(old)
}

// replaceWithoutZone starts a removal while the nodes that should get the replicas are down.
func (h *history) replaceWithoutZone() {
	old, rest := h.grow()
	h.awaitPromise()
	h.logf("remove it without nodes %v", rest)
	h.kill(rest...)
	h.awaitFenced(rest...)
	h.do("cluster remove-node %d --yes", old)
	h.awaitAcks()
	h.restart(rest...)
	h.awaitRemoved(old)
}

func (h *history) awaitRemoved(id int32) {
	h.t.Helper()
	h.await(fmt.Sprintf("the removal of node %d", id), func(s *health.Status) bool {
		return s.Controller > 0 && len(s.Operations) == 0 && !slices.ContainsFunc(s.Nodes, func(n health.Node) bool { return n.ID == id })
	})
	h.node(id).Kill()
	delete(h.zoneOf, id)
}
