// Package copies finds the damaged offsets of a leader outside its replicas: in the store of a tiered
// topic, in backups, in what was uploaded for the next backup, and on the source of a mirror. It only
// collects facts. meta/holders decides what follows from them.
//
// # Invariants
//
//  1. The store counts as having an offset only after its batch was read, with a valid checksum and the
//     leader epoch of the damaged log. Objects belong to a topic id, so a recreated topic has none.
//  2. An object counts as damaged only while the cluster owns the store. In a directory that is not
//     mounted, every object seems to be missing.
//  3. Causes of errors go to the log, and not into a result, which users with few rights can read.
//
// A Finder has no state, and may be used from any goroutine.
//
// Files: finder.go, backups.go (which backups are asked), chunks.go (reading the store), source.go
// (asking a source, and recording a discard as a loss of its mirror).
package copies
