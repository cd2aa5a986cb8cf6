// Package offsets holds the committed offsets of groups, and those that wait for the end of a transaction. It knows nothing about members:
// its caller decides who may commit, and says which topics are in use.
//
// Invariants:
//  1. A Set equals the result of replaying its records: it changes when its host has accepted them.
//  2. Offsets belong to a topic id. They follow the topic into the trash and back, and a topic that is created under the name of a deleted
//     one has none (B8).
//  3. Offsets of a transaction take effect when it commits, and are unstable until it ends (T17, T18).
//  4. No offset expires in a topic that a mirror copies. Retention begins at the cut-over (X10).
//
// Concurrency: the package does no I/O, reads no clock and starts no goroutine. Its caller serializes all calls.
//
// Files: set.go (the offsets of one group), commit.go, fetch.go, remove.go (deletion and expiry), topics.go (topics that are deleted and
// restored), transaction.go, copy.go (offsets in topics of mirrors), record.go (stored formats), errors.go.
package offsets
