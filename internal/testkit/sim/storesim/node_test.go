package storesim

import (
	"context"
	"errors"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/tier/heads"
	"github.com/chronik-io/chronik/internal/remote/tier/owner"
	"github.com/chronik-io/chronik/internal/remote/tier/upload"
)

const (
	// deafMs is the longest time for which a node gets no metadata.
	deafMs = 1000
	// ownerValidMs is how long the leaders of a node share a check of the owner.
	ownerValidMs = 60
)

// node is a node of a cluster. It is an owner.Log, an upload.Owner and a heads.Cluster.
type node struct {
	w  *world
	c  *cluster
	id int32
	*state

	up                         bool
	life                       int   // how often it has stopped
	cutOffUntilMs, deafUntilMs int64 // it gets no pushes and requests; no metadata

	uploads   *upload.Options
	checked   ownerCheck
	proposals []*leadership // whose heads wait for the next event
	session   *session
}

type ownerCheck struct {
	untilMs, reached int64
	err              error
}

func (n *node) reachable() bool { return n.up && n.w.now >= n.cutOffUntilMs }

// alive returns a test for whether the node has not stopped since this call.
func (n *node) alive() func() bool {
	life := n.life
	return func() bool { return n.life == life }
}

// start starts the node. It leads nothing in the epochs that it had.
func (n *node) start() {
	w := n.w
	n.up = true
	n.uploads = upload.Options{Store: n.c.store(), Owner: n, NowMs: w.nowMs, Random: w.rng.Uint64, Scheduled: true, ChunkBytes: w.chunkBytes,
		BlockBytes: w.blockBytes, PageEntries: w.pageEntries, ProgressMs: w.limitMs / 2, MaxPending: 6,
		MergeFrom: w.pageEntries, MergeBytes: 3 * w.chunkBytes}.WithDefaults()
	n.failOver()
	n.apply(n.c.state)
}

func (n *node) stop() {
	n.up, n.checked, n.proposals, n.session = false, ownerCheck{}, nil, nil
	n.life++
	for _, p := range n.c.parts {
		p.replicas[n.id-1].forget()
	}
}

func (n *node) crash() {
	if !n.up {
		return
	}
	w := n.w
	w.note("node crashes")
	n.stop()
	downMs := w.lasting(1500)
	w.after(w.between(0, min(downMs, 300)), n.failOver)
	w.after(downMs, func() {
		if n.c.running {
			n.start()
		}
	})
}

func (n *node) failOver() {
	for _, p := range n.c.parts {
		if _, s := p.in(n.c.image); s != nil && n.c.running && (s.Leader == n.id || s.Leader == metadata.NoLeader && n.up && s.InISR(n.id)) {
			p.elect()
		}
	}
}

func (n *node) apply(s *state) {
	if !n.up || s.image.Offset() < n.image.Offset() {
		return
	}
	n.state = s
	for _, p := range n.c.parts {
		p.replicas[n.id-1].apply()
	}
}

func (n *node) Image() *metadata.Image        { return n.image }
func (n *node) Confirm(context.Context) error { return errDeposed }

func (n *node) Hash(_ context.Context, offset int64) (owner.Hash, error) {
	return n.c.history[offset].hash, nil
}

func (c *cluster) prefix(log owner.Log) owner.Prefix {
	return owner.Prefix{Store: c.store(), ClusterID: c.id, Log: log, NowMs: c.w.nowMs}
}

func (n *node) Check(ctx context.Context) (int64, error) {
	if n.w.now >= n.checked.untilMs {
		reached, err := n.c.prefix(n).Check(ctx)
		if errors.Is(err, owner.ErrBehind) {
			n.w.sleep(20)
			reached, err = n.c.prefix(n).Check(ctx)
		}
		n.checked = ownerCheck{n.w.now + ownerValidMs, reached, err}
	}
	return n.checked.reached, n.checked.err
}

// propose adds the head of a leader to the node's next event.
func (n *node) propose(d *leadership) {
	if n.proposals = append(n.proposals, d); len(n.proposals) > 1 {
		return
	}
	n.w.spawn(n.alive(), func() {
		n.w.sleep(n.w.between(1, 40))
		some := n.proposals
		n.proposals = nil
		n.commitHeads(some)
	})
}

// commitHeads stands for heads.Client.Commit.
func (n *node) commitHeads(some []*leadership) {
	var changes []metadata.HeadChange
	var sent []*leadership
	for _, d := range some {
		change := d.sent
		thaw, err := heads.Prepare(background, d.replica, &change)
		if thaw != nil {
			defer thaw()
		}
		if err != nil {
			d.resolve(err)
		} else {
			changes, sent = append(changes, change), append(sent, d)
		}
	}
	for i, err := range heads.Propose(background, n, changes) {
		sent[i].resolve(err)
	}
}

func (n *node) Send(ctx context.Context, changes []metadata.HeadChange) ([]error, error) {
	return ask(&n.w.schedule, func() ([]error, error) {
		outcomes, err := n.c.term.controller.Store.CommitHeads(ctx, n.id, changes)
		for _, refusal := range outcomes {
			n.w.noteIf(errors.Is(refusal, metadata.ErrHeadEpoch), "head of a deposed leader refused")
			if errors.Is(refusal, metadata.ErrHeadInvalid) {
				n.w.failf("%s refuses a head: %v", n.c, refusal)
			}
		}
		return outcomes, err
	})
}

func (n *node) Shown(c *metadata.HeadChange) (*metadata.Head, int32, bool) {
	_, p := n.image.Partition(c.TopicID, c.Partition)
	if p == nil {
		return nil, 0, false
	}
	return n.image.Head(c.TopicID, c.Partition), p.LeaderEpoch, true
}

func (n *node) Pause(context.Context, bool) error {
	n.w.sleep(max(n.w.between(5, 20), (n.deafUntilMs-n.w.now)/2))
	return nil
}
