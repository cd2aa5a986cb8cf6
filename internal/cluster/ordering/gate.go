package ordering

import "cmp"

// Ticket says when a change may be appended to the metadata log.
type Ticket struct {
	// Term is the term of the controller that the change was sent to.
	Term uint64
	// Boot counts the processes of the sender, and Fence rises within one. The receiver sets Boot.
	Boot, Fence uint64
}

// Turn is what a batch that has arrived has to do.
type Turn uint8

// The turns.
const (
	Run    Turn = iota // propose its changes in order, then call Pass
	Wait               // ask again after the next Pass, or refuse it
	Refuse             // do nothing
)

// Gate is the controller's state for one sending node. The zero value is ready to use.
type Gate struct {
	boot, fence uint64 // the highest seen
	next        uint64 // the number of the batch whose turn it is
}

// current reports whether no ticket with a higher fence has been seen.
func (g *Gate) current(t Ticket) bool {
	age := cmp.Or(cmp.Compare(t.Boot, g.boot), cmp.Compare(t.Fence, g.fence))
	if age > 0 {
		*g = Gate{boot: t.Boot, fence: t.Fence}
	}
	return age >= 0
}

// Turn returns what the batch with a ticket and a number has to do.
func (g *Gate) Turn(t Ticket, number uint64) Turn {
	switch {
	case !g.current(t) || number < g.next:
		return Refuse
	case number > g.next:
		return Wait
	}
	return Run
}

// Pass ends the turn of a batch, whose proposals are now in the log's queue.
func (g *Gate) Pass(t Ticket) {
	if g.current(t) {
		g.next++
	}
}

// Admits reports whether a change may be appended in a term. No other change may be appended between the call and this one.
func (g *Gate) Admits(t Ticket, term uint64) bool {
	if t.Term != term {
		return false
	}
	return g.current(t)
}
