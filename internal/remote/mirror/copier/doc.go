// Package copier decides how the leader of a mirror's partition copies it: what to ask the source, what to append, what to compare, and when
// to halt (X2, X4 to X8). It also does step 2 of the cut-over (X14). The rules are in the README of package mirror.
//
// A Copier serves one partition in one local leader epoch. It does no I/O of its own, has no clock and starts no goroutine: package fetcher
// and the simulator drive it like this.
//
//	r := c.Next(now)
//	switch r.Kind {
//	case Describe: c.Described(the source's metadata, now)
//	case Fetch:    c.Fetched(r, the response, now)
//	case List:     c.Listed(r, the offset, now)
//	}
//
// Failed replaces the answer to a request that got none, or an error. Tick runs whenever the local high watermark may have moved.
//
// Invariants:
//
//  1. The local log is the only checkpoint. A new Copier continues wherever another one stopped.
//  2. Nothing is appended from a connection or a leader epoch of the source until the last copied batch was compared there (X7).
//  3. The log is never truncated, and its start never passes the high watermark.
//  4. No response makes it panic, or use memory beyond that of one decompressed batch of each side.
//
// Concurrency: a Copier must not be used concurrently.
//
// Files: api.go (types), copier.go (requests and the state of the source), append.go (batches, gaps and markers), skip.go (a source that
// starts above the local end), compare.go (X7), behind.go (how far behind it is, and X8), close.go (step 2 of the cut-over).
package copier
