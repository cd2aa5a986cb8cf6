package replica

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/replica/core"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Errors of this package; match with errors.Is.
var (
	// ErrNotLeader is returned when this node does not lead the partition, or no longer does.
	ErrNotLeader = errors.New("not the leader of the partition")
	// ErrFencedLeaderEpoch is returned when a request names a leader epoch below the current one.
	ErrFencedLeaderEpoch = errors.New("leader epoch is older than the current one")
	// ErrUnknownLeaderEpoch is returned when a request names a leader epoch that this node has not received
	// yet.
	ErrUnknownLeaderEpoch = errors.New("leader epoch is newer than the one known here")
	// ErrNotEnoughReplicas is returned when fewer replicas than min.insync.replicas are in sync. Nothing was
	// appended.
	ErrNotEnoughReplicas = errors.New("not enough in-sync replicas")
	// ErrNotEnoughReplicasAfterAppend is ErrNotEnoughReplicas for a record that is already in the log.
	ErrNotEnoughReplicasAfterAppend = errors.New("not enough in-sync replicas after the append")
	// ErrTimeout is returned when a record was appended but not committed in time.
	ErrTimeout = errors.New("not committed in time")
	// ErrOffline is returned when the partition's log could not be opened or created on this node.
	ErrOffline = errors.New("partition is offline on this node")
	// ErrHighWatermarkUnknown is returned while a new leader has not committed everything up to the start of
	// its epoch (R17).
	ErrHighWatermarkUnknown = errors.New("high watermark not known yet")
	// ErrBusy is returned, with the reason, while a mirror cannot append.
	ErrBusy = errors.New("cannot append now")
	// ErrClosing is returned for clients' changes during a cut-over. The partition becomes writable in another
	// leader epoch.
	ErrClosing = errors.New("partition is not writable before its cut-over has ended")
	// ErrDiverged is returned when this log contradicts its leader's below what was acknowledged. It stops
	// the process.
	ErrDiverged = core.ErrDiverged
)

// Replica is this node's replica of one partition.
type Replica struct {
	id    partition.ID
	topic atomic.Pointer[string] // the topic's user-visible name
	set   *Set
	log   *partition.Log // nil if the replica is offline

	traffic *Traffic // of its topic

	epoch       atomic.Int32 // leader epoch of the image
	leader      atomic.Int32 // broker id, or metadata.NoLeader
	ledUntil    atomic.Int64 // when the image last took the leadership from this node, on the set's clock (ms); 0 if never
	leads       atomic.Bool  // this node leads in epoch
	ticks       atomic.Bool  // leading is set, so there may be a change to propose
	uncommitted atomic.Bool  // this node leads, and its high watermark is below the start of its epoch
	lateDay     int64        // the last day for which warnOfLate has logged; owned by runCompaction
	compacts    atomic.Bool  // the topic is compacted, or the log may have gaps because it was
	links       atomic.Pointer[[]*link]
	urgent      atomic.Uint32             // urgency of copies
	throttled   atomic.Pointer[throttled] // nil if no throttle applies

	mirror atomic.Pointer[core.Mirror] // of the last view that was applied to the log; written under mu
	phase  atomic.Uint32               // a core.MirrorPhase; written under mu

	head atomic.Pointer[metadata.Head] // of the image; nil if the store has nothing of the partition

	reported  atomic.Bool  // damage was reported and is to be verified
	corruptAt atomic.Int32 // 1 while corrupt is set
	renewals  atomic.Int64 // how often the log was reset
	soundAt   time.Time    // when the log was last read completely; owned by runRepairs
	checks    damageChecks

	mending mendState

	receiving sync.Mutex // held while a push is appended; before mu in the lock order

	mu         sync.Mutex // guards the rest
	view       *core.View
	ledSince   int32          // the first of the consecutive leader epochs in which this process leads
	preparedIn int32          // the leader epoch of the view that mirror is from
	renewing   bool           // this process begins the next of them: waits continue
	leading    *core.Leader   // while the view names this node as leader
	following  *core.Follower // otherwise
	halted     bool           // nothing more is accepted in this leader epoch
	held       bool           // clients' appends are held for a hand-over
	leaving    bool           // acks=1 may be waiting for the outcome of a proposal to replace this leader
	handed     handed         // the last hand-over
	stored     storedState    // of the current leadership
	dropped    bool
	corrupt    error       // damage of the log, until it is reset or intact again
	all        waitQueue   // acks=all: wait for the high watermark
	own        waitQueue   // acks=1: wait for the local durable end
	unsynced   shareList   // admitted batches that are not durable here
	watches    *fetchWatch // waiting fetches
}

// ID returns the partition's id.
func (r *Replica) ID() partition.ID { return r.id }

