package controller

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/placement"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// stalledAfter is how long a copy may make no progress before it is reported.
const stalledAfter = 10 * time.Second

// Progress is the progress of a running operation.
type Progress struct {
	// Moving is the number of partitions that are being reassigned or rebuilt. Waiting is the number of moves that have not started or, for
	// a drain, of leaderships left to move.
	Moving, Waiting int
	// WaitsFor is the operation whose moves start before the waiting ones, 0 if there is none.
	WaitsFor int64
	// LeftBytes is the number of bytes left to copy.
	LeftBytes int64
	// Leaders is the number of partitions that the operation's node leads.
	Leaders int
	// Blocked is the reason why parts of the goal cannot be reached now, "" if there is none.
	Blocked string
	// Note says what the operation leaves out. It ends nevertheless.
	Note    string
	Stalled []Stalled
}

// Stalled is a replica that makes no progress.
type Stalled struct {
	TopicPartition
	Broker int32
	Reason string
}

// copies records when the replicas that are being copied last grew. It is rebuilt by each controller.
type copies struct {
	mu  sync.Mutex // guards all
	all map[replicaKey]growth
}

// growth is the size of a replica and the time at which it last changed.
type growth struct {
	bytes int64
	since time.Time
}

// observe records the sizes of all replicas that are being copied, and forgets the others.
func (c *copies) observe(im *metadata.Image, d *disks, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	next := map[replicaKey]growth{}
	for t := range im.Topics() {
		for n, p := range t.Partitions {
			if !isCopied(im, p) {
				continue
			}
			for _, id := range p.Replicas {
				if !p.Reassigning() && p.InISR(id) {
					continue
				}
				k := replicaKey{t.ID, int32(n), id}
				g, ok := c.all[k]
				if bytes := d.replica(t.ID, int32(n), id); !ok || bytes != g.bytes {
					g = growth{bytes, now}
				}
				next[k] = g
			}
		}
	}
	c.all = next
}

// still returns the time since a replica last grew.
func (c *copies) still(topic uuid.UUID, n, broker int32, now time.Time) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if g, ok := c.all[replicaKey{topic, n, broker}]; ok {
		return now.Sub(g.since)
	}
	return 0
}

// OperationProgress returns the operations in this node's image, and the progress of those that are running, by their ids. Only the
// controller knows which copies make no progress.
func (c *Controller) OperationProgress(ctx context.Context) ([]*metadata.Operation, map[int64]Progress) {
	im := c.log.Image()
	running := map[int64]Progress{}
	if !slices.ContainsFunc(im.Operations(), isRunning) {
		return im.Operations(), running
	}
	d := c.readDisks(ctx, im)
	c.copies.observe(im, d, c.now())
	s := decideStep(im, d, c.Healing.state(im), c.nowMs())
	for _, o := range im.Operations() {
		if isRunning(o) {
			running[o.ID] = c.progress(im, d, &s, o)
		}
	}
	return im.Operations(), running
}

