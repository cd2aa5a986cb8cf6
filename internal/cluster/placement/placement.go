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
	Rack string // "" for none; see Racks
	Live bool
	// Cordoned brokers get new replicas only if too few others are live, or if a partition would otherwise lack a rack.
	Cordoned bool
	// Rank is 0 for a broker that can serve the partitions, and higher the less it can (F10). Only Assign reads it.
	Rank int
	// NearlyFull is set if the disk is known to be above DiskLimitPercent. Only Assign reads it.
	NearlyFull bool
}

// node is a broker with the replicas that this call has assigned to it.
type node struct {
	Broker
	rack     *rack
	turn     int // position in the rotation, which breaks ties
	replicas int
	leaders  int
	taken    bool // has a replica of the current partition
	unracked bool // leads last, because it has no rack and every replica could have one of its own
	follows  bool // leads last, because leading would put more replicas on its nearly full disk
}

// rack describes the brokers of one rack.
type rack struct {
	live, roomy bool // one of them is live; one is live and not nearly full
	taken       int  // replicas of the current partition
}

// Assign returns the replicas of the given number of new partitions, the leader first. start is the position in the rotation: callers that
// create one partition per call increase it, so that these partitions are spread too. minISR is their min.insync.replicas.
func Assign(brokers []Broker, partitions, replicas, start, minISR int) ([][]int32, error) {
	if partitions < 1 || replicas < 1 || start < 0 {
		return nil, fmt.Errorf("assign %d partitions of %d replicas: %w", partitions, replicas, ErrArgument)
	}
	if len(brokers) < replicas {
		return nil, fmt.Errorf("assign %d replicas to %d brokers: %w", replicas, len(brokers), ErrTooFewBrokers)
	}
	nodes, ring := candidates(brokers, replicas)
	if ring == 0 {
		return nil, fmt.Errorf("assign %d replicas: %w", replicas, ErrNoLiveBroker)
	}
	lists := make([][]int32, partitions)
	backing := make([]int32, 0, partitions*replicas)
	for p := range lists {
		for i := range nodes {
			nodes[i].taken, nodes[i].rack.taken = false, 0
		}
		first, spare := len(backing), replicas-max(2, minISR) // spare replicas may be down for the sake of a rack
		leader := chooseLeader(nodes, start+p, ring)
		leader.leaders++
		for r := range replicas {
			n := leader
			if r > 0 {
				n = chooseFollower(nodes, leader, (start+p)/ring, ring, spare > 0)
			}
			if !n.Live {
				spare--
			}
			n.taken = true
			n.replicas++
			n.rack.taken++
			backing = append(backing, n.ID)
		}
		lists[p] = backing[first:len(backing):len(backing)]
	}
	return lists, nil
}

// reluctance orders brokers by their state: live ones first, and cordoned ones after those that are not.
func (b *Broker) reluctance() int { return 2*bit(!b.Live) + bit(b.Cordoned) }

func bit(set bool) int {
	if set {
		return 1
	}
	return 0
}

// candidates returns the brokers by their reluctance, and within it in an order that alternates racks. The first ring of them take turns
// as leaders; ring is 0 if no broker is live.
func candidates(brokers []Broker, replicas int) (nodes []node, ring int) {
	var classes [4][]Broker
	racks := map[string]*rack{}
	for _, b := range slices.SortedFunc(slices.Values(brokers), func(a, b Broker) int { return cmp.Compare(a.ID, b.ID) }) {
		classes[b.reluctance()] = append(classes[b.reluctance()], b)
		r := cmp.Or(racks[b.Rack], &rack{})
		r.live, r.roomy = r.live || b.Live, r.roomy || b.Live && !b.NearlyFull
		racks[b.Rack] = r
	}
	named := 0 // racks with a live broker
	for name, r := range racks {
		named += bit(name != "" && r.live)
	}
	for _, class := range classes {
		for _, b := range alternate(class) {
			r := racks[b.Rack]
			needed := replicas >= len(classes[0]) || replicas >= len(racks) && !r.roomy // it gets its replicas, leader or not
			nodes = append(nodes, node{Broker: b, rack: r, turn: len(nodes), unracked: b.Rack == "" && replicas > 1 && replicas <= named,
				follows: b.NearlyFull && (replicas == 1 || !needed)})
		}
	}
	return nodes, cmp.Or(len(classes[0]), len(classes[1]))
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

// chooseLeader returns the fittest broker that leads the fewest partitions. Ties go to the one with the fewest replicas, then to the next in
// the rotation.
func chooseLeader(nodes []node, turn, ring int) *node {
	return lowest(nodes[:ring], func(n *node) cost {
		return cost{bit(n.unracked), n.Rank, bit(n.follows), n.leaders, n.replicas, (n.turn - turn%ring + ring) % ring}
	})
}

// chooseFollower returns a broker that adds a rack to the current partition, if there is one. With mayBeDown, that can be a broker of a rack
// that is down. Ties depend on the distance from the leader in the rotation, in an order that changes with each round: so a round loads all
// brokers alike, and the partitions of one leader have different followers (Z5).
func chooseFollower(nodes []node, leader *node, round, ring int, mayBeDown bool) *node {
	return lowest(nodes, func(n *node) cost {
		crowded := crowding(n.Rack, n.rack.taken)
		adds := crowded == 0 && (n.Live || mayBeDown && !n.rack.live)
		tie := (n.turn - leader.turn + ring) % ring
		if round > 0 {
			tie = scramble(round, tie)
		}
		return cost{bit(!adds), n.reluctance(), crowded, n.Rank, bit(n.NearlyFull), n.replicas, tie}
	})
}

// cost lists the reasons against a broker, the most important first.
type cost [7]int

// lowest returns the first broker with the lowest cost that has no replica of the current partition.
func lowest(nodes []node, of func(*node) cost) (best *node) {
	var least cost
	for i := range nodes {
		if n := &nodes[i]; !n.taken {
			if c := of(n); best == nil || slices.Compare(c[:], least[:]) < 0 {
				best, least = n, c
			}
		}
	}
	return best
}

// scramble hashes two numbers with the finalizer of SplitMix64.
func scramble(a, b int) int {
	x := uint64(a)<<32 + uint64(b)
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return int(x >> 33)
}
