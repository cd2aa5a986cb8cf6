package core

import "slices"

// Delays decides which deletions of records wait for one backup on one node (step 1 of S16). K identifies a partition. It covers every
// partition, because the node may come to lead any. It has at most one entry for each.
type Delays[K comparable] struct {
	patienceMs int64
	sinceMs    map[K]int64 // when the first deletion was delayed
	free       map[K]bool  // no longer delayed; true if a deletion went ahead
	wentAhead  []K
}

// NewDelays returns delays of at most patienceMs per partition.
func NewDelays[K comparable](patienceMs int64) *Delays[K] {
	return &Delays[K]{patienceMs: patienceMs, sinceMs: map[K]int64{}, free: map[K]bool{}}
}

// Wait returns for how long a deletion has to wait before it asks again. If that is 0, it goes ahead now. The time counts from the
// partition's first deletion, or a client with a short timeout would never get through.
func (d *Delays[K]) Wait(k K, nowMs int64) (ms int64) {
	if _, free := d.free[k]; free {
		return 0
	}
	since, ok := d.sinceMs[k]
	if !ok {
		d.sinceMs[k], since = nowMs, nowMs
	}
	if ms = since + d.patienceMs - nowMs; ms > 0 {
		return ms
	}
	d.free[k], d.wentAhead = true, append(d.wentAhead, k)
	return 0
}

// Release ends the delay of a partition, and reports whether a deletion went ahead before.
func (d *Delays[K]) Release(k K) (wentAhead bool) {
	wentAhead = d.free[k]
	d.free[k] = wentAhead
	return wentAhead
}

// WentAhead returns the partitions with a deletion before their release, in the order of these deletions.
func (d *Delays[K]) WentAhead() []K { return slices.Clone(d.wentAhead) }
