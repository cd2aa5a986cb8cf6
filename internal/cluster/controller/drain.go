package controller

import (
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// retiring returns the brokers that are draining or leaving the cluster. They lead only partitions that no other broker can lead.
func retiring(im *metadata.Image) []int32 {
	var ids []int32
	for n := range im.Nodes() {
		if n.Draining || n.Leaving {
			ids = append(ids, n.ID)
		}
	}
	return ids
}

// lastOf returns the replicas with those in last moved to the end. The order is otherwise preserved.
func lastOf(replicas, last []int32) []int32 {
	if !slices.ContainsFunc(replicas, func(id int32) bool { return slices.Contains(last, id) }) {
		return replicas
	}
	first := withoutAll(slices.Clone(replicas), last)
	return append(first, withoutAll(slices.Clone(replicas), first)...)
}

// decideDrain returns the hand-overs of all partitions that a retiring broker leads and another broker can lead.
func decideDrain(im *metadata.Image, fit Fitness) []metadata.HandOver {
	avoid := retiring(im)
	if avoid == nil {
		return nil
	}
	return moveLeaders(im, fit, func(_ Fitness, p *metadata.Partition) bool {
		return slices.Contains(avoid, p.Leader) && slices.ContainsFunc(p.ISR, func(id int32) bool { return im.InService(id) && !slices.Contains(avoid, id) })
	})
}
