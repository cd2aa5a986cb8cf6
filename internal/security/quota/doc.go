// Package quota limits how much clients use a node. It applies the quotas in the metadata as Kafka does: the most specific quota counts, short
// bursts are free, and a client that exceeds its quota has to wait.
//
// Each quota is a token bucket that holds the tokens of ten seconds (burst). A use may exceed the tokens that are left, so their number can become
// negative; then the client waits until it no longer is, and Reserve grants nothing. All connections of a client share its buckets.
//
// Concurrency: all methods are safe for concurrent use. A Limiter's mutex guards its map, and each bucket has its own.
//
// Files: quota.go (which quotas apply to a client, and their limits), bucket.go (a token bucket).
package quota
