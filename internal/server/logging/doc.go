// Package logging writes the server's log.
//
// Why it exists: a node must not fail or wait because nobody reads its log, or because the log's disk is full.
//
// Invariants:
//  1. A write never fails, and waits for a slow output only briefly.
//  2. The memory for queued lines is bounded. Dropped lines are counted, and the log says how many were lost.
//
// Concurrency: a Writer may be used by any goroutine.
//
// Files: logger.go (format and level), writer.go (the queue).
package logging
