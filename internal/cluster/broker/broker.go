package broker

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/controllerclient"
	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/cluster/session"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/uuid"
)

const (
	// IsolatedAfter is how long a broker continues to lead without contact to a controller. By then the controller, if there is one, has
	// fenced it.
	IsolatedAfter = 6 * time.Second
	// pausedFor is the shortest pause of this process after which it must contact the controller before it leads again: others may lead by
	// then.
	pausedFor = 2 * time.Second
	// pauseReportedFor is how long heartbeats report a pause: until the broker is in service again, which takes three heartbeats.
	pauseReportedFor = 5 * time.Second
	// heartbeatTimeout and heartbeatsMost bound the heartbeats in flight, so that a late one does not delay the next.
	heartbeatTimeout = 2 * time.Second
	heartbeatsMost   = 4
	// answersMost bounds the answers that wait for their metadata. They do not count as in flight: a broker that receives no metadata must
	// not become silent.
	answersMost = 32
)

// Options configure a Broker.
type Options struct {
	NodeID      int32
	Incarnation uuid.UUID // identifies this process in the registration
	DataDir     string    // on the disk whose usage is reported
	Log         *metalog.Log
	Client      *controllerclient.Client
	Replicas    *replica.Set
	Mesh        *peer.Mesh
	Detector    *Detector
	// DiskFull reports whether this node accepts no records because its disk is full; nil if that never happens.
	DiskFull func() bool
	// WALBlocked reports whether it accepts none because damage has filled its WAL; nil if that never happens.
	WALBlocked func() bool
	// MinFreeBytes is the setting min_free_bytes.
	MinFreeBytes int64
	// StoreFaults reports whether this node lacks the cluster's store, or fails to read it; nil if that never happens.
	StoreFaults func() (lacks, fails bool)
	// Disk lists the logs whose commits the heartbeats describe (H4).
	Disk []CommitLog
	// Interrupt ends the appends that wait for a disk that has hung for this long; nil if none do.
	Interrupt func(after time.Duration)
	// Changed is called after Replicas has started or stopped to lead because contact with the controller was lost or restored.
	Changed func()
	Logger  *slog.Logger
}

// Broker is this node's role as a broker of the cluster. It sends heartbeats and the offset of its metadata image to the controller and
// stops leading when no controller answers, or when one reports a fence that the image lacks.
//
// Run maintains the lease; the other fields are atomics. Heartbeats are sent from their own goroutines, which wait for no disk and no
// lock.
type Broker struct {
	o Options

	ready    atomic.Bool
	isolated atomic.Bool
	heard    atomic.Int64 // send time of the newest answered heartbeat, on the clock of began
	answered atomic.Int64 // when the last answer arrived
	current  atomic.Int64 // like heard, for heartbeats whose answer's metadata this node has applied
	paused   atomic.Int64 // minimum duration of the last pause of this process, in nanoseconds
	pauseEnd atomic.Int64 // when the last pause ended
	resumed  atomic.Int64 // when this process resumed after a pause or a loss of the controller: older metadata may be stale
	ran      atomic.Int64 // when run last looped, on the same clock; long ago if the process was paused

	confirmation session.Confirmation // of this broker's leadership
	standing     session.Standing
	lacksFence   atomic.Bool // the controller has fenced this broker, and the image does not show it

	began     time.Time
	kick      chan struct{} // capacity 1: requests an immediate heartbeat
	newImage  chan struct{} // capacity 1: the image has changed
	changed   chan struct{} // capacity 1: the controller or the brokers in the image have changed
	onlyVoter func() bool   // reports whether no other node can become the controller
	slots     chan struct{} // heartbeats in flight
	answers   chan struct{} // answers that wait for their metadata
	lease     chan struct{} // capacity 1: isolated has changed
}

