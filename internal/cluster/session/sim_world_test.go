package session

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// The simulation drives the real state machine, Confirmation, Standing and the controller's decisions. It models the rest: disks, processes,
// connections, the replication of the metadata and elections. A run depends only on its seed.

const (
	simStep     = 25 * time.Millisecond
	simElection = 1300 * time.Millisecond // for which the controller must be away before another one is elected
	nodeWAL     = 0
	metadataLog = 1
)

// simLog is a log on a simulated disk.
type simLog struct {
	hung               bool
	latency            time.Duration // of a commit
	wanted             bool          // a commit is due
	began, ended, took time.Duration // began is 0 between commits
	luck               float64       // the running commit takes this multiple of the latency
}

type simNode struct {
	id      int32
	busy    bool // clients write to it all the time
	down    bool
	deaf    bool          // it receives no responses
	wakes   time.Duration // the end of its pause
	applies time.Duration // how long it takes to apply a change
	logs    [2]simLog
	cut     map[int32]bool // the nodes that it cannot dial

	controller                       int32 // as far as it knows
	received, writing, durable, told int   // places in the history; told is the commit that it knows
	applied                          int
	applying                         time.Duration // the work done on the next change

	ran, paused, pauseEnd time.Duration
	answered              time.Duration
	confirmation          Confirmation
	standing              Standing
	answers               []simAnswer // that wait for their metadata
}

type simAnswer struct {
	asked, confirmed time.Duration
	place            int
}

// simMessage is delivered when it is due and its receiver runs.
type simMessage struct {
	due     time.Duration
	to      *simNode
	deliver func()
}

// simFailure ends a run.
type simFailure string

type world struct {
	rng      *rand.Rand
	now      time.Duration
	nodes    []*simNode // node n is at n-1; the first ones are the voters
	voters   int
	history  []*metadata.Image
	commit   int
	messages []simMessage

	controller *simNode
	core       *sessions
	followed   time.Duration // when a majority last followed the controller
	away       time.Duration // for how long none has
	decided    []decision
	each       func() // called at every step
}

func newWorld(rng *rand.Rand, nodes, voters, replicas int, version int32) *world {
	w := &world{rng: rng, now: time.Hour, voters: voters, history: []*metadata.Image{metadata.Empty()}}
	var founders []metadata.Voter
	var brokers []metadata.Event
	topic := &metadata.TopicCreated{Name: "t", TopicID: uuid.UUID{1}, Configs: map[string]string{"min.insync.replicas": "2"}}
	for i := range nodes {
		id := int32(i + 1)
		n := &simNode{id: id, busy: rng.IntN(2) == 0, cut: map[int32]bool{}, ran: w.now - w.upTo(HeartbeatEvery),
			received: 1, durable: 1, told: 1, applied: 1}
		w.nodes = append(w.nodes, n)
		if i < voters {
			founders = append(founders, metadata.Voter{NodeID: id, DiskID: uuid.UUID{byte(id)}})
		} else if version > 0 {
			brokers = append(brokers, &metadata.NodeAdded{NodeID: id, DiskID: uuid.UUID{byte(id)}, Endpoints: []metadata.Endpoint{{Listener: "wal", Host: "h", Port: id}}})
		}
		brokers = append(brokers, &metadata.BrokerRegistered{BrokerID: id, BrokerEpoch: int64(id), Incarnation: uuid.UUID{byte(id)}, DiskID: uuid.UUID{byte(id)}})
		p := metadata.PartitionState{Leader: id}
		for r := range replicas {
			p.Replicas = append(p.Replicas, int32((i+r)%nodes+1))
		}
		p.ISR = p.Replicas
		topic.Partitions = append(topic.Partitions, p)
	}
	w.append(slices.Concat([]metadata.Event{&metadata.VotersChanged{Voters: founders},
		&metadata.ClusterFounded{ClusterID: "c", MetadataVersion: version, Founders: founders}}, brokers, []metadata.Event{topic}), nil)
	w.commit = 1
	w.elect(w.nodes[rng.IntN(voters)])
	return w
}

func (w *world) fail(format string, args ...any) {
	panic(simFailure(fmt.Sprintf("at %v: ", w.now-time.Hour) + fmt.Sprintf(format, args...)))
}

func (w *world) upTo(d time.Duration) time.Duration { return time.Duration(w.rng.Int64N(int64(d))) }
func (w *world) committed() *metadata.Image         { return w.history[w.commit] }
func (w *world) working() *metadata.Image           { return w.history[len(w.history)-1] }
func (w *world) fenced(n *simNode) bool             { return w.committed().Broker(n.id).Fenced }
func (w *world) runs(n *simNode) bool               { return !n.down && w.now >= n.wakes }
func (w *world) dials(from, to *simNode) bool       { return !to.down && !from.cut[to.id] }
func wall(at time.Duration) time.Time               { return time.Unix(0, int64(at)) }

