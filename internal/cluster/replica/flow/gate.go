package flow

import (
	"cmp"
	"math"
	"slices"
	"time"
)

const (
	// LightBytes is the most that a light writer has in flight, including the request that it is sending.
	LightBytes = 128 << 10
	// A writer that has had more than bulkBytes in flight within bulkFor is a bulk writer. Its small
	// requests do not shorten the windows. The limit is well above LightBytes, because a light writer
	// that arrives behind a long queue exceeds that for a moment.
	bulkBytes = 512 << 10
	bulkFor   = time.Second
	// promptWithin is how soon after an admission the next batch of a writer arrives if it was already sent.
	promptWithin = 5 * time.Millisecond
	// scarceFor is how long room counts as scarce after a queue was full.
	scarceFor = time.Second
	// maxCredit is how many bytes a writer may catch up on those that have passed it.
	maxCredit = 2 << 20
	// forgetAfter is the pause after which a writer owes nothing for its last batch. Rounds advance only
	// while others write, so the debt for a huge batch could otherwise last for days.
	forgetAfter = 5 * time.Second
	// minTopicShare is the inverse of the share that the writers of one topic get at least, together. A job
	// with a hundred connections would otherwise leave another topic's only producer less than its usual
	// rate, and that producer could never catch up after a pause.
	minTopicShare = 8
)

// Writer is the account of one connection. The zero value is ready for use. A writer has at most one
// waiting ticket.
type Writer struct {
	inFlight   int64 // bytes that have not left all of their queues
	served     int64 // where its next turn begins, on the scale of Gate.round
	bulkUntil  time.Duration
	newUntil   time.Duration // bulkFor after its first request; 0 before that
	midRequest bool          // more batches of a large request follow

	admittedAt time.Duration // of its last batch
	prompt     bool          // that batch had followed the one before it at once
	tookTurn   bool          // that batch counted against its share
	expected   bool          // it is in Gate.expected
}

// Topic is the account of one topic. The zero value is ready for use.
type Topic struct {
	waiting int // its tickets in the line
}

// Ticket is one batch, from its request for admission until it has left all of its queues. The caller
// sets the exported fields and calls Use for each queue.
type Ticket struct {
	Writer *Writer
	Topic  *Topic
	Bytes  int64
	// Following is the size of the batches that come after this one in the same request.
	Following int64
	// Owner is for the caller.
	Owner any

	charges []charge
	open    int   // charges that are in flight
	light   bool  // it passed as light
	cost    int64 // what it adds to the bytes that its writer has had
	start   int64 // its position in the line, on the scale of Gate.round
}

// charge is a ticket's share of one queue.
type charge struct {
	queue   *Queue
	entry   Entry
	cleared bool // the queue had room while the ticket was first in line
}

// Use adds a queue that the batch will enter. Queues are numbered from 0 in the order of the calls.
func (t *Ticket) Use(q *Queue) { t.charges = append(t.charges, charge{queue: q}) }

// Reset prepares a ticket that is neither waiting nor in flight for another batch.
func (t *Ticket) Reset() { *t = Ticket{Owner: t.Owner, charges: t.charges[:0]} }

// Gate admits batches to the queues of one node. Heavy writers take turns by start-time fair queueing
// (Goyal, Vin and Cheng, 1996), so each gets the same number of bytes. The zero value is ready for use.
type Gate struct {
	line   []*Ticket // by rank, then by arrival; bound: one for each writer
	topics int       // that have tickets in the line
	round  int64     // the latest start that was admitted: the bytes that a writer that always waits has had
	// expected are the writers whose next batch is probably about to be read. Those with later turns wait
	// for them briefly. Otherwise every writer would get one batch in each round, whatever its size.
	expected []*Writer
	// scarceUntil is a while after a batch has found a queue full. Later, no writer is expected: there is
	// room for all, and keeping them in step would only slow them down.
	scarceUntil time.Duration
}

// Waiting returns the number of tickets in the line.
func (g *Gate) Waiting() int { return len(g.line) }

