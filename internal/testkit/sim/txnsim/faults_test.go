package txnsim

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/coordinator/txn"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// profile is how often things happen. A number is the n of "one in n"; 0 means never.
type profile struct {
	producers, workers int
	length             time.Duration // with faults
	think              time.Duration // between requests
	every              time.Duration // between faults of the nodes, on average
	idExpiration       time.Duration
	metadataDelay      time.Duration
	cleanRecords       int

	loseRequest, lateRequest, loseCall, lateMarker, slowCopy, slowVerify, pauses, vanish, zombies int

	kills, outages int  // of 10 faults of the nodes; the others are planned changes of leaders
	lastEpochs     bool // the epochs of some producers are nearly used up
	deletes        bool // records of a topic are deleted
	deletesIDs     bool // a tool deletes idle transactional ids
	trash          bool // a topic is deleted while it is unavailable, and restored
}

// draw draws the profile of this seed.
func (w *world) draw() {
	pick := func(a ...int) int { return a[w.rng.IntN(len(a))] }
	ms := func(a ...int) time.Duration { return time.Duration(pick(a...)) * time.Millisecond }
	w.p = profile{producers: pick(1, 2, 3), workers: pick(0, 1, 2, 2), length: ms(3000, 6000, 12000), think: ms(50, 200, 600), every: ms(300, 1000, 4000),
		idExpiration: ms(8000, 60000), metadataDelay: ms(2, 50, 500), cleanRecords: pick(10, 1000),
		loseRequest: pick(0, 30, 100), lateRequest: pick(0, 10, 40), loseCall: pick(0, 10, 50), lateMarker: pick(0, 3, 20), slowCopy: pick(0, 4, 20),
		slowVerify: pick(0, 5, 20), pauses: pick(0, 20, 60), vanish: pick(0, 20, 60), zombies: pick(0, 2, 5), kills: pick(0, 3, 8), outages: pick(0, 0, 1),
		lastEpochs: oneIn(w.rng, 6), deletes: oneIn(w.rng, 4), deletesIDs: w.o.Seed%5 == 1}
	name := w.o.Profile
	if name == "" {
		name = profileNames[w.o.Seed%uint64(len(profileNames))]
	}
	if set := profiles[name]; set != nil {
		set(&w.p)
	}
	w.trace("profile %s: %+v", name, w.p)
}

// profiles make the conditions of certain mistakes more likely.
var profiles = map[string]func(*profile){
	"outages": func(p *profile) { p.producers, p.outages, p.every, p.length = 3, 5, 3*time.Second, 25*time.Second },
	"leaders": func(p *profile) { p.kills, p.every, p.slowCopy, p.outages = 0, 200*time.Millisecond, 3, 0 },
	"crashes": func(p *profile) { p.kills, p.every, p.outages = 9, 2*time.Second, 0 },
	"late":    func(p *profile) { p.lateRequest, p.lateMarker, p.slowVerify, p.think = 8, 2, 4, 400*time.Millisecond },
	"groups":  func(p *profile) { p.workers, p.producers, p.pauses, p.cleanRecords = 3, 0, 15, 10 },
	"deletes": func(p *profile) { p.deletes, p.producers, p.every, p.outages = true, 3, 300*time.Millisecond, 0 },
	"trash": func(p *profile) {
		p.trash, p.producers, p.deletes, p.kills, p.outages, p.length, p.think = true, 3, false, 1, 0, 30*time.Second, 200*time.Millisecond
	},
	"idle":   func(p *profile) { p.deletesIDs, p.producers, p.vanish = true, 3, 20 },
	"epochs": func(p *profile) { p.lastEpochs, p.producers = true, 3 },
}

var profileNames = []string{"any", "outages", "leaders", "crashes", "late", "groups", "epochs", "deletes", "trash"}

