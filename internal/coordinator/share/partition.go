package share

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/coordinator/share/queue"
)

// sharePartition is the state of one group in one partition, for one leader epoch.
type sharePartition struct {
	q       *Queues
	key     partitionKey
	replica *replica.Replica
	epoch   int32
	watch   *replica.FetchWaiter
	line    line
	closed  atomic.Bool // err is set
	polled  atomic.Bool // Options.Stored keeps something for it

	mu       sync.Mutex       // guards the rest
	machine  *queue.Partition // nil until the state is loaded
	err      error            // why the partition is closed
	usedMs   int64            // when a request last used it
	timer    *time.Timer      // ends locks
	timerMs  int64            // when the timer fires; 0: it is not set
	progress chan struct{}    // closed when a write has finished or the partition is closed; nil if nobody waits
	syncState
}

func newPartition(q *Queues, key partitionKey, r *replica.Replica) *sharePartition {
	p := &sharePartition{q: q, key: key, replica: r, epoch: r.LeaderEpoch(), usedMs: q.nowMs()}
	p.watch = replica.NewFetchNotifier(p.line.wakeFirst)
	p.watch.Watch([]*replica.Replica{r})
	return p
}

func (p *sharePartition) belongsTo(r *replica.Replica) bool {
	return r == p.replica && r.LeaderEpoch() == p.epoch && !p.closed.Load()
}

// deposed reports whether this node does not lead in the partition's epoch. An isolated node may do so again.
func (p *sharePartition) deposed() bool {
	return !p.replica.Leads() || p.replica.LeaderEpoch() != p.epoch
}

func machineSettings(g *config.ShareGroup) queue.Settings {
	return queue.Settings{LockMs: g.LockDuration.Milliseconds(), DeliveryLimit: int16(g.DeliveryLimit), MaxInFlight: int64(g.MaxLocks), Renew: g.Renew}
}

// serving reports whether the machine may be used. The caller holds mu.
func (p *sharePartition) serving() bool { return p.machine != nil && p.err == nil }

// failure returns why the partition is closed, or nil.
func (p *sharePartition) failure() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.err
}

// limit returns the offset below which records may be delivered.
func (p *sharePartition) limit(committed bool) int64 {
	if committed {
		return p.replica.LastStableOffset()
	}
	return p.replica.HighWatermark()
}

// next returns the offsets from the first record that can be acquired to the end of what is worth
// reading. ok is false if the log does not have that record yet. from is queue.NoOffset if nothing
// can be acquired, or if the given check has not succeeded yet.
func (p *sharePartition) next(check uint64, limit int64) (from, end int64, ok bool) {
	logStart := p.replica.LogStart()
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.serving() || p.checked < check {
		return queue.NoOffset, 0, false
	}
	if logStart > p.machine.Start() {
		p.machine.AdvanceStart(logStart)
		p.changed()
	}
	from, last, ok := p.machine.Next()
	if !ok {
		return queue.NoOffset, 0, false
	}
	return from, min(last, limit-1) + 1, from < limit
}

// due reports whether a fetch must look at the partition: it has records, or an error.
func (p *sharePartition) due(check uint64, committed bool) bool {
	if p.closed.Load() || p.deposed() {
		return true
	}
	from, _, ok := p.next(check, p.limit(committed))
	if p.inStore(from) && ok {
		ready, err := p.poll(from)
		return ready || err != nil
	}
	return ok
}

// heldBy reports whether an owner has locks, and whether the window is full besides.
func (p *sharePartition) heldBy(owner string) (holds, blocks bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	holds = p.serving() && p.machine.Holds(owner)
	return holds, holds && p.machine.Full()
}

// leave removes a fetch from the line, and wakes the next one if there is something for it (Q32).
func (p *sharePartition) leave(at *place, committed bool) {
	if p.line.leave(at) && p.due(0, committed) {
		p.line.wakeFirst()
	}
}

// acquire locks records for a session, unless it has ended.
func (p *sharePartition) acquire(s *session, f queue.Fetch, read queue.Read) queue.Grant {
	if !p.q.hold(s, p) {
		return queue.Grant{}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.serving() || s.isClosed() { // it may have ended after hold, and released its locks already
		return queue.Grant{}
	}
	grant := p.machine.Acquire(f, read, p.q.nowMs())
	p.changed()
	return grant
}

// release ends the locks of an owner.
func (p *sharePartition) release(owner string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.serving() {
		p.endLocks(func() int64 { return p.machine.ReleaseMember(owner) })
	}
}

// expire ends the locks whose time is over.
func (p *sharePartition) expire() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.timerMs = 0; p.serving() {
		p.q.counts.lockTimeouts.Add(p.endLocks(func() int64 { return p.machine.Expire(p.q.nowMs()) }))
	}
}

// endLocks calls end, which releases records and returns their number. The caller holds mu.
func (p *sharePartition) endLocks(end func() int64) int64 {
	before := p.done()
	n := end()
	p.q.counts.overLimit.Add(p.done() - before)
	if p.changed(); n > 0 {
		p.line.wakeFirst()
	}
	return n
}

// done returns the number of offsets that are done. The caller holds mu.
func (p *sharePartition) done() int64 { return p.machine.Start() + p.machine.Count().Done }

// changed starts the write and sets the timer that a change of the machine needs. The caller holds mu.
func (p *sharePartition) changed() {
	if p.unstored() {
		p.startSync()
	}
	ms, ok := p.machine.Deadline()
	if !ok || p.timerMs != 0 && p.timerMs <= ms {
		return
	}
	p.timerMs = ms
	if d := time.Duration(ms-p.q.nowMs()) * time.Millisecond; p.timer == nil {
		p.timer = time.AfterFunc(d, p.expire)
	} else {
		p.timer.Reset(d)
	}
}

// unstored reports whether the machine has changes that are not durable. The caller holds mu.
func (p *sharePartition) unstored() bool { return !p.machine.Stored(p.machine.Pending()) }

// notify wakes the requests that wait for the share coordinator. The caller holds mu.
func (p *sharePartition) notify() {
	if p.progress != nil {
		close(p.progress)
		p.progress = nil
	}
	p.line.wakeFirst()
}

// close drops the partition with its locks. The next fetch loads it again.
func (p *sharePartition) close(err error) { p.closeIf(err, func() bool { return true }) }

// evictIfIdle closes a partition that has not been used for some time, unless that would lose something.
func (p *sharePartition) evictIfIdle(idle time.Duration) {
	p.closeIf(errReload, func() bool {
		if p.q.nowMs()-p.usedMs < idle.Milliseconds() || !p.line.empty() {
			return false
		}
		return p.machine == nil || p.machine.Count().Locked == 0 && !p.unstored()
	})
}

// closeIf closes the partition if must, which is called under mu, returns true.
func (p *sharePartition) closeIf(err error, must func() bool) {
	p.mu.Lock()
	if p.err != nil || !must() {
		p.mu.Unlock()
		return
	}
	p.err = err
	p.closed.Store(true)
	if p.timer != nil {
		p.timer.Stop()
	}
	if p.machine != nil {
		p.machine.Finish(queue.Fenced)
	}
	p.notify()
	p.mu.Unlock()
	p.watch.Stop()
	p.q.forget(p)
}