// CheckWithin returns how soon Admit has to be called while tickets wait, even if nothing is released. A
// follower stalls without any event, and an expected writer may send nothing more.
func (g *Gate) CheckWithin() time.Duration {
	if len(g.expected) > 0 {
		return promptWithin + time.Millisecond
	}
	return StallAfter / 10
}

// Request admits a light ticket, or a heavy one that has room while no other one waits. Otherwise it puts
// the ticket into the line and returns false. Call Admit after it in either case.
func (g *Gate) Request(t *Ticket, now time.Duration) (admitted bool) {
	t.notePresence(now)
	t.Writer.prompt = now-t.Writer.admittedAt <= promptWithin
	g.stopExpecting(t.Writer)
	if t.passesAsLight(now) {
		t.Writer.tookTurn = false
		t.enter(true, now)
		return true
	}
	if now-t.Writer.admittedAt > forgetAfter {
		t.Writer.served = 0
	}
	t.start = max(t.Writer.served, g.earliestStart(t.Writer))
	t.cost = g.costOf(t)
	if len(g.line) == 0 && t.start <= g.firstExpected(now) && t.passesAsHeavy(false, now) {
		g.takeTurn(t, false, now)
		return true
	}
	at, _ := slices.BinarySearchFunc(g.line, t, func(waiting, added *Ticket) int {
		return cmp.Or(cmp.Compare(waiting.rank(), added.rank()), -1)
	})
	g.line = slices.Insert(g.line, at, t)
	g.countWaiting(t, 1)
	return false
}

// Admit admits the waiting tickets that have room, and calls admitted for each. Call it after Request and
// Release, and as CheckWithin says.
func (g *Gate) Admit(now time.Duration, admitted func(*Ticket)) {
	if len(g.line) == 0 {
		return
	}
	latest := g.firstExpected(now)
	waiting := g.line[:0]
	for _, t := range g.line {
		light := t.passesAsLight(now)
		due := !light && t.start <= latest
		heavy := due && t.passesAsHeavy(len(waiting) == 0, now)
		if due && !heavy {
			g.scarceUntil = now + scarceFor
		}
		if !light && !heavy {
			waiting = append(waiting, t)
			continue
		}
		g.countWaiting(t, -1)
		g.takeTurn(t, light, now)
		if t.Writer.expected {
			latest = min(latest, t.Writer.served)
		}
		admitted(t)
	}
	clear(g.line[len(waiting):])
	g.line = waiting
}

// costOf returns the size of a ticket's batch, or less if other topics have many more waiting writers than
// its own. The first writer of each topic does not count, so writers with a topic each get equal shares.
func (g *Gate) costOf(t *Ticket) int64 {
	ofTopic := int64(t.Topic.waiting + 1)
	crowd := int64(len(g.line) - g.topics + 1)
	return min(t.Bytes, t.Bytes*minTopicShare*ofTopic/crowd)
}

// countWaiting records that a ticket has joined the line (1) or left it (-1).
func (g *Gate) countWaiting(t *Ticket, change int) {
	before := t.Topic.waiting
	t.Topic.waiting += change
	if before == 0 || t.Topic.waiting == 0 {
		g.topics += change
	}
}

// front returns the start that puts a ticket at the front of the line.
func (g *Gate) front() int64 {
	if len(g.line) == 0 {
		return g.round
	}
	return max(min(g.round, g.line[0].start), g.round-maxCredit)
}

// earliestStart returns where a writer's turn begins at the earliest. A writer that has paused gets nothing
// for that. One that was passed while it waited for a full queue may catch up.
func (g *Gate) earliestStart(w *Writer) int64 {
	if w.prompt && w.tookTurn {
		return g.round - maxCredit
	}
	return g.front()
}

// firstExpected returns where the earliest turn of an expected writer begins, or the largest number if
// there is none. It stops expecting those that are late.
func (g *Gate) firstExpected(now time.Duration) int64 {
	first := int64(math.MaxInt64)
	g.expected = slices.DeleteFunc(g.expected, func(w *Writer) bool {
		w.expected = now-w.admittedAt <= promptWithin
		if w.expected {
			first = min(first, w.served)
		}
		return !w.expected
	})
	return first
}

