package placement

import (
	"cmp"
	"slices"
)

// DiskLimitPercent is the disk usage that a plan must not exceed, during or after its moves.
const DiskLimitPercent = 85

// Goal is the purpose of a plan.
type Goal int

// The goals of plans.
const (
	// Vacate moves all replicas away from the leaving nodes, live or not.
	Vacate Goal = iota
	// Restore adds replicas to the partitions that have fewer than their factor.
	Restore
	// Rebalance evens out bytes, replicas and preferred leaders, as after a node was added.
	Rebalance
	// Heal moves replicas away from one dead node where that is safe. It is the goal of PlanHeal, and not for Plan.
	Heal
)

// Node describes a node for planning.
type Node struct {
	Broker
	// Leaving nodes get no replicas.
	Leaving bool
	// Capacity and Used are bytes of the disk. A capacity of 0 is unknown, and the node gets no replicas.
	Capacity, Used int64
}

// Partition describes a partition for planning.
type Partition struct {
	Topic    string
	Number   int32
	Internal bool
	// Replicas are all replicas, the preferred leader first. Those in Removing leave when the reassignment in progress ends.
	Replicas, Removing []int32
	// Copying are the replicas that do not have all data yet: those being added, and those on a replaced disk.
	Copying []int32
	// Factor is the number of replicas that the partition should have, or 0 to keep the current number.
	Factor int
	// Size is the size of one replica in bytes, or negative if it is unknown. Partitions of unknown size are not moved.
	Size int64
	// BelowMinISR is set if fewer replicas are in sync than min.insync.replicas. Such a partition does not wait to keep a rack.
	BelowMinISR bool
	// Hold is the reason why PlanHeal must skip the partition, "" if the caller has none.
	Hold string
}

// Cluster is the input of a plan. Replicas on nodes that are not in Nodes are treated as if their node were down and leaving.
type Cluster struct {
	Nodes      []Node
	Partitions []Partition
}

// Move is a change of one partition's replicas.
type Move struct {
	Topic     string
	Partition int32
	// Replicas is the new list, the preferred leader first.
	Replicas []int32
	// Stage is 0 if the move can start at once. The moves of the next stage need space that those before them free, or partitions that are
	// being reassigned. All moves of a stage may run at the same time.
	Stage int
	// Remaining in Urgency is what the move copies, in bytes.
	Urgency
}

// Urgency decides which of several copies runs first.
type Urgency struct {
	Internal        bool  // the partition belongs to an internal topic
	UnderReplicated bool  // the partition has fewer complete replicas than it should have
	Remaining       int64 // bytes that are still to copy
}

// Compare returns a negative number if u is more urgent than v: internal topics first, then partitions that miss replicas, then the
// smallest remaining copy.
func (u Urgency) Compare(v Urgency) int {
	first := func(a, b bool) int {
		switch {
		case a == b:
			return 0
		case a:
			return -1
		}
		return 1
	}
	return cmp.Or(first(u.Internal, v.Internal), first(u.UnderReplicated, v.UnderReplicated), cmp.Compare(u.Remaining, v.Remaining))
}

// maxStages bounds the stages of a plan. More would need a cluster whose disks are nearly all full.
const maxStages = 32

// Plan returns the moves that reach the goal, the most urgent first within each stage, and a report about them. It starts from the state
// in which all reassignments in progress have ended.
//
// The goal is met as far as possible, and Report.Unmet contains what is not.
func Plan(c Cluster, goal Goal) ([]Move, Report) {
	s := newState(c, goal)
	report := s.newReport()
	var moves []Move
	for stage := range maxStages {
		s.begin(stage)
		report.Unmet = s.place()
		if goal == Rebalance {
			s.balance()
		}
		next := s.moves(stage)
		if len(next) == 0 && s.busy == 0 {
			break
		}
		moves = append(moves, next...)
		s.addTo(&report, next)
	}
	s.finish(&report)
	return moves, report
}

// moves returns the changes since the stage began.
func (s *state) moves(stage int) []Move {
	var moves []Move
	for i := range s.parts {
		p := &s.parts[i]
		if slices.Equal(p.replicas, p.before) {
			continue
		}
		m := Move{Topic: p.Topic, Partition: p.Number, Stage: stage, Replicas: make([]int32, len(p.replicas))}
		for j, h := range p.replicas {
			m.Replicas[j] = s.hosts[h].ID
			if !slices.Contains(p.before, h) {
				m.Remaining += max(p.Size, 0)
			}
		}
		m.Internal, m.UnderReplicated = p.Internal, p.complete < p.factor
		moves = append(moves, m)
	}
	slices.SortFunc(moves, func(a, b Move) int {
		return cmp.Or(a.Compare(b.Urgency), cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return moves
}
