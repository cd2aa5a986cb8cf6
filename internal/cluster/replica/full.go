package replica

import (
	"context"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/replica/core"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// This file keeps log starts travelling to followers that are idle or out of space (F1).

// After each pause the leader pushes the refused records again, with its current log start. The pause grows with their size, so that
// they take about refusedPerSecond of the network.
const (
	shortestPause    = time.Second
	longestPause     = 30 * time.Second
	refusedPerSecond = 16 << 20
)

// spacePause contains the replicas whose pushes on a stream were refused for lack of space.
type spacePause struct {
	replicas map[*Replica]bool
	began    time.Time
	bytes    int64
}

// startMoved schedules a push of a partition's log start.
func (s *Set) startMoved(id partition.ID) {
	if r := s.Get(id.Topic, id.Partition); r != nil {
		r.markLinks()
	}
}

// pause refuses a part of size bytes as not ready, if it has found no space (full) or its replica is paused already. Otherwise it returns
// false. The parts that were in flight no longer fit, and their usual refusal would make the leader push again at once.
func (v *receiver) pause(seq uint64, id partition.ID, size int, full bool) bool {
	r := v.set.Get(id.Topic, id.Partition)
	v.mu.Lock()
	defer v.mu.Unlock()
	p := &v.paused
	if !full && !p.replicas[r] {
		return false
	}
	if p.replicas == nil {
		p.replicas, p.began = map[*Replica]bool{}, time.Now()
	}
	if p.bytes += int64(size); r != nil {
		p.replicas[r] = true
	}
	v.refusals = append(v.refusals, refusalOf{seq, id, core.Refusal{NotReady: true, Full: true}})
	return true
}

// runPauses ends the pauses of all streams when they are due.
func (s *Set) runPauses(ctx context.Context) {
	every(ctx, sweepPeriod, func() {
		for _, v := range s.allReceivers() {
			v.endPause(time.Now())
		}
	})
}

// endPause reports the paused replicas as ready, if the pause is over or there is space again.
func (v *receiver) endPause(now time.Time) {
	full := v.set.o.Store.NoSpace()
	v.mu.Lock()
	p := v.paused
	if full && now.Sub(p.began) < min(shortestPause+time.Duration(p.bytes/refusedPerSecond)*time.Second, longestPause) {
		v.mu.Unlock()
		return
	}
	v.paused = spacePause{}
	v.mu.Unlock()
	for r := range p.replicas {
		v.offer(r)
	}
}

// onlyMarkers reports whether all batches end transactions.
func onlyMarkers(batches []byte) bool {
	for b, err := range recordbatch.Batches(batches) {
		if err != nil || !b.Control() {
			return false
		}
	}
	return true
}
