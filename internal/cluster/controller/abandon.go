package controller

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// abandon gives up on a node that is permanently down. It returns the partitions whose latest records exist only on that node, or on
// others that are down and leaving, and the events that elect a new leader for each: the most recent out-of-sync replica, or else a new,
// empty one. It leaves a partition alone while one of its replicas is down and stays: that one may have more than any other.
func abandon(im *metadata.Image, d *disks, id int32) (evs []metadata.Event, lost []string, err error) {
	held := map[int32]int{} // replicas by broker, so that the new ones are spread
	for t := range im.Topics() {
		for _, p := range t.Partitions {
			for _, r := range p.Replicas {
				held[r]++
			}
		}
	}
	live := func(r int32) bool { return r != id && im.InService(r) }
	awaited := func(r int32) bool { return r != id && !im.InService(r) && im.Node(r) != nil && !im.Node(r).Leaving }
	for t := range im.Topics() {
		for n, p := range t.Partitions {
			if !p.HasReplica(id) || slices.ContainsFunc(p.ISR, live) || slices.ContainsFunc(p.ELR, live) || slices.ContainsFunc(p.Replicas, awaited) {
				continue
			}
			lost = append(lost, fmt.Sprintf("%s-%d", t.Label(), n))
			if r, ok := d.incomparable(p.Replicas, live); ok {
				return nil, nil, refuse(ErrNodeUnreachable, unreportedText, r)
			}
			next := *p
			if r, ok := d.latest(t.ID, int32(n), p.Replicas, live); ok {
				evs = append(evs, uncleanLeader(t, int32(n), &next, r))
				continue
			}
			to, ok := emptiest(im, held, p)
			if !ok {
				continue // the plan refuses the removal
			}
			held[to]++
			next.Replicas = append(slices.Clone(p.Replicas), to)
			evs = append(evs, assign(t, int32(n), &next), uncleanLeader(t, int32(n), &next, to))
			next.Replicas, next.Adding, next.Removing = without(next.TargetReplicas(), id), nil, nil
			evs = append(evs, assign(t, int32(n), &next))
		}
	}
	return evs, lost, nil
}

// uncleanLeader returns the event that makes a replica the leader and the only one in sync, and updates p.
func uncleanLeader(t *metadata.Topic, n int32, p *metadata.Partition, leader int32) metadata.Event {
	ev := newEpoch(t, n, p, leader, []int32{leader}, nil).(*metadata.SetLeader)
	ev.Unclean = true
	return ev
}

// emptiest returns the broker with the fewest replicas that can take a replica of p, preferably one that is not cordoned.
func emptiest(im *metadata.Image, held map[int32]int, p *metadata.Partition) (broker int32, ok bool) {
	var open []int32
	for b := range im.Brokers() {
		if takesReplicas(im, b.ID) && !p.HasReplica(b.ID) {
			open = append(open, b.ID)
		}
	}
	if len(open) == 0 {
		return 0, false
	}
	cordoned := func(id int32) int {
		if im.Node(id).Cordoned {
			return 1
		}
		return 0
	}
	return slices.MinFunc(open, func(a, b int32) int {
		return cmp.Or(cordoned(a)-cordoned(b), held[a]-held[b], cmp.Compare(a, b))
	}), true
}