// progress returns the progress of one operation. s is its next step, which has not been taken.
func (c *Controller) progress(im *metadata.Image, d *disks, s *step, o *metadata.Operation) Progress {
	var p Progress
	if o.Kind == metadata.OperationRemoveNode || o.Kind == metadata.OperationDrain {
		for t := range im.Topics() {
			for _, q := range t.Partitions {
				if q.Leader == o.Node {
					p.Leaders++
				}
			}
		}
	}
	goal, moves := goalOf(o.Kind)
	if o.Kind == metadata.OperationDrain {
		p.Waiting = len(decideDrain(im, nil))
	}
	if !moves {
		return p
	}
	first := s.planned
	if first >= 0 && first != goal && goal != placement.Heal { // the step may not have planned this goal, because another one comes first
		s = new(emptyStep())
		s.plan(im, d, goal)
	}
	if goal == placement.Heal {
		p.Blocked = s.heal.blocked
		p.Note = s.heal.note
	} else if refusal := s.blocked[goal]; refusal != nil {
		p.Blocked = refusal.Error()
	} else if id, waits := awaitedObserver(im, o.Node); waits && o.Kind == metadata.OperationRemoveNode {
		p.Blocked = fmt.Sprintf("node %d is a voter, and node %d, which would take its place, is down; start it, add a node, or run: chronikctl cluster remove-node %d --force", o.Node, id, id)
	}
	if s.planned == goal {
		p.Waiting, p.LeftBytes = len(s.moves)+s.later, s.movesBytes+s.laterBytes
		if first != goal {
			p.WaitsFor = runningFor(im, first)
		}
	}
	if o.Kind == metadata.OperationRemoveNode { // the plan omits what is blocked, and includes the moves for other leaving nodes
		p.LeftBytes = staying(im, d, o.Node)
	}
	own := movesOf(im, o)
	for t := range im.Topics() {
		for n, q := range t.Partitions {
			tp := TopicPartition{t.Name, int32(n)}
			rebuilt := o.Kind == metadata.OperationRepair && slices.ContainsFunc(q.Replicas, func(id int32) bool { return (o.Node < 0 || o.Node == id) && !q.InISR(id) })
			mine := rebuilt || slices.Contains(own, tp)
			if mine || q.Reassigning() && o.Kind != metadata.OperationRemoveNode && o.Kind != metadata.OperationHeal { // the others end only after all reassignments
				if broker, reason := c.stalled(im, d, t, int32(n), q); reason != "" {
					p.Stalled = append(p.Stalled, Stalled{TopicPartition{t.Label(), tp.Partition}, broker, reason})
				}
			}
			if !mine {
				continue
			}
			p.Moving++
			for _, id := range q.Replicas {
				if !q.InISR(id) && (rebuilt || slices.Contains(q.Adding, id)) {
					p.LeftBytes += remaining(d, t.ID, int32(n), q, id)
				}
			}
		}
	}
	return p
}

// runningFor returns the latest running operation with a goal, 0 if there is none.
func runningFor(im *metadata.Image, goal placement.Goal) int64 {
	for _, o := range slices.Backward(im.Operations()) {
		if g, moves := goalOf(o.Kind); moves && g == goal && isRunning(o) {
			return o.ID
		}
	}
	return 0
}

// staying returns the bytes of a broker's replicas that no reassignment removes yet, as far as they are known.
func staying(im *metadata.Image, d *disks, broker int32) (bytes int64) {
	for t := range im.Topics() {
		for n, p := range t.Partitions {
			if p.HasReplica(broker) && !slices.Contains(p.Removing, broker) {
				bytes += max(d.size(t.ID, int32(n), p), 0)
			}
		}
	}
	return bytes
}

// stalled returns the broker that the copy of a partition is waiting for, and the reason why the copy is stalled, or "" if it is not.
func (c *Controller) stalled(im *metadata.Image, d *disks, t *metadata.Topic, n int32, p *metadata.Partition) (int32, string) {
	if p.Leader == metadata.NoLeader {
		return p.Replicas[0], "the partition has no leader"
	}
	for _, id := range p.Replicas {
		if p.InISR(id) || slices.Contains(p.Removing, id) {
			continue
		}
		if !im.InService(id) {
			return id, fmt.Sprintf("node %d is down", id)
		}
		still := c.copies.still(t.ID, n, id, c.now())
		if still < stalledAfter {
			return id, ""
		}
		if remaining(d, t.ID, n, p, id) > 0 {
			return id, fmt.Sprintf("node %d has received nothing from node %d for %s", id, p.Leader, still.Round(time.Second))
		}
		return id, fmt.Sprintf("node %d has the data, and is not in sync with node %d yet", id, p.Leader)
	}
	if !p.Reassigning() || c.copies.still(t.ID, n, p.Replicas[0], c.now()) < stalledAfter {
		return p.Leader, ""
	}
	if _, next := endReassignment(im, t, n, p); next != metadata.NoLeader {
		return p.Leader, fmt.Sprintf("node %d has not handed the partition over to node %d yet", p.Leader, next)
	}
	return p.Leader, "fewer replicas are in sync than before; it ends when they are back"
}

// goalOf returns the goal for which the moves of an operation are planned, and false if it moves no replicas.
func goalOf(kind metadata.OperationKind) (placement.Goal, bool) {
	switch kind {
	case metadata.OperationRemoveNode:
		return placement.Vacate, true
	case metadata.OperationRepair:
		return placement.Restore, true
	case metadata.OperationRebalance:
		return placement.Rebalance, true
	case metadata.OperationHeal:
		return placement.Heal, true
	}
	return 0, false
}
