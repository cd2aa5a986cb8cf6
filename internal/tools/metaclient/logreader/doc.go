// Package logreader reads the metadata log, from a cluster or from the data directory of a stopped node, and builds images from it.
//
// Invariants:
//  1. An image is built with metadata.Apply, the same code as in the server. It stops at an entry that Apply rejects, and skips only heads, on request.
//  2. Entries contain no secrets of users.
//
// Concurrency: a Tail or Fold must be used by one goroutine only.
//
// Files: entry.go (decodes entries), tail.go (follows the log), fold.go (builds an image), history.go (the past, by offset or time),
// recent.go (the stored image at which a reader begins),
// verify.go (replays the log and compares the nodes with it), directory.go (stopped nodes), changes.go (describes what an entry changed),
// mirror.go (describes the events of mirrors), store.go (those of the store, most of which are hidden).
package logreader
