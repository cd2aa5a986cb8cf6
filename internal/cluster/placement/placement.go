package placement

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
)

// The errors of Assign.
var (
	// ErrTooFewBrokers is returned when there are fewer brokers than replicas.
	ErrTooFewBrokers = errors.New("too few brokers")
	// ErrNoLiveBroker is returned when no broker is live, so that none could lead.
	ErrNoLiveBroker = errors.New("no live broker")
	// ErrArgument is returned when the number of partitions or replicas is less than one.
	ErrArgument = errors.New("invalid number of partitions or replicas")
)

// Broker is a candidate for replicas.
type Broker struct {
	ID   int32
	Rack string // "" for none; all brokers without a rack count as one rack
	Live bool
	// Rank is 0 for a broker that can serve the partitions, and higher the less it can (F10). Only Assign reads it.
	Rank int
}

// node is a broker with the replicas that this call has assigned to it.
type node struct {
	Broker
	turn     int // position in the rotation, which breaks ties
	replicas int
	leaders  int
	taken    bool // has a replica of the current partition
}

// Assign returns the replicas of the given number of new partitions, the leader first. start is the position in the rotation: callers that
// create one partition per call increase it, so that these partitions are spread too.
func Assign(brokers []Broker, partitions, replicas, start int) ([][]int32, error) {
	if partitions < 1 || replicas < 1 || start < 0 {
		return nil, fmt.Errorf("assign %d partitions of %d replicas: %w", partitions, replicas, ErrArgument)
	}
	if len(brokers) < replicas {
		return nil, fmt.Errorf("assign %d replicas to %d brokers: %w", replicas, len(brokers), ErrTooFewBrokers)
	}
	nodes := candidates(brokers, replicas)
	if len(nodes) == 0 {
		return nil, fmt.Errorf("assign %d replicas: %w", replicas, ErrNoLiveBroker)
	}
	lists := make([][]int32, partitions)
	backing := make([]int32, 0, partitions*replicas)
	racks := make(map[string]int)
	for p := range lists {
		clear(racks)
		for i := range nodes {
			nodes[i].taken = false
		}
		first := len(backing)
		for r := range replicas {
			n := choose(nodes, racks, r == 0, start+p)
			n.taken = true
			n.replicas++
			if r == 0 {
				n.leaders++
			}
			racks[n.Rack]++
			backing = append(backing, n.ID)
		}
		lists[p] = backing[first:len(backing):len(backing)]
	}
	return lists, nil
}

// candidates returns the live brokers, plus as many others as are needed, in an order that alternates racks. It returns nothing if no
// broker is live.
func candidates(brokers []Broker, replicas int) []node {
	sorted := slices.SortedFunc(slices.Values(brokers), func(a, b Broker) int { return cmp.Compare(a.ID, b.ID) })
	var live, down []Broker
	for _, b := range sorted {
		if b.Live {
			live = append(live, b)
		} else {
			down = append(down, b)
		}
	}
	if len(live) == 0 {
		return nil
	}
	chosen := alternate(live)
	if missing := replicas - len(chosen); missing > 0 {
		chosen = append(chosen, alternate(down)[:missing]...)
	}
	nodes := make([]node, len(chosen))
	for i, b := range chosen {
		nodes[i] = node{Broker: b, turn: i}
	}
	return nodes
}

// alternate orders brokers so that neighbours are in different racks where possible: the first of each rack, then the second, and so on.
func alternate(brokers []Broker) []Broker {
	nth := make(map[string]int)
	type placed struct {
		Broker
		round int
	}
	var all []placed
	for _, b := range brokers {
		all = append(all, placed{b, nth[b.Rack]})
		nth[b.Rack]++
	}
	slices.SortStableFunc(all, func(a, b placed) int {
		return cmp.Or(cmp.Compare(a.round, b.round), cmp.Compare(a.Rack, b.Rack))
	})
	out := make([]Broker, len(all))
	for i, p := range all {
		out[i] = p.Broker
	}
	return out
}

// choose returns the best broker for the next replica. A leader goes to the live broker that leads the fewest partitions, a follower to the
// rack with the fewest replicas of this partition. Ties go to the broker with the fewest replicas, then to the next in the rotation.
// The rank counts before the numbers of leaders and replicas, but after the rack.
func choose(nodes []node, racks map[string]int, leader bool, turn int) *node {
	var best *node
	better := func(a, b *node) bool {
		if leader {
			if a.Live != b.Live {
				return a.Live
			}
			if a.Rank == b.Rank && a.leaders != b.leaders {
				return a.leaders < b.leaders
			}
		} else if racks[a.Rack] != racks[b.Rack] {
			return racks[a.Rack] < racks[b.Rack]
		}
		if a.Rank != b.Rank {
			return a.Rank < b.Rank
		}
		if a.replicas != b.replicas {
			return a.replicas < b.replicas
		}
		n := len(nodes)
		return (a.turn-turn%n+n)%n < (b.turn-turn%n+n)%n
	}
	for i := range nodes {
		if n := &nodes[i]; !n.taken && (best == nil || better(n, best)) {
			best = n
		}
	}
	return best
}
