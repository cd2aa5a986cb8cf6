// Package txn coordinates transactions: it decides for each transactional id which producer may write, which partitions take part, and
// whether their records become visible.
//
// Why: records in many partitions, and offsets of consumer groups, have to appear together or not at all, whatever fails. The leader of a
// partition of __transaction_state coordinates the transactional ids in it, and its records are the truth.
//
// Invariants (T rules; README.md has their text):
//
//  1. A request is answered only when the state that the answer depends on is committed (T1).
//  2. Each transactional id has at most one change in progress. Others get ErrConcurrent.
//  3. What was decided is carried out: markers are sent until each partition has committed one (T2, T3), by any later coordinator too.
//  4. If the outcome of a write is unknown, the partition is loaded again before it serves anything.
//
// Concurrency: all exported methods are safe for concurrent use. Package statelog loads and cleans the partitions; its lock guards a machine,
// and is not held while waiting. Each transaction that ends has a goroutine until its markers are committed.
//
// Files: status.go (the states of a transactional id, pure), machine.go (the ids of one partition, pure), record.go (their format),
// coordinator.go (partitions led here), shard.go (waiting for one of them), requests.go (clients' requests), finish.go (markers),
// owed.go (markers for topics in the trash), upkeep.go (aborting transactions after their timeout, expiration), participant.go (the other
// side: leaders of partitions), client.go (how they reach a coordinator), hanging.go (markers of tools), idle.go (deleting idle ids),
// memory.go (their budget), count.go (sizes of answers).
package txn
