// Package copied decides which of the offsets that a mirror has read from its source a coordinator stores (X10).
//
// Invariants:
//  1. A round that is older than one that the coordinator has stored changes nothing (Fence).
//  2. A group with members here, and an offset that was committed here, are never changed (Plan).
//  3. Only the offsets of topics that the round's mirror is still copying are changed.
//  4. An offset that has not changed is not written, except by the last round before a promotion.
//
// Concurrency: the package does no I/O, reads no clock and starts no goroutine.
//
// Files: request.go (what a round sends and gets back), fence.go (the order of rounds), plan.go (the changes to one group).
package copied
