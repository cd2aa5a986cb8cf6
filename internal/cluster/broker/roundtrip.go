package broker

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/peer"
)

const (
	measureEvery  = time.Second            // interval between measurements of the round trip to a voter
	measureWithin = time.Second            // a later answer is no measurement: the node is silent, not far away
	measurements  = 5                      // kept for each voter; their median counts, so that a short pause changes nothing
	longestWait   = 500 * time.Millisecond // bounds a wait that grows with the round trip; Raft's own timeout is 1 to 2 s
)

// roundTrips holds the recent round-trip times to the other voters. It is safe for concurrent use.
type roundTrips struct {
	mu     sync.Mutex // protects voters
	voters map[int32]*roundTrip
}

type roundTrip struct {
	last []time.Duration // oldest first, at most measurements
	next time.Time       // when the next measurement is due
}

// due returns the connected nodes that are to be measured now, and forgets all nodes but the given ones.
func (r *roundTrips) due(nodes []int32, now time.Time, connected func(int32) bool) []int32 {
	r.mu.Lock()
	defer r.mu.Unlock()
	var due []int32
	voters := make(map[int32]*roundTrip, len(nodes))
	for _, id := range nodes {
		x := r.voters[id]
		if x == nil {
			x = &roundTrip{}
		}
		if voters[id] = x; !now.Before(x.next) && connected(id) {
			x.next = now.Add(measureEvery)
			due = append(due, id)
		}
	}
	r.voters = voters
	return due
}

func (r *roundTrips) add(node int32, took time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if x := r.voters[node]; x != nil {
		x.last = append(x.last[max(0, len(x.last)+1-measurements):], took)
	}
}

// longest returns the round trip to the farthest voter, 0 before the first measurement.
func (r *roundTrips) longest() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	var longest time.Duration
	for _, x := range r.voters {
		if len(x.last) > 0 {
			longest = max(longest, slices.Sorted(slices.Values(x.last))[(len(x.last)-1)/2])
		}
	}
	return longest
}

// allow returns the time for a step that takes base on one machine and needs up to n round trips (H10).
func (r *roundTrips) allow(base time.Duration, n int) time.Duration {
	return min(base+time.Duration(n)*r.longest(), longestWait)
}

// measure starts the measurements that are due. A voter keeps its round trip while it is disconnected, because it is probed then.
func (d *Detector) measure(ctx context.Context, running *sync.WaitGroup) {
	var others []int32
	if voters := d.o.Log.Status().Voters; voters.Has(d.o.Self) {
		for _, v := range voters.Members {
			if v != d.o.Self {
				others = append(others, v.NodeID)
			}
		}
	}
	for _, id := range d.trips.due(others, time.Now(), func(id int32) bool { return d.o.Mesh.Peer(id).Out }) {
		running.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, measureWithin)
			defer cancel()
			began := time.Now()
			if _, err := d.o.Mesh.Call(ctx, id, peer.MethodAlive, nil); err == nil {
				d.trips.add(id, time.Since(began))
			}
		})
	}
}
