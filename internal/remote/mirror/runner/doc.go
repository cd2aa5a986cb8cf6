// Package runner drives the rounds (package round) and the promotions (package promotion) of one mirror on the controller. It does their
// I/O, and decides nothing.
//
// Invariants:
//  1. One round runs at a time. From the last round of a promotion until its step 1, no other round runs (X10, X12).
//  2. Rounds are numbered by the controller's ballot and a sequence, so that coordinators can refuse late ones.
//  3. A Runner stores nothing. The next controller begins its rounds and promotions afresh.
//
// Concurrency: Run has one goroutine for rounds and one for each promotion. Whoever holds Runner.turn owns the round.Machine. Status and
// Promote never wait for I/O.
//
// Files: runner.go (options, life cycle), rounds.go, promote.go, local.go (this cluster's partitions), groups.go (reading the source's groups),
// source.go (the source's client).
package runner
