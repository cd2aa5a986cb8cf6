package zones

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/tools/health"
)

const (
	diskBytes      = 1 << 30
	healPartitions = 8
	partitionBytes = 4 << 20
	copyRate       = 10_000 // bytes per second: a copy outlasts the test
)

// healing is a cluster with two nodes in each zone, in which a throttled heal copies the replicas of a dead node to the other node of its zone.
type healing struct {
	*rig
	topic             string
	dead, destination int32
	operation         int64
	moving            health.Partition // one that was being copied when the heal had started, from another node than the controller
}

func startHealing(t *testing.T) *healing {
	t.Helper()
	long(t)
	t.Parallel()
	const layout = "abcabc"
	dir := t.TempDir()
	for i := range layout {
		testcluster.Mount(t, filepath.Join(dir, fmt.Sprint("node", i+1)), "tmpfs", diskBytes)
	}
	h := &healing{rig: start(t, layout, testcluster.Options{Dir: dir, Config: "min_free_bytes = \"64MiB\"\n"})}
	h.topic = h.create(healPartitions)
	h.load.Fill(h.topic, partitionBytes)
	h.awaitPromise()
	zone := h.zoneOf[h.outside(h.zoneOf[h.awaitHealthy().Controller])[0]]
	h.dead, h.destination = h.inside(zone)[0], h.inside(zone)[1]
	h.throttle()
	h.do("config set %s follower.replication.throttled.replicas=* --yes", h.topic)
	h.do("config set cluster healing.delay.ms=10000 --yes")
	h.kill(h.dead)
	h.awaitCopy()
	return h
}

func (h *healing) throttle() {
	h.t.Helper()
	h.do("config set node/%d follower.replication.throttled.rate=%d --yes", h.destination, copyRate)
}

func (h *healing) release() {
	h.t.Helper()
	h.do("config set node/%d follower.replication.throttled.rate=%d --yes", h.destination, diskBytes)
}

// awaitCopy waits until a heal runs, and the destination has a part of a partition.
func (h *healing) awaitCopy() {
	h.t.Helper()
	h.await(fmt.Sprintf("a heal that copies from node %d to node %d", h.dead, h.destination), func(s *health.Status) bool {
		o := slices.IndexFunc(s.Operations, func(o health.Operation) bool { return o.Kind == "heal" && o.Node == h.dead })
		n := slices.IndexFunc(s.Nodes, func(n health.Node) bool { return n.ID == h.destination })
		p := slices.IndexFunc(s.Partitions, func(p health.Partition) bool {
			return n >= 0 && p.Leader != s.Controller && slices.Contains(p.Adding, h.destination) && s.Nodes[n].Sizes[p.Topic][p.Partition] > 0
		})
		if o < 0 || p < 0 {
			return false
		}
		h.operation, h.moving = s.Operations[o].ID, s.Partitions[p]
		return true
	})
	h.logf("operation %d heals node %d", h.operation, h.dead)
}

// awaitEnd waits until the heal has ended, and returns it.
func (h *healing) awaitEnd() (o health.Operation) {
	h.t.Helper()
	h.retry("the end of the heal", func(ctx context.Context) error {
		all, err := h.tool.Operations(ctx, h.operation)
		if err != nil {
			return err
		}
		if len(all) != 1 || all[0].Running() {
			return fmt.Errorf("%+v", all)
		}
		o = all[0]
		return nil
	})
	h.logf("the heal is %s: %s", o.State, o.Detail)
	return o
}

// awaitRest waits until nothing moves and each partition is led, and returns the status and the dead node in it.
func (h *healing) awaitRest() (*health.Status, health.Node) {
	h.t.Helper()
	s := h.await("the end of all moves", func(s *health.Status) bool {
		return len(s.Operations) == 0 && len(s.Partitions) == healPartitions && !slices.ContainsFunc(s.Partitions, func(p health.Partition) bool {
			return p.Offline || len(p.Replicas) != len(zones) ||
				slices.ContainsFunc(h.running(p.Replicas), func(id int32) bool { return !slices.Contains(p.ISR, id) })
		})
	})
	i := slices.IndexFunc(s.Nodes, func(n health.Node) bool { return n.ID == h.dead })
	if i < 0 || s.Nodes[i].Leaving {
		h.t.Fatalf("node %d is no longer a member:\n%s", h.dead, describe(s))
	}
	return s, s.Nodes[i]
}

