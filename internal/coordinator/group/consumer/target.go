package consumer

import (
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/group/assign"
)

// Epoch returns the group epoch. It rises at least once for each rebalance.
func (g *Group) Epoch() int32 {
	if g.epoch == nil {
		return 0
	}
	return g.epoch.epoch
}

func (g *Group) assignmentEpoch() int32 {
	if g.assignment == nil {
		return 0
	}
	return g.assignment.epoch
}

func (g *Group) topicsHash() int64 {
	if g.epoch == nil {
		return 0
	}
	return g.epoch.topicsHash
}

// outdated reports whether the target belongs to an earlier group epoch.
func (g *Group) outdated() bool { return g.Epoch() > g.assignmentEpoch() }

func (g *Group) raiseEpoch() {
	g.put(key{kind: groupEpochKey}, &groupEpoch{epoch: g.Epoch() + 1, topicsHash: g.topicsHash()})
}

// assignedWithin reports whether the last assignment is younger than d. One from the future is not: the clock was set back.
func (g *Group) assignedWithin(d time.Duration) bool {
	if g.assignment == nil {
		return false
	}
	age := g.host.Now().UnixMilli() - g.assignment.timeMs
	return age >= 0 && age < d.Milliseconds()
}

// updateTarget notices changes of topics (C2), and computes the target if that is due (C3).
func (g *Group) updateTarget() {
	if g.checked != g.topicsVersion && !g.outdated() {
		if _, hash := g.subscribedTopics(); hash != g.topicsHash() {
			g.raiseEpoch()
		}
		g.checked = g.topicsVersion
	}
	if g.outdated() && g.mayCompute() {
		g.computeTarget()
	}
}

// mayCompute reports whether it is time for the assignor. After a refused step it pauses, or every heartbeat would run it.
func (g *Group) mayCompute() bool {
	if g.assignmentEpoch() > 0 && g.host.Now().Before(g.computeAfter) {
		return false
	}
	return g.urgent || !g.assignedWithin(g.host.Settings().AssignmentInterval)
}

// computeTarget stores the targets that change, and then the assignment epoch (C19).
func (g *Group) computeTarget() {
	counts, hash := g.subscribedTopics()
	if hash != g.topicsHash() {
		g.put(key{kind: groupEpochKey}, &groupEpoch{epoch: g.Epoch(), topicsHash: hash})
	}
	input := make([]assign.Member, 0, g.size)
	for _, m := range g.sorted() {
		if m.metadata != nil { // not removed in this step
			input = append(input, assign.Member{ID: m.id, InstanceID: m.metadata.instanceID, Topics: g.topicIDs(m.subscription),
				Target: m.targetPartitions()})
		}
	}
	for i, partitions := range assign.ByName(g.assignor())(input, counts) {
		if !assign.Equal(partitions, input[i].Target) {
			g.put(key{targetKey, input[i].ID}, &target{partitions: partitions})
		}
	}
	next := &assignmentEpoch{epoch: g.Epoch(), timeMs: g.host.Now().UnixMilli()}
	if len(counts) == 0 && g.size == 1 {
		next.timeMs = 0 // the first member need not wait again once its regular expression is resolved, or its topic exists
	}
	g.put(key{kind: assignmentEpochKey}, next)
	g.urgent, g.checked = false, g.topicsVersion
}

// assignor returns the assignor that most members name. The order of the settings breaks ties.
func (g *Group) assignor() string {
	best, most := assign.UniformName, -1
	for _, name := range g.host.Settings().Assignors {
		if g.votes[name] > most && assign.ByName(name) != nil {
			best, most = name, g.votes[name]
		}
	}
	return best
}

func (m *member) targetPartitions() assign.Assignment {
	if m.target == nil {
		return nil
	}
	return m.target.partitions
}
