package broker

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/cluster/controllerclient"
	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/pause"
)

// ResignWithin bounds Resign.
const ResignWithin = bothWithin + leaveWithin + transferWithin + resignLinger

// A stopping node has five seconds in total, including closing its logs and sending the last responses.
const (
	// handOversWithin bounds how long a stopping node hands over its leaderships.
	handOversWithin = 2200 * time.Millisecond
	// replacedWithin bounds how long it then waits for returning replicas if too few are in sync without it. bothWithin bounds the sum of both
	// waits, so that there is time left to close the logs.
	replacedWithin = time.Second
	bothWithin     = 2400 * time.Millisecond
	replacedPoll   = 50 * time.Millisecond
	// leaveWithin bounds the last request, which moves the partitions that could not be handed over.
	leaveWithin = 300 * time.Millisecond
	// transferWithin bounds the transfer of the metadata log's leadership. Without it, the others elect a leader after this node has stopped.
	transferWithin = 500 * time.Millisecond
	// resignLinger is how long the node continues to answer afterwards, so that clients learn the new leaders from it.
	resignLinger = 200 * time.Millisecond
)

// announceFirstMost is the number of replicas up to which a node announces its stop before it hands anything over. The announcement keeps
// other stopping nodes from choosing it as a successor. But every node then updates all its replicas, which takes a second for 100,000.
const announceFirstMost = 10_000

// Resign transfers this node's leaderships, partitions first, then the metadata log, so that clients do not notice the stop. Partitions
// are handed over: their next leaders have every acknowledged record (G20). The rest is moved even if the steps before were late. Partitions
// that no other node may lead stay. It never fails: a node that cannot resign is fenced like a crashed one.
func (b *Broker) Resign(ctx context.Context) error {
	if b.o.Log.Image().BrokerCount() < 2 || b.alone() {
		return nil
	}
	both, done := context.WithTimeout(ctx, bothWithin)
	defer done()
	asking, cancel := context.WithTimeout(both, handOversWithin)
	defer cancel()
	go func() { // in the background, as the other nodes may be stopping too
		for asking.Err() == nil {
			if b.alone() {
				cancel()
			}
			_ = pause.For(asking, replacedPoll)
		}
	}()
	if len(b.o.Replicas.All()) > announceFirstMost {
		b.handOverOnce(asking)
	}
	err := asking.Err()
	if err == nil {
		err = b.announceStop(asking)
	}
	if err == nil {
		b.handOverAll(asking)
		b.awaitReplacement(both)
	} else {
		b.o.Logger.Warn("stop not announced in time", "error", err)
		if b.alone() || errors.Is(err, controllerclient.ErrNotRegistered) {
			return nil
		}
	}
	b.leaveRest(ctx)
	if b.o.Detector.leading() {
		transfer, cancel := context.WithTimeout(ctx, transferWithin)
		b.o.Detector.HandOver(transfer, "this node stops")
		cancel()
	}
	_ = pause.For(ctx, resignLinger)
	return nil
}

// announceStop asks the controller to assign no more leaderships to this node, and returns when this node's image shows this. It does not
// wait for the answer then: a controller of an earlier release answers only when the node has left all ISRs.
func (b *Broker) announceStop(ctx context.Context) error {
	request, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		defer cancel()
		b.awaitSelf(request, func(self *metadata.Broker) bool { return self.Stopping })
	}()
	err := b.o.Client.Resign(request, false)
	if self := b.self(b.o.Log.Image()); err != nil && (self == nil || !self.Stopping) {
		return err
	}
	b.awaitSelf(ctx, func(self *metadata.Broker) bool { return self.Stopping || self.Fenced })
	return nil
}

// self returns the registration of this process, or nil.
func (b *Broker) self(im *metadata.Image) *metadata.Broker {
	if self := im.Broker(b.o.NodeID); self != nil && self.Incarnation == b.o.Incarnation {
		return self
	}
	return nil
}

// awaitSelf waits until the registration of this process meets a condition or is gone, or ctx is done.
func (b *Broker) awaitSelf(ctx context.Context, meets func(self *metadata.Broker) bool) {
	for im := b.o.Log.Image(); ctx.Err() == nil; im = b.o.Log.Image() {
		if self := b.self(im); self == nil || meets(self) {
			return
		}
		if b.o.Log.WaitApplied(ctx, im.Offset()+1) != nil {
			return
		}
	}
}