// finish lets the heal complete. Then it reads all records from the new replicas, and brings the dead node back.
func (h *healing) finish() {
	h.t.Helper()
	h.release()
	if o := h.awaitEnd(); o.State != "done" {
		h.t.Fatalf("the heal is not done: %+v", o)
	}
	s, _ := h.awaitRest()
	h.checkSpread(s)
	if slices.ContainsFunc(s.Partitions, func(p health.Partition) bool { return slices.Contains(p.Replicas, h.dead) }) {
		h.t.Fatalf("replicas remain on node %d:\n%s", h.dead, describe(s))
	}
	h.leadAll(h.destination, s)
	h.awaitAcks()
	h.load.Check(h.node(h.destination).Kafka)
	h.restart(h.dead)
	h.checkSpread(h.awaitHealthy())
}

// leadAll makes a node the leader of all partitions. It must be in sync for each.
func (h *healing) leadAll(id int32, s *health.Status) {
	h.t.Helper()
	admin := kadm.NewClient(h.tool.Kafka())
	var order kadm.AlterPartitionAssignmentsReq
	for _, p := range s.Partitions {
		i := slices.Index(p.Replicas, id)
		order.Assign(p.Topic, p.Partition, slices.Concat(p.Replicas[i:], p.Replicas[:i]))
	}
	h.retry("the new order of replicas", func(ctx context.Context) error {
		resp, err := admin.AlterPartitionAssignments(ctx, order)
		return errors.Join(err, resp.Error())
	})
	h.await(fmt.Sprintf("node %d to be preferred", id), func(s *health.Status) bool {
		return !slices.ContainsFunc(s.Partitions, func(p health.Partition) bool { return p.Replicas[0] != id })
	})
	h.electPreferred()
}

func TestZonesHealSurvivesAKill(t *testing.T) {
	for name, victim := range map[string]func(*healing) int32{
		"controller": func(h *healing) int32 {
			return h.await("a controller", func(s *health.Status) bool { return s.Controller > 0 }).Controller
		},
		"source":      func(h *healing) int32 { return h.moving.Leader },
		"destination": func(h *healing) int32 { return h.destination },
	} {
		t.Run(name, func(t *testing.T) {
			h := startHealing(t)
			id := victim(h)
			h.logf("kill node %d", id)
			h.kill(id)
			h.awaitFenced(id)
			h.await("the same heal without that node", func(s *health.Status) bool {
				return slices.ContainsFunc(s.Operations, func(o health.Operation) bool { return o.ID == h.operation })
			})
			h.restart(id)
			h.awaitAcks()
			h.finish()
		})
	}
}

func TestZonesHealYieldsToAFillingDestination(t *testing.T) {
	for name, free := range map[string]int64{"82 percent": diskBytes * 18 / 100, "full": 32 << 20} {
		t.Run(name, func(t *testing.T) {
			h := startHealing(t)
			disk := h.node(h.destination)
			disk.Leave(free)
			o := h.awaitEnd()
			s, dead := h.awaitRest()
			if o.State != "cancelled" || !dead.Cordoned || !slices.Contains(s.Partitions[h.moving.Partition].Replicas, h.dead) {
				t.Fatalf("want the heal cancelled, its moves undone and node %d cordoned: %+v\n%s", h.dead, o, describe(s))
			}
			h.awaitAcks()

			if err := os.Remove(filepath.Join(disk.Dir, testcluster.OtherFile)); err != nil {
				t.Fatal(err)
			}
			h.do("cluster uncordon %d", h.dead)
			h.awaitCopy()
			h.finish()
		})
	}
}

func TestZonesHealEndsWhenTheNodeReturns(t *testing.T) {
	h := startHealing(t)
	h.restart(h.dead)
	h.awaitEnd()
	s, returned := h.awaitRest()
	if returned.Cordoned || !slices.Contains(s.Partitions[h.moving.Partition].Replicas, h.dead) {
		t.Errorf("want node %d to keep partition %d, without a cordon:\n%s", h.dead, h.moving.Partition, describe(s))
	}
	h.checkSpread(h.awaitHealthy())
	h.awaitAcks()
	h.load.Check(h.node(h.dead).Kafka)
}