// runFaults disturbs nodes and partitions for the length of the profile, and then repairs everything.
func (w *world) runFaults() {
	end := time.Now().Add(w.p.length)
	if w.p.trash {
		w.spawn(w.useTrash)
	}
	for w.failure.Load() == nil {
		d := between(w.rng, w.p.every/10, 2*w.p.every)
		if time.Now().Add(d).After(end) {
			w.sleep(time.Until(end))
			return
		}
		w.sleep(d)
		switch k := w.rng.IntN(10); {
		case k < w.p.kills:
			w.crash()
		case k < w.p.kills+w.p.outages:
			w.outage()
		default:
			w.mu.Lock()
			if w.p.deletes && oneIn(w.rng, 3) {
				w.deleteRecords()
			}
			p := w.parts[w.rng.IntN(len(w.parts))]
			if leader, follower := p.current(); leader != nil && follower != nil && p.synced {
				p.elect(follower.node.id)
			}
			w.mu.Unlock()
		}
	}
}

// deleteRecords moves the log start of a partition, perhaps into open transactions (T16). mu is held.
func (w *world) deleteRecords() {
	p := w.part(others, 0)
	leader, _ := p.current()
	if leader == nil {
		return
	}
	n := leader.log.Start() + w.rng.Int64N(leader.log.HighWatermark()-leader.log.Start()+1)
	w.trace("%v: records below %d are deleted", p, n)
	w.n.Deletes++
	if err := leader.log.AdvanceStart(n); err != nil {
		w.fail("%v: delete records below %d: %v", p, n, err)
	}
	p.follow()
}

// crash kills a node. The controller notices, the other node takes over where it is in sync, and the node starts again.
func (w *world) crash() {
	i := w.rng.IntN(2)
	w.mu.Lock()
	w.n.Crashes++
	id := w.nodes[i].id
	w.trace("node %d crashes", id)
	n := w.nodes[i]
	w.mu.Unlock()
	disk := n.kill()
	w.sleep(between(w.rng, time.Millisecond, 400*time.Millisecond))
	w.mu.Lock()
	for _, p := range w.parts {
		switch {
		case p.leader == 3-id || p.leader == id && p.synced:
			p.synced = false
			if p.leader == id {
				p.elect(3 - id)
			}
			p.advance()
		case p.leader == id:
			p.elect(metadata.NoLeader)
		}
	}
	w.mu.Unlock()
	w.sleep(between(w.rng, time.Millisecond, 3*time.Second))
	w.trace("node %d starts", id)
	w.start(id, disk)
	w.mu.Lock()
	for _, p := range w.parts {
		if p.leader == metadata.NoLeader && !p.outage {
			p.elect(p.last)
		}
	}
	w.mu.Unlock()
}

