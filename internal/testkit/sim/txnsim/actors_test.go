package txnsim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/group"
	"github.com/chronik-io/chronik/internal/coordinator/txn"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// startClients starts what runs during the whole simulation: producers, workers that read, transform and write, and consumers.
func (w *world) startClients() {
	for i := range w.p.producers {
		w.keepAlive(fmt.Sprintf("p%d", i), oneIn(w.rng, 2), (*client).produceSome)
	}
	for i := range w.p.workers {
		w.keepAlive(fmt.Sprintf("w%d", i), oneIn(w.rng, 2), (*client).transformSome)
	}
	for _, p := range w.parts {
		if p.topic.name == outputs.name || p.topic.name == others.name {
			w.spawn(func() { w.consume(p) })
		}
	}
	w.spawn(w.watch)
	if w.p.deletesIDs {
		w.spawn(w.deleteIdleIDs)
	}
	if w.o.Seed%3 == 0 {
		w.spawn(w.abortAll)
	}
}

// keepAlive runs instances of a client, one after the other. Sometimes the next one starts while the previous one is still working.
func (w *world) keepAlive(id string, v2 bool, live func(*client)) {
	w.mu.Lock()
	if w.ledger.instances == nil {
		w.ledger.instances, w.ledger.inits = map[string]int{}, map[string]time.Time{}
		w.ledger.holder, w.ledger.commits, w.ledger.unsure = map[string]holder{}, map[string]int{}, map[string]bool{}
	}
	w.mu.Unlock()
	rng := rand.New(rand.NewPCG(w.rng.Uint64(), 0))
	w.clients.Go(func() {
		var all []chan struct{}
		for !w.stopping.Load() {
			c := w.newClient(id, v2)
			done := make(chan struct{})
			all = append(all, done)
			w.spawn(func() {
				defer close(done)
				if c.init(false) == nil {
					live(c)
				}
				c.trace("ends")
			})
			var overtake <-chan time.Time
			if !w.calm.Load() && oneIn(rng, w.p.zombies) {
				overtake = time.After(between(rng, 10*time.Millisecond, 8*time.Second))
			}
			select {
			case <-done:
			case <-overtake:
				w.mu.Lock()
				w.ledger.unsure[id] = true
				w.n.Overtaken++
				w.mu.Unlock()
			}
			w.sleep(between(rng, time.Millisecond, 300*time.Millisecond))
		}
		for _, done := range all {
			<-done
		}
	})
}

// think waits as clients do between requests, and sometimes longer than a transaction may take.
func (c *client) think() {
	switch {
	case c.w.calm.Load():
		c.w.sleep(between(c.rng, time.Millisecond, 2*time.Second))
	case oneIn(c.rng, c.w.p.pauses):
		c.w.sleep(between(c.rng, time.Second, 10*time.Second))
	default:
		c.w.sleep(between(c.rng, 0, c.w.p.think))
	}
}

// goesOn reports whether the instance begins another transaction, and not ends or crashes.
func (c *client) goesOn() bool {
	return !c.w.stopping.Load() && (c.w.calm.Load() || !oneIn(c.rng, 12))
}

// vanishes reports whether the instance crashes here.
func (c *client) vanishes() bool { return !c.w.calm.Load() && oneIn(c.rng, c.w.p.vanish) }

// produceSome writes transactions to random partitions.
func (c *client) produceSome() {
	targets := []*part{c.w.part(outputs, 0), c.w.part(outputs, 1), c.w.part(others, 0)}
	for c.goesOn() {
		c.think()
		c.w.begin(c)
		var err error
		for range 1 + c.rng.IntN(3) {
			if c.vanishes() {
				return
			}
			records := []*record{c.w.newRecord(-1, 0)}
			if oneIn(c.rng, 3) {
				records = append(records, c.w.newRecord(-1, 0))
			}
			if err = c.write(targets[c.rng.IntN(len(targets))], records...); err != nil {
				break
			}
			if oneIn(c.rng, 2) {
				c.think()
			}
		}
		if c.vanishes() {
			return
		}
		if err == nil {
			err = c.end(!oneIn(c.rng, 3))
		}
		if err != nil && !c.recover(err) {
			return
		}
	}
}

const theGroup = "group"

// member is a client's membership in the group.
type member struct {
	id         string
	generation int32
	assigned   []int32
}

// transformSome is a member of the group: it reads its partitions of the input, and writes a record for each of their records.
func (c *client) transformSome() {
	m := &member{}
	for c.goesOn() {
		if err := c.join(m); err != nil {
			c.w.sleep(between(c.rng, 10*time.Millisecond, 100*time.Millisecond))
			continue
		}
		positions, err := c.positions(m.assigned)
		for err == nil && c.goesOn() {
			c.think()
			if err = c.heartbeat(m); err != nil {
				break
			}
			if len(m.assigned) == 0 {
				continue
			}
			i := c.rng.IntN(len(m.assigned))
			to, aborted := positions[i]+1+c.rng.Int64N(3), false
			if aborted, err = c.transform(m, m.assigned[i], positions[i], to); err != nil {
				if !c.recover(err) {
					return
				}
				break
			}
			if c.vanishes() {
				return
			}
			if positions[i] = to; aborted {
				positions, err = c.positions(m.assigned)
			}
		}
	}
	if !c.vanishes() && m.id != "" {
		_, _ = ask(c, c.w.leaderOf(offsets), func(ctx context.Context, n *node, _ uint64) ([]error, error) {
			return n.groups.Leave(ctx, theGroup, []group.LeaveMember{{MemberID: m.id}})
		})
	}
}

