// Package flow decides how much heavy writers may queue ahead of light ones.
//
// Why it exists: all partitions of a node share one disk, and one stream to each other node. Without a
// limit, a bulk writer fills these queues with all that it has outstanding, and every other record
// waits behind that. Here the bulk writer waits instead, before its batches are appended. README.md has
// the rules and the reasons for them.
//
// The types are state machines: they do no I/O, read no clock and start no goroutine. Package replica
// drives them in production, and package flowsim with simulated disks and links. Times are durations
// since any fixed moment.
//
// Invariants:
//
//  1. Nothing here affects what is acknowledged. A mistake can only delay a batch, or let it pass early.
//  2. A queue that makes progress holds at most its window and one batch of heavy writers, and its
//     allowance for light ones, however much the clients have outstanding.
//  3. A batch waits only for the queues that it will use, and not for a follower that has stalled.
//  4. Every waiting batch is admitted after a bounded number of bytes of other writers.
//
// Concurrency: the caller serializes all calls to a Gate and to its queues, writers and tickets. A Window
// and a Backlog also have one owner each.
//
// Files: window.go (how much a queue may hold), queue.go (the disk, or the way to a follower), gate.go
// (the line of waiting batches), backlog.go (the order in which a sender serves partitions).
package flow
