// Package clientload counts what each client of a node does, so that an operator can find the one that floods it. A client is a user with a
// client ID and an address; its connections are added up.
//
// Invariants:
//  1. Memory is bounded: each of two periods has at most 4,096 clients and 1,024 senders (a user with an address), with 32 topics each and
//     names of 256 bytes.
//  2. Nothing that was counted is lost. A client without room is added to its sender, and a sender without room to the rest.
//  3. A newcomer replaces the entry with the lowest rank and inherits that rank (Space-Saving; Metwally, Agrawal and El Abbadi, 2005).
//     So a client that causes more than 1/64 of the load in its set stays, however many names others make up. Topics are kept likewise.
//  4. A request allocates nothing and locks only the Meter of its connection, unless it changes the client ID.
//
// Concurrency: all methods may be called from any goroutine. Meter.mu and Table.mu are taken before the mutex of a set.
//
// Files: load.go (the counts), meter.go (those of a connection), table.go (those of a node).
package clientload