// majority reports whether ok holds for a majority of the voters.
func (w *world) majority(ok func(v *simNode) bool) bool {
	yes := 0
	for _, v := range w.nodes[:w.voters] {
		if ok(v) {
			yes++
		}
	}
	return yes > w.voters/2
}

func (w *world) backs(c *simNode) bool {
	return w.runs(c) && w.majority(func(v *simNode) bool { return w.runs(v) && w.dials(c, v) })
}

// append adds a change to the controller's log. Without events it only advances the offset.
func (w *world) append(events []metadata.Event, err error) {
	im := w.working()
	b := metadata.NewBatch(im)
	for i := 0; i < len(events) && err == nil; i++ {
		err = b.Apply(im.Offset()+1+int64(i), events[i])
	}
	if err != nil {
		w.fail("cannot append: %v", err)
	}
	next, _ := b.Done()
	w.history = append(w.history, next.WithOffset(im.Offset()+max(1, int64(len(events)))))
}

// elect makes a voter the controller. It adopts the whole log, and has no sessions until it has committed and applied that.
func (w *world) elect(c *simNode) {
	w.controller, w.core, w.followed, w.away = c, nil, 0, 0
	w.append(nil, nil)
}

// electAnother elects a voter that has a majority with working disks, if there is one.
func (w *world) electAnother() {
	works := func(v *simNode) bool { return !v.logs[metadataLog].hung && w.runs(v) }
	for _, i := range w.rng.Perm(w.voters) {
		if c := w.nodes[i]; c != w.controller && works(c) && w.majority(func(v *simNode) bool { return works(v) && w.dials(c, v) && w.dials(v, c) }) {
			w.elect(c)
			return
		}
	}
}

func (w *world) send(to *simNode, deliver func()) {
	w.messages = append(w.messages, simMessage{w.now + w.upTo(2*simStep), to, deliver})
}

// until runs until done holds, for at most limit. It reports whether it does.
func (w *world) until(limit time.Duration, done func() bool) bool {
	for end := w.now + limit; !done(); w.step() {
		if w.now >= end {
			return false
		}
	}
	return true
}

func (w *world) run(d time.Duration) { w.until(d, func() bool { return false }) }

func (w *world) step() {
	w.now += simStep
	if w.each != nil {
		w.each()
	}
	for _, n := range w.nodes {
		if w.runs(n) { // after a pause, the heartbeat may come before the end of the commit is noticed
			w.beat(n)
			w.write(n)
			w.replicate(n)
		}
	}
	messages := w.messages
	w.messages = nil
	for _, m := range messages {
		if m.due <= w.now && w.runs(m.to) {
			m.deliver()
		} else if !m.to.down {
			w.messages = append(w.messages, m)
		}
	}
	w.lead()
	w.checkConfirmations()
}

// write advances the commits of a node.
func (w *world) write(n *simNode) {
	for i := range n.logs {
		l := &n.logs[i]
		if l.began != 0 && !l.hung && float64(w.now-l.began) >= l.luck*float64(l.latency) {
			l.began, l.ended, l.took = 0, w.now, w.now-l.began
			if i == metadataLog {
				n.durable = n.writing
			}
		}
		if l.began == 0 && (l.wanted || i == nodeWAL && n.busy || i == metadataLog && n.received > n.durable) {
			l.began, l.wanted, l.luck = w.now, false, 0.9+w.rng.Float64()/5
			if i == metadataLog {
				n.writing = n.received
			}
		}
	}
}

// replicate receives the metadata on the controller's connection, and applies what is committed and durable here.
func (w *world) replicate(n *simNode) {
	if c := w.controller; w.runs(c) && w.dials(c, n) {
		n.controller, n.received, n.told = c.id, len(w.history)-1, w.commit
	}
	if n.applied < min(n.told, n.durable) {
		if n.applying += simStep; n.applying >= n.applies {
			n.applied, n.applying = n.applied+1, 0
			if n == w.controller && w.core != nil {
				w.core.follow(w.now, w.history[n.applied])
			}
		}
	}
	n.answers = slices.DeleteFunc(n.answers, func(a simAnswer) bool {
		if a.place <= n.applied {
			n.confirmation.Renew(wall(a.confirmed))
		}
		return a.place <= n.applied || w.now-a.asked > 2*time.Second
	})
}

