// Package quota limits how much clients use a node. It applies the quotas in the metadata as Kafka does: the most specific quota counts, short
// bursts are free, and a client that exceeds its quota has to wait.
//
// Each quota is a token bucket that holds the tokens of ten seconds (burst). A use may exceed the tokens that are left, so their number can become
// negative; then the client waits until it no longer is, and Reserve grants nothing. All connections of a client share its buckets.
//
// Invariants:
//
//  1. The debt of a bucket is at most 11 seconds of its rate, and one second for Requests. For the
//     kinds that Reserve admits, one use may come on top, so that large uses are paid in full.
//  2. Produced bytes are never refused, so the bound may forgive some. While the bucket is in debt,
//     a connection therefore waits until its own bytes are paid from an equal share of the rate.
//     It never waits longer than it would without the bound.
//  3. A changed rate applies to debts and to waits. A lower one does not extend them beyond the bound.
//
// Concurrency: all methods are safe for concurrent use. A Limiter's mutex guards its map. Each bucket and each Waits has its own.
//
// Files: quota.go (which quotas apply to a client, and their limits), bucket.go (a token bucket), waits.go (the waits of a connection).
package quota
