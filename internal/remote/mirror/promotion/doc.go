// Package promotion decides when topics of a mirror may be promoted (X12). Its caller does what
// Attempt.Step names, and passes the outcome to the method of that step.
//
// Invariants:
//  1. Step 1 of the cut-over follows a check that found the source as it was for the whole quiet time, and as the last round has read it.
//  2. At that check every record of the source is committed here, and no transaction is open.
//  3. That check begins only if the promotion was asked for after the last round, so an interrupted command promotes nothing.
//  4. An attempt stores nothing. Another controller begins a new one.
//
// Concurrency: the package does no I/O, reads no clock and starts no goroutine. Its caller serializes all calls. Times are milliseconds of a
// clock that does not go back.
//
// Files: attempt.go (the steps), observe.go (obstacles in both clusters), notes.go (obstacles and warnings).
package promotion