// Topic returns the topic's name.
func (r *Replica) Topic() string { return *r.topic.Load() }

// setTopic sets the topic's name, which changes when a deleted topic is restored under another one.
func (r *Replica) setTopic(name string) {
	if old := r.topic.Load(); old == nil || *old != name {
		r.topic.Store(&name)
	}
}

// Log returns the replica's log, or nil while the replica is offline.
func (r *Replica) Log() *partition.Log { return r.log }

// LeaderEpoch returns the last leader epoch that this node has received.
func (r *Replica) LeaderEpoch() int32 { return r.epoch.Load() }

// Leader returns the broker that leads according to this node's metadata, or metadata.NoLeader.
func (r *Replica) Leader() int32 { return r.leader.Load() }

// Leads reports whether this node leads the partition.
func (r *Replica) Leads() bool { return r.leads.Load() }

// LedWithin reports whether this node learned within the last d that it no longer leads the partition.
func (r *Replica) LedWithin(d time.Duration) bool {
	until := r.ledUntil.Load()
	return until > 0 && r.set.since()-until < d.Milliseconds()
}

// StillLeads reports whether this node's metadata still names it as leader in a leader epoch, so that what
// was read from the log since the epoch was looked up was the leader's log. It returns false while the
// outcome of a proposal to hand over, yield or resign is unknown: this node may have left the ISR, and the next
// leader then commits records without it. StillLeads does not detect that the controller has fenced this node
// (R18).
func (r *Replica) StillLeads(epoch int32) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.leads.Load() && r.epoch.Load() == epoch && (r.leading == nil || !r.leading.MayBeReplaced())
}

// CheckLeader returns nil if this node leads in the leader epoch that the client names (-1 for none).
func (r *Replica) CheckLeader(clientEpoch int32) error {
	if clientEpoch >= 0 {
		switch epoch := r.epoch.Load(); {
		case clientEpoch < epoch:
			return ErrFencedLeaderEpoch
		case clientEpoch > epoch:
			return ErrUnknownLeaderEpoch
		}
	}
	if !r.leads.Load() {
		return ErrNotLeader
	}
	if r.log == nil {
		return ErrOffline
	}
	return nil
}

// Start returns the first offset on this disk. Clients see LogStart.
func (r *Replica) Start() int64 { return r.log.Start() }

// End returns the log end offset.
func (r *Replica) End() int64 { return r.log.End() }

// HighWatermark returns the end of the committed records.
func (r *Replica) HighWatermark() int64 { return r.log.HighWatermark() }

// LastStableOffset returns the end of what a read_committed consumer may read.
func (r *Replica) LastStableOffset() int64 { return r.log.StableOffset() }

// CheckHighWatermark returns ErrHighWatermarkUnknown while a new leader must not return the latest offset
// (R17).
func (r *Replica) CheckHighWatermark() error {
	if r.uncommitted.Load() {
		return ErrHighWatermarkUnknown
	}
	return nil
}

// Append appends a validated batch of a client, as leader of the epoch that it returns. The record is neither
// durable nor committed yet: see Await. With acksAll it first checks that enough replicas are in sync. It
// returns partition.ErrHeld while the partition is being handed over: call AwaitHandOver, then retry.
func (r *Replica) Append(batch []byte, info recordbatch.Info, nowMs int64, acksAll bool) (partition.AppendResult, int32, error) {
	return r.AppendVerified(batch, info, nowMs, acksAll, Verified{})
}

// Verified is a transaction that its coordinator has verified for a batch (T14).
type Verified struct {
	Started     int64 // start time at the coordinator; 0 for none
	LeaderEpoch int32 // of this replica before the coordinator was asked
}

// AppendVerified is Append for the first batch of a transaction.
func (r *Replica) AppendVerified(batch []byte, info recordbatch.Info, nowMs int64, acksAll bool, v Verified) (partition.AppendResult, int32, error) {
	epoch := r.epoch.Load()
	if err := r.CheckLeader(-1); err != nil {
		return partition.AppendResult{}, epoch, err
	}
	if v.Started > 0 && v.LeaderEpoch != epoch {
		return partition.AppendResult{}, epoch, ErrNotLeader
	}
	if acksAll && !r.enoughISR() {
		return partition.AppendResult{}, epoch, ErrNotEnoughReplicas
	}
	res, err := r.log.Append(batch, partition.AppendOptions{Info: info, LeaderEpoch: epoch, NowMs: nowMs, Transaction: v.Started})
	switch {
	case errors.Is(err, partition.ErrStaleLeaderEpoch) || errors.Is(err, partition.ErrDropped):
		err = fmt.Errorf("%w: %w", ErrNotLeader, err)
	case err == nil:
		if h := r.head.Load(); h.IsTiered() {
			res.LogStart = h.LogStart
		}
		r.markLinks()
		r.set.copies.appended(r.set.o.Store)
	}
	return res, epoch, err
}