// outage takes one partition out of service for a while.
func (w *world) outage() {
	w.mu.Lock()
	defer w.mu.Unlock()
	p := w.parts[w.rng.IntN(len(w.parts))]
	if p.outage || p.leader == metadata.NoLeader || p.topic.name == states.name && w.rng.IntN(3) > 0 {
		return
	}
	w.n.Outages++
	p.outage = true
	p.elect(metadata.NoLeader)
	d := between(w.rng, 100*time.Millisecond, 30*time.Second)
	w.spawn(func() {
		for end := time.Now().Add(d); time.Now().Before(end) && !w.calm.Load(); {
			if !w.sleep(100 * time.Millisecond) {
				return
			}
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		p.outage = false
		p.elect(p.last)
	})
}

// partsOf returns the partitions of a transaction. mu is held.
func (w *world) partsOf(all []txn.Partition) (parts []*part) {
	for _, x := range all {
		for _, p := range w.parts {
			if p.topic.name == x.Topic && p.n == x.Partition {
				parts = append(parts, p)
			}
		}
	}
	return parts
}

// settle lets the clients work without faults, stops them, and checks the result.
func (w *world) settle() {
	idle := w.idle()
	// Members think for longer than a rebalance waits for them, so one rebalance may cause the next many times.
	for end := time.Now().Add(2 * time.Minute); idle != "" && time.Now().Before(end) && w.failure.Load() == nil; idle = w.idle() {
		w.sleep(300 * time.Millisecond)
	}
	w.stopping.Store(true)
	w.clients.Wait()
	if idle != "" {
		w.fail("%s has committed nothing since the faults ended", idle)
	}
	if w.failure.Load() != nil {
		return
	}
	w.sleep(15 * time.Second) // transactions of clients that vanished exceed their timeouts
	w.checkLogs()
	positions := make([]int64, inputs.partitions)
	if w.p.workers > 0 {
		var err error
		if positions, err = w.newClient("check", true).positions([]int32{0, 1}); err != nil {
			w.fail("read committed offsets: %v", err)
			return
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.checkAll(positions)
}

// idle returns a client that has committed nothing since the faults ended, or "".
func (w *world) idle() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	reads := w.p.workers == 0
	for _, id := range slices.Sorted(maps.Keys(w.ledger.instances)) {
		if id[0] == 'w' { // some have no partition
			reads = reads || w.ledger.commits[id] > 0
		} else if w.ledger.commits[id] == 0 {
			return id
		}
	}
	if !reads {
		return "the group"
	}
	return ""
}

// checkLogs checks that nothing is open any more, and that a second consumer sees what the first one has seen.
func (w *world) checkLogs() {
	for _, p := range w.parts {
		w.mu.Lock()
		r, _ := p.current()
		w.mu.Unlock()
		if r == nil {
			w.fail("%v has no leader at the end", p)
			return
		}
		if stable, end := r.log.StableOffset(), r.log.End(); stable != end {
			w.fail("%v: readers wait at %d, and the log ends at %d", p, stable, end)
		}
		if p.topic.name != outputs.name && p.topic.name != others.name {
			continue
		}
		again := map[*record]int{}
		c := &consumer{w: w, part: p, position: r.log.Start(), seen: func(x *record) { again[x]++ }}
		for c.poll(1 + w.rng.IntN(3000)) {
		}
		for _, x := range w.ledger.records {
			if x.part == p && x.seen != again[x] && !x.deletable() {
				w.fail("record %d of %v was seen %d times, and by a second consumer %d times", x.number, p, x.seen, again[x])
			}
		}
	}
	r, _ := w.part(states, 0).current()
	all, err := r.node.txns.List(txn.Filter{})
	for _, d := range all {
		if s := d.State; s == txn.Ongoing || s == txn.PrepareCommit || s == txn.PrepareAbort {
			w.fail("the transaction of %s is %v at the end", d.ID, s)
		}
	}
	if err != nil {
		w.fail("list transactions: %v", err)
	}
}

// seedEpochs gives some transactional ids a producer whose epochs are nearly used up (T5). A former coordinator has left it in the log.
func (w *world) seedEpochs() {
	if !w.p.lastEpochs {
		return
	}
	p := w.part(states, 0)
	w.sleep(time.Second) // until the node leads
	w.mu.Lock()
	r, _ := p.current()
	w.mu.Unlock()
	b := recordbatch.NewBuilder()
	for i := range w.p.producers + w.p.workers {
		k := kmsg.TxnMetadataKey{TransactionalID: fmt.Sprintf("p%d", i)}
		if i >= w.p.producers {
			k.TransactionalID = fmt.Sprintf("w%d", i-w.p.producers)
		}
		v := kmsg.NewTxnMetadataValue()
		v.Version, v.ProducerID, v.ProducerEpoch, v.TimeoutMillis = 1, int64(i+1), math.MaxInt16-4, 1000
		v.PreviousProducerID, v.NextProducerID, v.StartTimestamp, v.LastUpdateTimestamp = -1, -1, -1, time.Now().UnixMilli()
		b.Append(time.Now().UnixMilli(), k.AppendTo(nil), v.AppendTo(nil))
	}
	batch, err := b.Build(recordbatch.None)
	if err == nil {
		_, err = r.appendBatch(batch, r.epoch, partition.AppendOptions{Internal: true}, func(error) {})
	}
	if err != nil {
		w.fail("write the state of producers: %v", err)
		return
	}
	w.sleep(time.Second) // until it is committed
	w.mu.Lock()
	p.elect(r.node.id)
	w.mu.Unlock()
	w.sleep(time.Second)
}
