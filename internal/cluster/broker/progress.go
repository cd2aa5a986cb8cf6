package broker

import (
	"fmt"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/controllerclient"
	"github.com/chronik-io/chronik/internal/cluster/session"
	"github.com/chronik-io/chronik/internal/storage/wal"
)

// CommitLog is a log on this node's disk. Neither method may wait for the disk.
type CommitLog interface {
	Pace() wal.Pace
	Probe()
}

func commitsOf(l CommitLog) session.Commits {
	p := l.Pace()
	return session.Commits{PendingMs: p.Pending.Milliseconds(), TookMs: p.Took.Milliseconds(), AgoMs: p.Ago.Milliseconds()}
}

// commits describes the logs for a heartbeat.
func (b *Broker) commits() []session.Commits {
	all := make([]session.Commits, len(b.o.Disk))
	for i, l := range b.o.Disk {
		all[i] = commitsOf(l)
	}
	return all
}

// noteProgress handles what the response to a heartbeat says about this broker's progress.
func (b *Broker) noteProgress(asked time.Time, answer *controllerclient.HeartbeatResponse) {
	v := answer.Verdict
	if previous, ok := b.standing.Update(asked, answer.FencedIn, v); ok && v.Excluded && !previous.Excluded {
		b.o.Logger.Warn("this broker is out of service", "reason", v.Reason())
	}
	if v.Excluded && !b.lacksFence.Load() && b.standing.LacksFence(b.o.Log.Image(), b.o.NodeID) {
		notify(b.kick) // stop leading without delay
	}
	if answer.Fenced && b.o.Interrupt != nil { // appends hold locks that the replicas need to stop leading, and keep clients from the new leaders
		b.o.Interrupt(session.StalledAfter)
	}
	for _, l := range b.o.Disk {
		if answer.Probe && commitsOf(l).Stale() {
			l.Probe()
		}
	}
}

// Stalled returns an error while the controller keeps this broker out of service because it makes no progress (H4, H5).
func (b *Broker) Stalled() error {
	if v := b.standing.Verdict(); v.Excluded || b.lacksFence.Load() {
		return fmt.Errorf("this node is fenced: %s", v.Reason())
	}
	return nil
}

// Troubles returns what is wrong with this node: the verdict of a controller that still answers, or else a commit that hangs.
func (b *Broker) Troubles() []chronikapi.Trouble {
	v := b.standing.Verdict()
	if v.Cause != "" && time.Duration(b.clock()-b.heard.Load()) <= IsolatedAfter {
		return []chronikapi.Trouble{v.Trouble(b.o.NodeID)}
	}
	var pendingMs int64
	for _, c := range b.commits() {
		pendingMs = max(pendingMs, c.PendingMs)
	}
	if pendingMs-b.pausedMs() < session.StalledAfter.Milliseconds() {
		return nil
	}
	return []chronikapi.Trouble{{Cause: chronikapi.TroubleDiskHangs, NodeID: b.o.NodeID, ForMs: pendingMs, DelayMs: pendingMs, Excluded: v.Excluded}}
}
