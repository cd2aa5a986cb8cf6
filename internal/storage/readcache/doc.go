// Package readcache lets consumers of the same records share one read and one verification. It keeps runs of verified batches in memory
// of its own, from which they are sent without a copy.
//
// Invariants:
//
//  1. A run does not change between its load and its last release.
//  2. A run is returned only for the key with which it was loaded. The caller changes the key whenever the same offsets may have other
//     batches, so nothing is ever invalidated.
//  3. The runs, including those in use, never take more than the limit, and all their memory is taken from the caller's budget.
//  4. Records are loaded only when they are read for the second time within a short while. So a single consumer takes no memory here, and
//     keeps reading into a buffer that stays in the CPU caches.
//  5. Memory that has not been used for IdleTrims calls of Trim goes back to the operating system.
//
// The page cache cannot take its place: a page that was verified may be evicted and read again, or overwritten, before sendfile has sent it.
//
// Files: cache.go (runs and their memory), recent.go (what was read once).
package readcache
