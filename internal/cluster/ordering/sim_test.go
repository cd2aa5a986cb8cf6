package ordering

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/chronik-io/chronik/internal/testkit/sim/seeds"
)

// world is one sending node, the controllers that it reaches, and the calls between them. Each step is one event, chosen at random.
type world struct {
	rng *rand.Rand

	term   uint64
	leader int
	nodes  [3]controller
	calls  []*call // whose request or answer is on its way, or that the sender waits for

	sender    *Sender
	boot      uint64
	seenTerm  uint64 // the sender's view, which lags
	seenLead  int
	clients   []*client
	requests  []*request
	faulty    bool // more than elections can go wrong
	violation string
}

// controller is a node that may lead. Its queue outlives its terms, as that of the metadata log does.
type controller struct {
	gate  Gate
	queue []proposal
}

type proposal struct {
	call *call
	i    int
}

// client is a connection, or all that follow each other across restarts of the sender.
type client struct {
	source   *Source
	open     []*request
	executed int // the id of its last executed request
}

type request struct {
	id       int
	client   *client
	change   *Change // nil if it is sent alone
	readOnly bool
	executed bool
	outcome  Outcome
}

type call struct {
	to       int
	ticket   Ticket
	batch    *Batch // nil for a request that is sent alone
	requests []*request
	arrived  bool
	outcomes []Outcome // Open until the controller has decided
	awaited  bool      // by the sender
}

func newWorld(seed uint64) *world {
	w := &world{rng: rand.New(rand.NewPCG(seed, 0)), term: 1, seenTerm: 1, boot: 1, sender: &Sender{}}
	for range 1 + w.rng.IntN(3) {
		w.clients = append(w.clients, &client{source: &Source{}})
	}
	return w
}

func (w *world) failf(format string, args ...any) {
	if w.violation == "" {
		w.violation = fmt.Sprintf(format, args...)
	}
}

func pick[T any](w *world, from []T, fits func(T) bool, do func(T)) {
	from = slices.DeleteFunc(slices.Clone(from), func(x T) bool { return !fits(x) })
	if len(from) > 0 {
		do(from[w.rng.IntN(len(from))])
	}
}

// simulate returns the first broken promise of a seed, or "".
func simulate(r seeds.Run) (string, map[string]int) {
	w := newWorld(r.Seed)
	events := []func(){w.submit, w.send, w.arrive, w.execute, w.answer, w.learn, w.submitAlone, w.elect}
	if w.faulty = w.rng.IntN(8) > 0; w.faulty {
		events = append(events, w.loseCall, w.timeOut, w.refuseWaiting, w.restart)
	}
	var chances []func()
	for i, event := range events {
		weight := w.rng.IntN(4) // of a fault; some never occur in a seed
		if i < 6 {
			weight = 4 + w.rng.IntN(30)
		}
		chances = append(chances, slices.Repeat([]func(){event}, weight)...)
	}
	for range 600 {
		chances[w.rng.IntN(len(chances))]()
	}
	w.settle()
	return w.violation, nil
}

// settle ends the faults. All requests must end, and new ones must succeed without a timeout or a refusal.
func (w *world) settle() {
	w.learn()
	w.quiesce()
	first := len(w.requests)
	for range 10 {
		w.submit()
		w.send()
	}
	for range 200 {
		w.progress()
	}
	for i, r := range w.requests {
		switch {
		case r.outcome == Open:
			w.failf("request %d never ends", r.id)
		case r.outcome == NotDone && r.executed && !r.readOnly:
			w.failf("request %d took effect, but was reported as not done", r.id)
		case r.outcome == Answered && !r.executed:
			w.failf("request %d was answered, but not executed", r.id)
		case r.outcome != Answered && i >= first:
			w.failf("request %d fails without a fault", r.id)
		}
	}
}

func (w *world) quiesce() {
	for i := 0; i < 5000 && (len(w.calls) > 0 || w.sender.Due()); i++ {
		if w.progress(); i%8 == 7 && w.faulty {
			w.refuseWaiting()
		} else if i%8 == 7 { // its predecessor may have been refused while the node did not lead, so its wait for its turn ends
			pick(w, w.calls, func(k *call) bool { return !k.arrived && k.ticket.Term < w.term }, (*call).refuse)
		}
	}
}

func (w *world) progress() {
	w.send()
	w.arrive()
	w.execute()
	w.answer()
}

func (w *world) newRequest(c *client) *request {
	r := &request{id: len(w.requests) + 1, client: c}
	w.requests, c.open = append(w.requests, r), append(c.open, r)
	return r
}

func (w *world) submit() {
	pick(w, w.clients, func(c *client) bool { return len(c.open) == 0 || len(c.open) < 12 && c.open[0].change != nil }, func(c *client) {
		r := w.newRequest(c)
		r.readOnly = w.rng.IntN(8) == 0
		r.change = &Change{Source: c.source, Bytes: w.rng.IntN(MaxBatchBytes / 2), ReadOnly: r.readOnly, Value: r}
		w.sender.Add(r.change)
	})
}

func (w *world) submitAlone() {
	pick(w, w.clients, func(c *client) bool { return len(c.open) == 0 }, func(c *client) {
		w.call(w.sender.Ticket(w.seenTerm), nil, []*request{w.newRequest(c)})
	})
}