// New connects a broker to the metadata log, which must not run yet.
func New(o Options) *Broker {
	b := &Broker{o: o, began: time.Now(), kick: make(chan struct{}, 1), newImage: make(chan struct{}, 1), changed: make(chan struct{}, 1),
		slots: make(chan struct{}, heartbeatsMost), answers: make(chan struct{}, answersMost), lease: make(chan struct{}, 1), onlyVoter: o.Detector.OnlyVoter}
	o.Log.Subscribe(func(_, _ *metadata.Image, d *metadata.Delta) {
		notify(b.newImage)
		if len(d.Brokers) > 0 {
			notify(b.changed)
		}
	})
	o.Log.SubscribeRole(func(bool, uint64) {
		notify(b.kick)
		notify(b.changed)
	})
	return b
}

func notify(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Enter unfences the broker, now that clients can reach it, and returns when its own image shows this.
func (b *Broker) Enter(ctx context.Context) error {
	b.ready.Store(true)
	notify(b.kick)
	for {
		im := b.o.Log.Image()
		if self := im.Broker(b.o.NodeID); self != nil && self.Incarnation == b.o.Incarnation && !self.Fenced {
			return nil
		}
		wait, cancel := context.WithTimeout(ctx, session.HeartbeatEvery)
		_ = b.o.Log.WaitApplied(wait, im.Offset()+1) // wait for the next image or the timeout
		cancel()
		if ctx.Err() != nil {
			return fmt.Errorf("wait for the broker to be in service: %w", ctx.Err())
		}
	}
}

// Run sends heartbeats and maintains the lease.
func (b *Broker) Run(ctx context.Context) error {
	tick := pause.NewTicker(session.HeartbeatEvery)
	defer tick.Stop()
	var running sync.WaitGroup
	defer running.Wait() // heartbeats in flight end with ctx
	running.Go(func() { b.applyLease(ctx) })
	for {
		now := b.clock()
		if paused := time.Duration(now - b.ran.Load()); paused > pausedFor {
			b.o.Logger.Warn("process was paused", "ms", paused.Milliseconds())
			// The process may have run for up to one interval. Pauses in quick succession add up: one commit may span them all.
			b.paused.Store(int64(time.Duration(b.pausedMsAt(b.ran.Load()))*time.Millisecond + paused - session.HeartbeatEvery))
			b.resumed.Store(now)
			b.pauseEnd.Store(now)
		}
		b.checkLease()
		b.ran.Store(now) // after checkLease, so that Isolated returns true throughout
		select {
		case b.slots <- struct{}{}:
			running.Go(func() { b.beat(ctx) })
		default: // the controller does not answer; wait for the heartbeats in flight
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		case <-b.kick:
		}
	}
}

// beat sends one heartbeat, and frees its slot.
func (b *Broker) beat(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, heartbeatTimeout)
	defer cancel()
	sent, asked := b.clock(), time.Now()
	h := session.Heartbeat{Ready: b.ready.Load(), PausedMs: b.pausedMs(), DiskFull: b.o.DiskFull != nil && b.o.DiskFull(),
		Commits: b.commits(), Verdict: b.standing.Verdict(), Unanswered: time.Duration(sent-b.answered.Load()) > session.UnansweredAfter}
	h.WALBlocked = b.o.WALBlocked != nil && b.o.WALBlocked()
	if b.o.StoreFaults != nil {
		h.NoStore, h.StoreFails = b.o.StoreFaults()
	}
	answer, err := b.o.Client.Heartbeat(ctx, h)
	<-b.slots
	switch {
	case err != nil:
		b.o.Logger.Debug("heartbeat failed", "error", err)
	case answer.Unknown:
		b.o.Logger.Warn("heartbeat refused", "error", controllerclient.ErrNotRegistered)
	default:
		raise(&b.heard, sent)
		raise(&b.answered, b.clock())
		b.noteProgress(asked, &answer)
		if !b.awaitApplied(ctx, answer.Offset) {
			return // a later heartbeat does the rest
		}
		raise(&b.current, sent)
		if answer.ConfirmedAgo > 0 {
			b.confirmation.Renew(asked.Add(-answer.ConfirmedAgo))
		}
		if b.isolated.Load() {
			notify(b.kick) // resume leading without delay
		}
	}
}