// CheckEnough returns ErrNotEnoughReplicas while fewer replicas are in sync than the topic requires.
func (r *Replica) CheckEnough() error {
	if !r.enoughISR() {
		return ErrNotEnoughReplicas
	}
	return nil
}

// enoughISR reports whether as many replicas are in sync as the topic requires. A topic with fewer replicas
// than min.insync.replicas requires all of them.
func (r *Replica) enoughISR() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.enoughLocked()
}

func (r *Replica) enoughLocked() bool { return r.view != nil && len(r.view.ISR) >= r.view.MinISR }

// Await calls w.Done when everything below end, appended in epoch, is committed (all) or durable here (not
// all), or when that can no longer happen. It also waits while this process leads in the following epochs, but
// until deadlineMs at most, in Unix milliseconds.
func (r *Replica) Await(w *Waiter, epoch int32, end int64, all bool, deadlineMs int64) {
	r.mu.Lock()
	if !r.leads.Load() && !r.renewing || epoch < r.ledSince || epoch > r.epoch.Load() || r.dropped {
		err := ErrNotLeader
		if r.handed.has(epoch, end, all) {
			err = nil
		}
		r.mu.Unlock()
		finish(w, err)
		return
	}
	reached := r.log.HighWatermark()
	if !all {
		reached = min(r.log.DurableEnd(), r.leading.AckLimit())
	}
	if reached >= end {
		r.mu.Unlock()
		finish(w, nil)
		return
	}
	if all && !r.enoughLocked() {
		r.mu.Unlock()
		finish(w, ErrNotEnoughReplicasAfterAppend)
		return
	}
	w.end, w.deadlineMs = end, deadlineMs
	if all {
		r.all.add(w)
	} else {
		r.own.add(w)
	}
	r.mu.Unlock()
}

// AppendInternal appends a batch of the cluster itself (group state) as leader of epoch. done is called once,
// when the batch is committed or cannot be; it is not called if AppendInternal returns an error. The caller
// may reuse batch afterwards.
func (r *Replica) AppendInternal(batch []byte, epoch int32, done func(error)) error {
	_, err := r.AppendTransactional(batch, epoch, 0, done)
	return err
}

// AppendTransactional is AppendInternal for a batch of a transaction that began at started, or for its marker.
// repeated is set if the log has a marker of the transaction, or of a later one: nothing was then appended, and
// done is called for that marker.
func (r *Replica) AppendTransactional(batch []byte, epoch int32, started int64, done func(error)) (repeated bool, err error) {
	if err := r.checkEpoch(epoch); err != nil {
		return false, err
	}
	if err := r.CheckWritable(); err != nil {
		return false, err
	}
	info, err := recordbatch.Validate(batch, recordbatch.Limits{Internal: true})
	if err != nil {
		return false, fmt.Errorf("append to %s-%d: %w", r.Topic(), r.id.Partition, err)
	}
	if !r.enoughISR() {
		return false, ErrNotEnoughReplicas
	}
	now := r.set.o.Now().UnixMilli()
	res, err := r.log.Append(batch, partition.AppendOptions{Info: info, LeaderEpoch: epoch, NowMs: now, Internal: true, Transaction: started})
	if err != nil {
		return false, fmt.Errorf("append to %s-%d: %w", r.Topic(), r.id.Partition, err)
	}
	r.noteInternalWrite()
	r.markLinks()
	w := &Waiter{Done: DoneFunc(func(_ *Waiter, err error) { done(err) })}
	r.Await(w, epoch, res.LastOffset+1, true, now+r.set.o.InternalTimeout.Milliseconds())
	return res.Duplicate, nil
}

// AppendMarker appends the marker of a transaction that began at started to a partition that this node leads. See AppendTransactional.
func (s *Set) AppendMarker(topic uuid.UUID, n int32, batch []byte, started int64, done func(error)) error {
	r := s.Get(topic, n)
	if r == nil {
		return ErrNotLeader
	}
	_, err := r.AppendTransactional(batch, r.LeaderEpoch(), started, done)
	return err
}

// checkEpoch returns nil if this node leads in exactly that epoch.
func (r *Replica) checkEpoch(epoch int32) error {
	if r.log == nil {
		return ErrOffline
	}
	if !r.leads.Load() || r.epoch.Load() != epoch {
		return fmt.Errorf("%s-%d in epoch %d: %w", r.Topic(), r.id.Partition, epoch, ErrNotLeader)
	}
	return nil
}

// Bounds returns the log start and end offsets, if this node leads in epoch.
func (r *Replica) Bounds(epoch int32) (start, end int64, err error) {
	if err := r.checkEpoch(epoch); err != nil {
		return 0, 0, err
	}
	return r.log.Start(), r.log.End(), nil
}