func (w *world) send() {
	b := w.sender.Next(w.seenTerm)
	if b == nil {
		return
	}
	var requests []*request
	bytes := 0
	for _, c := range b.Changes {
		requests, bytes = append(requests, c.Value.(*request)), bytes+c.Bytes
	}
	if bytes > MaxBatchBytes || w.sender.batches > MaxBatches {
		w.failf("batch %d in flight has %d bytes", w.sender.batches, bytes)
	}
	w.call(b.Ticket, b, requests)
}

func (w *world) call(t Ticket, b *Batch, requests []*request) {
	t.Boot = w.boot
	w.calls = append(w.calls, &call{to: w.seenLead, ticket: t, batch: b, requests: requests, outcomes: make([]Outcome, len(requests)), awaited: true})
}

func (k *call) refuse() {
	k.arrived, k.outcomes = true, slices.Repeat([]Outcome{NotDone}, len(k.requests))
}

// arrive hands a request to its node. One that the sender has given up tends to be very late.
func (w *world) arrive() {
	pick(w, w.calls, func(k *call) bool { return !k.arrived && (k.awaited || w.rng.IntN(8) == 0) }, func(k *call) {
		n, turn := &w.nodes[k.to], Run
		if k.to != w.leader {
			turn = Refuse
		} else if k.batch != nil {
			turn = n.gate.Turn(k.ticket, k.batch.Number)
		}
		switch turn {
		case Refuse:
			k.refuse()
		case Run:
			k.arrived = true
			for i := range k.requests {
				n.queue = append(n.queue, proposal{k, i})
			}
			if k.batch != nil {
				n.gate.Pass(k.ticket)
			}
		}
	})
}

// refuseWaiting is the end of a batch's wait for its turn, a request that was never sent, or a log that refuses one proposal.
func (w *world) refuseWaiting() {
	if n := &w.nodes[w.leader]; len(n.queue) > 0 && w.rng.IntN(2) == 0 {
		n.queue[0].call.outcomes[n.queue[0].i], n.queue = NotDone, n.queue[1:]
		return
	}
	pick(w, w.calls, func(k *call) bool { return !k.arrived }, (*call).refuse)
}

// execute lets each node take a proposal from its queue.
func (w *world) execute() {
	for id := range w.nodes {
		n := &w.nodes[id]
		if len(n.queue) == 0 {
			continue
		}
		p := n.queue[0]
		n.queue = n.queue[1:]
		p.call.outcomes[p.i] = NotDone
		if id == w.leader && n.gate.Admits(p.call.ticket, w.term) {
			p.call.outcomes[p.i] = Answered
			w.executed(p.call.requests[p.i])
		}
	}
}

// executed checks the order. A request without effect counts only when its answer is used.
func (w *world) executed(r *request) {
	switch {
	case r.readOnly:
	case r.executed:
		w.failf("request %d takes effect twice", r.id)
	case r.id < r.client.executed:
		w.failf("request %d takes effect after %d", r.id, r.client.executed)
	default:
		r.client.executed = r.id
	}
	r.executed = true
}

func (w *world) answer() {
	pick(w, w.calls, func(k *call) bool { return !slices.Contains(k.outcomes, Open) }, func(k *call) {
		w.calls = slices.DeleteFunc(w.calls, func(x *call) bool { return x == k })
		if k.awaited {
			w.finish(k, k.outcomes)
		}
	})
}

// loseCall makes the sender stop waiting for a call, whose request may still arrive.
func (w *world) loseCall() {
	pick(w, w.calls, func(k *call) bool { return k.awaited }, func(k *call) {
		w.finish(k, slices.Repeat([]Outcome{Unknown}, len(k.requests)))
	})
}

func (w *world) finish(k *call, outcomes []Outcome) {
	k.awaited = false
	if k.batch == nil {
		if outcomes[0] == Unknown {
			w.sender.Raise()
		}
		k.requests[0].end(outcomes[0])
		return
	}
	for _, c := range w.sender.Settle(k.batch, outcomes) {
		w.ended(c)
	}
}

func (w *world) ended(c *Change) {
	r := c.Value.(*request)
	if r.outcome != Open {
		w.failf("request %d ends twice", r.id)
	}
	if c.Outcome() != Answered && !w.faulty {
		w.failf("request %d fails because of an election", r.id)
	}
	r.end(c.Outcome())
}

func (r *request) end(o Outcome) {
	r.outcome = o
	if o == Answered {
		r.client.executed = max(r.client.executed, r.id)
	}
	r.client.open = slices.DeleteFunc(r.client.open, func(x *request) bool { return x == r })
}

func (w *world) timeOut() {
	pick(w, w.requests, func(r *request) bool { return r.outcome == Open && r.change != nil }, func(r *request) {
		w.sender.GiveUp(r.change)
		w.ended(r.change)
	})
}

func (w *world) elect() { w.term, w.leader = w.term+1, w.rng.IntN(len(w.nodes)) }

func (w *world) learn() { w.seenTerm, w.seenLead = w.term, w.leader }

// restart ends a connection, or the sender's process with all of them.
func (w *world) restart() {
	if i := w.rng.IntN(2 * len(w.clients)); i < len(w.clients) {
		for _, r := range slices.Clone(w.clients[i].open) {
			if r.change != nil {
				w.sender.Drop(r.change)
				w.ended(r.change)
			}
		}
		w.clients[i] = &client{source: &Source{}}
		return
	}
	for _, r := range w.requests {
		if r.outcome == Open {
			r.end(Unknown)
		}
	}
	for _, k := range w.calls {
		k.awaited = false
	}
	for _, c := range w.clients {
		c.source = &Source{}
	}
	w.sender, w.boot = &Sender{}, w.boot+1
}