// beat sends a heartbeat when one is due, as package broker does.
func (w *world) beat(n *simNode) {
	if w.now-n.ran < HeartbeatEvery {
		return
	}
	if gap := w.now - n.ran; gap > 2*time.Second {
		if n.ran-n.pauseEnd > 5*time.Second {
			n.paused = 0
		}
		n.paused, n.pauseEnd = n.paused+gap-HeartbeatEvery, w.now
	}
	n.ran = w.now
	if n.controller == 0 || !w.dials(n, w.nodes[n.controller-1]) {
		return
	}
	h := Heartbeat{BrokerID: n.id, Epoch: int64(n.id), Applied: w.history[n.applied].Offset(), Ready: true, Verdict: n.standing.Verdict(),
		Commits: []Commits{w.commits(&n.logs[nodeWAL]), w.commits(&n.logs[metadataLog])}, Unanswered: w.now-n.answered > UnansweredAfter}
	if w.now-n.pauseEnd <= 5*time.Second {
		h.PausedMs = n.paused.Milliseconds()
	}
	c, asked := w.nodes[n.controller-1], w.now
	w.send(c, func() {
		if c != w.controller || w.core == nil {
			return
		}
		w.core.heartbeat(w.now, &h)
		w.act()
		state, a := w.core.state(w.now, n.id), simAnswer{asked, asked - (w.now - w.followed), len(w.history) - 1}
		w.send(n, func() {
			if n.deaf {
				return
			}
			n.answered = w.now
			n.standing.Update(wall(asked), state.FencedIn, state.Verdict)
			for i := range n.logs {
				n.logs[i].wanted = n.logs[i].wanted || state.Probe && w.commits(&n.logs[i]).Stale()
			}
			if state.Settled {
				n.answers = append(n.answers, a)
			}
		})
	})
}

func (w *world) commits(l *simLog) Commits {
	c := Commits{TookMs: l.took.Milliseconds(), AgoMs: (w.now - l.ended).Milliseconds()}
	if l.began != 0 {
		c.PendingMs = (w.now - l.began).Milliseconds()
	}
	return c
}

// lead does the work of the controller, or elects one.
func (w *world) lead() {
	c := w.controller
	if w.backs(c) {
		w.followed, w.away = w.now, 0
		for w.commit < c.durable && w.majority(func(v *simNode) bool { return v.durable > w.commit && w.dials(c, v) }) {
			w.commit++
		}
	} else if w.majority(func(v *simNode) bool { return v != c && w.runs(v) }) {
		if w.away += simStep; w.away >= simElection {
			w.electAnother()
			return
		}
	}
	switch {
	case !w.runs(c):
	case w.core == nil && c.applied == len(w.history)-1:
		w.core = newSessions(c.id)
		w.core.begin(w.now, w.working(), 0, 0)
	case w.core == nil && c.logs[metadataLog].hung && w.now-c.logs[metadataLog].began > StalledAfter:
		w.electAnother() // it cannot open its epoch
	case w.core != nil && w.now%TickEvery == 0:
		w.core.tick(w.now)
		w.act()
		if w.now%time.Second == 0 {
			w.growISRs()
		}
	}
}

// act executes the decisions of the sessions, as Sessions does.
func (w *world) act() {
	core := w.core
	later := func(do func()) {
		w.send(w.controller, func() {
			if w.core == core {
				do()
			}
		})
	}
	for _, d := range core.take() {
		w.decided = append(w.decided, d)
		switch d.kind {
		case decideFence:
			later(func() {
				w.append(controller.DecideFence(w.working(), d.broker, d.epoch, nil))
				core.proposed(d.broker, d.epoch)
				core.left(d.broker, d.epoch)
			})
		case decideUnfence:
			later(func() { w.append(controller.DecideUnfence(w.working(), d.broker, d.epoch)) })
		case decideHandOver:
			later(w.electAnother)
		case decideAsk:
			later(func() {
				core.votersAnswered(w.now, w.backs(w.controller), slices.DeleteFunc(slices.Clone(d.silent), func(id int32) bool {
					n := w.nodes[id-1]
					return !w.majority(func(v *simNode) bool {
						return v == w.controller || v != n && w.runs(v) && (!w.runs(n) || v.cut[id] && n.cut[v.id])
					})
				}))
			})
		}
	}
}

// growISRs adds the replicas that are in service to the ISRs of partitions that have a leader.
func (w *world) growISRs() {
	im := w.working()
	var events []metadata.Event
	for i, p := range im.Topic("t").Partitions {
		ev := &metadata.UpdateISR{Name: "t", TopicID: uuid.UUID{1}, Partition: int32(i), LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch + 1}
		for _, id := range p.Replicas {
			if im.InService(id) {
				ev.ISR, ev.BrokerEpochs = append(ev.ISR, id), append(ev.BrokerEpochs, int64(id))
			}
		}
		if p.Leader != metadata.NoLeader && len(ev.ISR) > len(p.ISR) {
			events = append(events, ev)
		}
	}
	if len(events) > 0 {
		w.append(events, nil)
	}
}

// checkConfirmations checks R18: no other broker leads what a confirmed broker leads according to its image.
func (w *world) checkConfirmations() {
	for _, n := range w.nodes {
		if n.applied == w.commit || !n.confirmation.Holds(wall(w.now)) {
			continue
		}
		for i, p := range w.history[n.applied].Topic("t").Partitions {
			if leader := w.committed().Topic("t").Partitions[i].Leader; p.Leader == n.id && leader != n.id {
				w.fail("R18: node %d is the confirmed leader of partition %d, which node %d leads", n.id, i, leader)
			}
		}
	}
}