func (g *Gate) stopExpecting(w *Writer) {
	if w.expected {
		w.expected = false
		g.expected = slices.DeleteFunc(g.expected, func(other *Writer) bool { return other == w })
	}
}

// Withdraw removes a ticket from the line. It returns false if the ticket has been admitted.
func (g *Gate) Withdraw(t *Ticket) bool {
	at := slices.Index(g.line, t)
	if at < 0 {
		return false
	}
	g.line = slices.Delete(g.line, at, at+1)
	g.countWaiting(t, -1)
	return true
}

// Release takes an admitted ticket out of one of its queues, which must happen exactly once for each.
// durable is false if the batch was not appended, or if nothing waits for that queue any more. Release
// reports whether the ticket has now left all queues.
func (t *Ticket) Release(queue int, durable bool, now time.Duration) (finished bool) {
	c := &t.charges[queue]
	c.queue.remove(c.entry, t.light, durable, now)
	t.open--
	if t.open == 0 {
		t.Writer.inFlight -= t.Bytes
	}
	return t.open == 0
}

// FromLightWriter reports whether the ticket's writer has been writing for a while without having much in flight.
func (t *Ticket) FromLightWriter(now time.Duration) bool {
	return now >= t.Writer.newUntil && now >= t.Writer.bulkUntil
}

// takeTurn admits a ticket and counts it against its writer's share.
func (g *Gate) takeTurn(t *Ticket, light bool, now time.Duration) {
	if !light {
		g.round = max(g.round, t.start)
	}
	t.Writer.served = t.start + t.cost
	t.Writer.tookTurn = true
	hasMore := t.Writer.prompt || t.Following > 0
	if hasMore && now < g.scarceUntil {
		t.Writer.expected = true
		g.expected = append(g.expected, t.Writer)
	}
	t.enter(light, now)
}

// rank orders the line. A small batch goes before larger ones of the same round. Beyond LightBytes the size
// does not count, or a large batch would wait until every other writer has had as many bytes.
func (t *Ticket) rank() int64 { return t.start + min(t.cost, LightBytes) }

// outstanding returns what the writer has in flight, together with the rest of its request.
func (t *Ticket) outstanding() int64 { return t.Writer.inFlight + t.Bytes + t.Following }

// notePresence shortens the windows of the ticket's queues, unless it comes from a bulk writer.
func (t *Ticket) notePresence(now time.Duration) {
	w := t.Writer
	if w.newUntil == 0 {
		w.newUntil = now + bulkFor
	}
	if t.outstanding() > bulkBytes {
		w.bulkUntil = now + bulkFor
	}
	if w.midRequest { // the first batches of a large request may have waited for longer than bulkFor
		w.bulkUntil = now + bulkFor
	}
	w.midRequest = t.Following > 0 && (w.midRequest || t.outstanding() > bulkBytes)
	for i := range t.charges {
		if t.FromLightWriter(now) {
			t.charges[i].queue.Share(now)
		} else if now >= w.bulkUntil {
			t.charges[i].queue.shareBriefly(now)
		}
	}
}

func (t *Ticket) passesAsLight(now time.Duration) bool {
	if t.outstanding() > LightBytes {
		return false
	}
	for i := range t.charges {
		if !t.charges[i].queue.takesLight(t.Bytes+t.Following, now) {
			return false
		}
	}
	return true
}

// passesAsHeavy reports whether all queues of the ticket have room. The first ticket of the line needs
// room in each only once: others may keep its queues full in turn, so that they never have room together.
func (t *Ticket) passesAsHeavy(first bool, now time.Duration) bool {
	passes := true
	for i := range t.charges {
		c := &t.charges[i]
		room := c.cleared || c.queue.takesHeavy(now)
		c.cleared = room && first
		passes = passes && room
	}
	return passes
}

func (t *Ticket) enter(light bool, now time.Duration) {
	t.light = light
	t.open = len(t.charges)
	t.Writer.inFlight += t.Bytes
	t.Writer.admittedAt = now
	for i := range t.charges {
		c := &t.charges[i]
		c.entry = c.queue.add(t.Bytes, light, now)
	}
}
