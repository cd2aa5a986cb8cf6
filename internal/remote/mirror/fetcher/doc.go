// Package fetcher runs the copiers of the mirror partitions that this node leads, and tells the controller how far they are. It decides when
// to ask the source, and for how much; what the answers mean is up to package copier.
//
// Invariants:
//
//  1. A copier lives for one local leader epoch, and runs only while the metadata says that its partition is copied.
//  2. The responses in flight stay within Options.MemoryBytes, plus one batch for each broker of a source that has a larger one.
//  3. Partitions with a backlog ask for at most three quarters of a response, in turns. The rest is for those that follow.
//  4. A partition whose log takes no more, or that the source refuses, is left out of the fetches until its next attempt. Nothing waits for it.
//  5. Halts and cut-over offsets are sent again until the metadata shows them, or the leader epoch ends.
//  6. Without a read-only partition nothing runs, not even a timer.
//
// Concurrency: Run follows the leaderships. One goroutine reports to the controller, one per mirror reads the source's metadata, and one per
// mirror and broker of the source fetches. They share a partition under its mutex, which comes before the replica's locks.
//
// Files: fetcher.go (Run, leaderships), partition.go (one partition), log.go (the replica as a copier's log), mirror.go (the source's leaders),
// broker.go (fetches and lists), plan.go (which partitions a fetch names), report.go (halts and step 2 of the cut-over), progress.go (types),
// tiered.go (the wait for uploads), garbage.go (frees responses) and calls.go (the controller's calls, both ends).
package fetcher
