// Package read serves the records of tiered logs that only the store has (S12 to S14).
//
// The steps from a head to a block are plain functions over Objects. A Cache runs them in the background, within one budget for a node.
// A consumer has a cursor in each log that it reads. The cursor pins the block that the consumer is in and those that were read ahead.
//
// Invariants:
//
//  1. Blocks, manifests, pages and footers never take more than Options.Bytes, whether they are downloading, pinned or being copied into
//     a response. Only an object that is larger than its part of the budget exceeds it, alone.
//  2. Manifests, pages and footers have a part of the budget of their own and are never pinned, so nothing waits for them in a circle.
//  3. A consumer never loses a block that it has asked for within Options.Pin to another of its own downloads.
//  4. Space goes to the waiting consumer that has the least. It may take blocks from one that has more than its share.
//  5. No error of this package means that an offset is out of range (S13). All match ErrStore.
//  6. A cache that is not used has no memory, goroutine or timer, unless it has an alarm.
//
// Concurrency: Cache.mu guards consumers, cursors, blocks and alarms; indexCache.mu guards manifests, pages and footers. Neither is held
// during a download, or with the other.
//
// Files: steps.go (from a head to a block), search.go (by time), cache.go (options, expiry, statistics), reader.go (what consumers call),
// cursor.go (their positions), admit.go (who gets space), block.go (downloads and their memory), index.go (manifests, pages and footers),
// alarm.go (missing and damaged objects).
package read