func (w *world) leaderOf(t topic) int32 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.part(t, 0).leader
}

// transform writes the output for some records of the input, and commits the position behind them in the same transaction.
func (c *client) transform(m *member, input int32, from, to int64) (aborted bool, err error) {
	c.w.begin(c)
	for offset := from; offset < to; offset++ {
		if err := c.write(c.w.part(outputs, c.rng.Int32N(outputs.partitions)), c.w.newRecord(input, offset)); err != nil {
			return false, err
		}
	}
	if oneIn(c.rng, 2) {
		c.think()
	}
	err = c.commitOffset(group.CommitRequest{Group: theGroup, MemberID: m.id, Generation: m.generation, Retention: -1,
		Offsets: []group.CommitOffset{{Topic: inputs.name, TopicID: inputs.id, Partition: input, Offset: to, LeaderEpoch: -1}}})
	if err != nil {
		return false, err
	}
	if oneIn(c.rng, 3) {
		c.think()
	}
	commit := !oneIn(c.rng, 4)
	return !commit, c.end(commit)
}

// join makes the client a member of the next generation, and gets its partitions. The leader distributes them.
func (c *client) join(m *member) error {
	c.w.count(&c.w.n.Rebalances)
	p := c.w.part(offsets, 0)
	r := group.JoinRequest{Group: theGroup, MemberID: m.id, Client: group.Client{ID: c.id, Host: "/h"}, ProtocolType: "sim", Protocols: []group.Protocol{{Name: "any"}},
		SessionTimeout: 2 * time.Second, RebalanceTimeout: 1500 * time.Millisecond}
	joined, err := insist(c, p, "join", func(ctx context.Context, n *node, _ uint64) (group.JoinResult, error) { return n.groups.Join(ctx, r) })
	if err != nil {
		m.id = ""
		return err
	}
	m.id, m.generation = joined.MemberID, joined.Generation
	s := group.SyncRequest{Group: theGroup, MemberID: m.id, Generation: m.generation}
	for i, x := range joined.Members {
		var mine []byte
		for n := range int(inputs.partitions) {
			if n%len(joined.Members) == i {
				mine = append(mine, byte(n))
			}
		}
		s.Assignments = append(s.Assignments, group.Assignment{MemberID: x.MemberID, Data: mine})
	}
	synced, err := insist(c, p, "sync", func(ctx context.Context, n *node, _ uint64) (group.SyncResult, error) { return n.groups.Sync(ctx, s) })
	m.assigned = m.assigned[:0]
	for _, n := range synced.Assignment {
		m.assigned = append(m.assigned, int32(n))
	}
	c.trace("is in generation %d with %v", m.generation, m.assigned)
	return err
}

func (c *client) heartbeat(m *member) error {
	r := group.HeartbeatRequest{Group: theGroup, MemberID: m.id, Generation: m.generation}
	_, err := insist(c, c.w.part(offsets, 0), "heartbeat", func(ctx context.Context, n *node, _ uint64) (struct{}, error) {
		return struct{}{}, n.groups.Heartbeat(ctx, r)
	})
	return err
}

var errUnstable = errors.New("offset is unstable")

// positions returns the committed offsets. It waits while transactions may change them (T18).
func (c *client) positions(partitions []int32) ([]int64, error) {
	for {
		all, err := insist(c, c.w.part(offsets, 0), "fetch offsets", func(ctx context.Context, n *node, _ uint64) ([]int64, error) {
			got, err := n.groups.FetchOffsets(ctx, theGroup, []group.TopicPartitions{{Topic: inputs.name, TopicID: inputs.id, Partitions: partitions}})
			if err != nil {
				return nil, err
			}
			var all []int64
			for _, p := range got[0].Partitions {
				if p.Unstable {
					return nil, errUnstable
				}
				all = append(all, max(p.Offset, 0))
			}
			return all, nil
		})
		if !errors.Is(err, errUnstable) {
			c.trace("positions %v of %v", all, partitions)
			return all, err
		}
		c.w.count(&c.w.n.Unstable)
		if !c.w.sleep(between(c.rng, 20*time.Millisecond, 100*time.Millisecond)) {
			return nil, err
		}
	}
}

// watch checks that unavailable partitions delay only their own transactions (T3).
func (w *world) watch() {
	type key struct {
		id      string
		started int64
	}
	since := map[key]time.Time{}
	for w.sleep(time.Second + 7*time.Nanosecond) {
		w.mu.Lock()
		p := w.part(states, 0)
		leader, _ := p.current()
		w.mu.Unlock()
		if leader == nil {
			clear(since)
			continue
		}
		all, err := leader.node.txns.List(txn.Filter{})
		if err != nil {
			continue
		}
		for _, d := range all {
			k := key{d.ID, d.StartedMs}
			if !strings.HasPrefix(d.State.String(), "Prepare") {
				delete(since, k)
				continue
			}
			if since[k].IsZero() {
				since[k] = time.Now()
			}
			from := since[k]
			w.mu.Lock()
			for _, x := range append(w.partsOf(d.Partitions), p) {
				if x.leader == metadata.NoLeader && !w.im.TopicByID(x.topic.id).InTrash() { // T21; but each deletion begins the wait of T22 anew
					from = time.Now()
				} else if x.disturbed.After(from) {
					from = x.disturbed
				}
			}
			w.mu.Unlock()
			if d := time.Since(from); d > 13*time.Second {
				w.fail("the transaction of %s made no progress for %v, although its partitions are available", k.id, d)
			}
		}
	}
}