// handOverAll hands over every partition that another replica can lead, until none is left or ctx is done.
func (b *Broker) handOverAll(ctx context.Context) {
	for ctx.Err() == nil {
		tried, failed := b.handOverOnce(ctx)
		if tried == 0 {
			return
		}
		if failed > 0 {
			_ = pause.For(ctx, registerEvery)
		}
	}
}

// handOverOnce tries once to hand over each partition that another replica can lead.
func (b *Broker) handOverOnce(ctx context.Context) (tried, failed int) {
	im := b.o.Log.Image()
	moves := b.o.Replicas.Leaderships(im)
	if len(moves) == 0 {
		return 0, 0
	}
	began := time.Now()
	controller.ChooseSuccessors(im, moves)
	var last error
	for _, err := range b.o.Replicas.HandOverToAny(ctx, moves) {
		if err != nil {
			failed++
			last = err
		}
	}
	b.o.Logger.Info("leaderships handed over", "count", len(moves)-failed, "ms", time.Since(began).Milliseconds())
	if failed > 0 {
		b.o.Logger.Warn("leaderships not handed over", "count", failed, "error", last)
	}
	return len(moves), failed
}

// alone reports whether no other node is connected, so that nothing can be handed over.
func (b *Broker) alone() bool {
	return !slices.ContainsFunc(b.o.Mesh.Peers(), func(p peer.PeerStatus) bool { return p.Out || p.In })
}

// awaitReplacement waits while a partition needs this node as an in-sync replica and another replica, in service, is about to join the
// ISR. Without this wait, stopping a node right after another one has returned would make the partition unavailable to producers in
// between.
func (b *Broker) awaitReplacement(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, replacedWithin)
	defer cancel()
	for im := b.o.Log.Image(); needed(im, b.o.NodeID) && ctx.Err() == nil; im = b.o.Log.Image() {
		wait, done := context.WithTimeout(ctx, replacedPoll)
		_ = b.o.Log.WaitApplied(wait, im.Offset()+1) // wait for the next image or the timeout
		done()
		if err := b.o.Client.Resign(ctx, false); err != nil { // leaves the ISRs that have grown
			b.o.Logger.Debug("cannot leave the ISRs", "error", err)
		}
		b.handOverAll(ctx)
	}
}

// needed reports whether a partition has too few in-sync replicas without the given broker, and a replica in service that may still join.
func needed(im *metadata.Image, id int32) bool {
	for t := range im.Topics() {
		for _, p := range t.Partitions {
			if !p.InISR(id) || len(p.ISR) > im.MinISR(t.Name, len(p.OriginalReplicas())) {
				continue
			}
			if slices.ContainsFunc(p.Replicas, func(other int32) bool {
				return other != id && !p.InISR(other) && im.InService(other)
			}) {
				return true
			}
		}
	}
	return false
}

// inSpareISR reports whether a broker follows in an ISR that is large enough without it.
func inSpareISR(im *metadata.Image, id int32) bool {
	for t := range im.Topics() {
		for _, p := range t.Partitions {
			follows := p.Leader != id && p.Leader != metadata.NoLeader && p.InISR(id)
			if follows && len(p.ISR) > im.MinISR(t.Name, len(p.OriginalReplicas())) {
				return true
			}
		}
	}
	return false
}

// leaveRest moves the leadership of partitions that could not be handed over in time. The new leaders may lack records that were
// acknowledged with acks=1. Then it leaves the ISRs that the controller has postponed.
func (b *Broker) leaveRest(ctx context.Context) {
	im := b.o.Log.Image()
	left := len(b.o.Replicas.Leaderships(im))
	ctx, cancel := context.WithTimeout(ctx, leaveWithin)
	defer cancel()
	if left == 0 {
		if !inSpareISR(im, b.o.NodeID) {
			return
		}
		if err := b.o.Client.Resign(ctx, false); err != nil {
			b.o.Logger.Info("stopping before this node has left all ISRs", "error", err)
		}
		return
	}
	b.o.Logger.Warn("new leaders may lack records acknowledged with acks=1: no replica caught up in time", "count", left)
	if err := b.o.Client.Resign(ctx, true); err != nil {
		b.o.Logger.Warn("stopping while this node still leads partitions", "count", left, "error", err)
	}
}
