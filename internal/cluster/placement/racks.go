package placement

import (
	"maps"
	"slices"
)

// Racks has the rack of each node, "" for none. Its methods are the rule for racks, for replicas and voters alike.
//
// A node without a rack may stand in any of them. So it adds no rack to a set of nodes, and is lost with whichever rack fails. The same
// holds for a node that is not in the map.
type Racks map[int32]string

// Names returns the racks, sorted.
func (r Racks) Names() []string {
	return slices.DeleteFunc(slices.Compact(slices.Sorted(maps.Values(r))), func(name string) bool { return name == "" })
}

// Missing returns the nodes without a rack, sorted, if other nodes have one.
func (r Racks) Missing() []int32 {
	ids := slices.DeleteFunc(slices.Sorted(maps.Keys(r)), func(id int32) bool { return r[id] != "" })
	if len(ids) == len(r) {
		return nil
	}
	return ids
}

// Count returns the number of racks that the nodes are in.
func (r Racks) Count(ids []int32) (n int) {
	for i, id := range ids {
		if r[id] != "" && !slices.ContainsFunc(ids[:i], func(other int32) bool { return r[other] == r[id] }) {
			n++
		}
	}
	return n
}

// Without returns how many of the nodes certainly remain if a rack fails.
func (r Racks) Without(ids []int32, rack string) (n int) {
	for _, id := range ids {
		if r[id] != "" && r[id] != rack {
			n++
		}
	}
	return n
}

// BestWithout returns how many of n replicas or voters remain after the worst failure of one rack, if they are placed as well as possible.
func (r Racks) BestWithout(n int) int {
	sizes := map[string]int{}
	for _, rack := range r {
		sizes[rack]++
	}
	delete(sizes, "")
	placed, rounds := 0, 0 // each round places one in every rack that has a node left
	for ; placed < n && len(sizes) > 0; rounds++ {
		placed = min(n, placed+len(sizes))
		maps.DeleteFunc(sizes, func(_ string, size int) bool { return size == rounds+1 })
	}
	return placed - rounds
}

// Crowding ranks a node as a member of a set, which may contain it: add the node with the lowest value, and drop the one with the highest.
// It is 0 only for a node that is alone in its rack.
func (r Racks) Crowding(id int32, ids []int32) int {
	same := 0
	for _, other := range ids {
		if other != id && r[other] == r[id] {
			same++
		}
	}
	return crowding(r[id], same)
}

// crowding ranks a rack that has the given number of other members of a set. Having no rack ranks after a rack with as many members, and
// before one with more.
func crowding(rack string, others int) int {
	if rack == "" {
		return 2*others + 1
	}
	return 2 * others
}