// AwaitHighWatermark waits until the high watermark reaches offset, even while too few replicas are in sync.
// It fails when the leadership in epoch ends.
func (r *Replica) AwaitHighWatermark(ctx context.Context, epoch int32, offset int64) error {
	w := NewFetchWaiter()
	w.Watch([]*Replica{r})
	defer w.Stop()
	for {
		if err := r.checkEpoch(epoch); err != nil {
			return err
		}
		if r.log.HighWatermark() >= offset {
			return nil
		}
		select {
		case <-w.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// ReadCommitted appends whole batches below the high watermark to dst, starting with the one that contains
// from. It reads at least one batch if there is one.
func (r *Replica) ReadCommitted(epoch int32, dst []byte, from int64, maxBytes int) ([]byte, error) {
	if err := r.checkEpoch(epoch); err != nil {
		return dst, err
	}
	out, err := r.log.Read(dst, from, r.log.HighWatermark(), maxBytes, true)
	r.ReportCorrupt(from, err)
	return out, err
}

// AdvanceStart advances the log start (for DeleteRecords, or to clean up group state); -1 means the high
// watermark. It returns the new log start, which is durable when AwaitStart returns, so that many partitions
// share a sync. It returns partition.ErrOutOfRange for offsets above the high watermark, and partition.ErrTiered
// if the start has to be committed: see Set.DeleteRecords.
func (r *Replica) AdvanceStart(offset int64) (int64, error) {
	offset, err := r.checkStart(offset)
	if err == nil {
		err = r.log.AdvanceStart(offset)
	}
	if err != nil {
		return 0, err
	}
	r.markLinks()
	return r.log.Start(), nil
}

// checkStart returns the offset that AdvanceStart would move the log start to.
func (r *Replica) checkStart(offset int64) (int64, error) {
	if err := r.CheckLeader(-1); err != nil {
		return 0, err
	}
	if err := r.CheckWritable(); err != nil {
		return 0, err
	}
	hw := r.log.HighWatermark()
	if offset == -1 {
		offset = hw
	}
	if offset < 0 || offset > hw {
		return 0, fmt.Errorf("delete records of %s-%d below %d, high watermark %d: %w", r.Topic(), r.id.Partition, offset, hw,
			partition.ErrOutOfRange)
	}
	return offset, nil
}

// durable is the log's hook: everything below end is on this node's disk. It runs on the WAL's completion
// goroutine.
func (r *Replica) durable(end int64) {
	r.mu.Lock()
	if r.leading == nil {
		r.mu.Unlock()
		return
	}
	r.leading.Durable(end) // even if isolated: it may continue in the same epoch, and this is not reported again
	if !r.leads.Load() {
		r.mu.Unlock()
		return
	}
	r.settleTurns()
	own := r.own.takeUpTo(min(end, r.leading.AckLimit()))
	all := r.advanceLocked()
	r.kickHandOver()
	r.mu.Unlock()
	finishIn(own, nil, true)
	finishIn(all, nil, true)
}

func (r *Replica) watch(n *fetchWatch) {
	r.mu.Lock()
	n.next = r.watches
	if n.next != nil {
		n.next.prev = n
	}
	r.watches = n
	r.mu.Unlock()
}

func (r *Replica) unwatch(n *fetchWatch) {
	r.mu.Lock()
	if n.prev != nil {
		n.prev.next = n.next
	} else {
		r.watches = n.next
	}
	if n.next != nil {
		n.next.prev = n.prev
	}
	r.mu.Unlock()
}

func (r *Replica) wakeLocked() {
	for n := r.watches; n != nil; n = n.next {
		n.w.wake()
	}
}

// expire ends waits whose deadline has passed.
func (r *Replica) expire(nowMs int64) {
	r.mu.Lock()
	r.settleTurns() // for changes that do not settle at once, such as a leader that has become unusable
	if r.all.first == nil && r.own.first == nil {
		r.mu.Unlock()
		return
	}
	all, own := r.all.takeExpired(nowMs), r.own.takeExpired(nowMs)
	r.mu.Unlock()
	finish(all, ErrTimeout)
	finish(own, ErrTimeout)
}

// drop ends all waits. The replica is no longer in the table, and its log is about to be dropped.
func (r *Replica) drop() {
	r.mu.Lock()
	r.leads.Store(false)
	r.dropped = true
	r.disconnectAll()
	r.leading, r.following = nil, nil
	r.settleTurns()
	r.resume()
	r.ticks.Store(false)
	all, own := r.all.takeAll(), r.own.takeAll()
	r.wakeLocked()
	r.mu.Unlock()
	finish(all, ErrNotLeader)
	finish(own, ErrNotLeader)
}