// awaitApplied reports whether this node has applied the metadata up to offset before ctx ends.
func (b *Broker) awaitApplied(ctx context.Context, offset int64) bool {
	select {
	case b.answers <- struct{}{}:
		defer func() { <-b.answers }()
		return b.o.Log.WaitApplied(ctx, offset) == nil
	default:
		return false
	}
}

// pausedMs returns the duration of the last pause of this process while heartbeats still report it, or 0.
func (b *Broker) pausedMs() int64 { return b.pausedMsAt(b.clock()) }

func (b *Broker) pausedMsAt(now int64) int64 {
	if end := b.pauseEnd.Load(); end == 0 || now-end > int64(pauseReportedFor) {
		return 0
	}
	return b.paused.Load() / int64(time.Millisecond)
}

// clock returns the time since this broker was created, in nanoseconds.
func (b *Broker) clock() int64 { return int64(time.Since(b.began)) }

// raise sets at to the time to, unless at is already later.
func raise(at *atomic.Int64, to int64) {
	for {
		last := at.Load()
		if to <= last || at.CompareAndSwap(last, to) {
			return
		}
	}
}

// checkLease stops leading when no controller has answered for too long. It resumes when one has answered and this node has applied the
// controller's metadata; before that it might lead partitions that others lead by now.
func (b *Broker) checkLease() {
	now := b.clock()
	b.lacksFence.Store(b.standing.LacksFence(b.o.Log.Image(), b.o.NodeID))
	silent, isolated := time.Duration(now-b.heard.Load()), b.over(now)
	if !b.isolated.CompareAndSwap(!isolated, isolated) {
		return
	}
	switch {
	case !isolated:
		b.o.Logger.Info("controller contact restored: this broker can lead again")
	case b.lacksFence.Load():
		raise(&b.resumed, now)
		b.o.Logger.Warn("fenced by the controller: this broker stops leading", "reason", b.standing.Verdict().Reason())
	default:
		raise(&b.resumed, now)
		b.o.Logger.Warn("lost contact with the controller: this broker stops leading", "silent_ms", silent.Milliseconds())
	}
	notify(b.lease)
}

// applyLease makes the replicas follow the lease. It has a goroutine of its own, because their locks may be held while the disk hangs.
func (b *Broker) applyLease(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-b.lease:
		}
		b.o.Replicas.SetIsolated(b.isolated.Load())
		b.o.Changed()
	}
}

// over reports whether this broker must stop leading. The only voter never has to: no other controller can exist.
func (b *Broker) over(now int64) bool {
	return !b.onlyVoter() && (b.lacksFence.Load() || time.Duration(now-b.heard.Load()) > IsolatedAfter || b.current.Load() < b.resumed.Load())
}

// Confirmed reports whether a controller with a majority has confirmed this node's leaderships recently. If it returns false, it also triggers a heartbeat to request a confirmation.
func (b *Broker) Confirmed() bool {
	if b.confirmation.Holds(time.Now()) || b.onlyVoter() {
		return true
	}
	if b.clock()-b.ran.Load() > int64(askAgain) {
		notify(b.kick)
	}
	return false
}

// Isolated reports whether others may lead this node's partitions, because it had no controller for too long. It returns true after a pause of the process even before run has detected it.
func (b *Broker) Isolated() bool {
	return b.isolated.Load() || time.Duration(b.clock()-b.ran.Load()) > pausedFor && !b.onlyVoter()
}

// ReportApplied reports the offset of each new image to the controller, because admin requests are answered only when all brokers have applied the
// change.
func (b *Broker) ReportApplied(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-b.newImage:
		}
		b.o.Client.ReportApplied()
	}
}
