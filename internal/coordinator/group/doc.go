// Package group implements the coordinator of classic consumer groups: membership, generations, assignments and committed offsets. It uses
// its own request and result types; internal/server/kafkaserver translates them from and to Kafka's protocol.
//
// All state lives in the partitions of __consumer_offsets, in Kafka's own record formats, so that Kafka's tools can read it. A group
// belongs to the partition that Kafka would choose, and the leader of that partition coordinates it.
//
// Invariants:
//
//  1. A commit is acknowledged when it is below the high watermark, and an assignment is sent when it is stored. No answer reveals
//     state that is not durable: answers are held until the append they depend on is durable (machine.afterWrite).
//  2. A partition is loaded up to the log end offset at the start of the leader epoch, and answers nothing before that. While loading
//     it never returns "no offset"; heartbeats succeed, and a SyncGroup makes the member rejoin.
//  3. Memory equals the log: a change is applied when its record is appended, in log order. If an accepted append fails, the machine
//     is dropped and the partition is loaded again.
//  4. Offsets, assignments, descriptions and refusals are returned only while no other node can coordinate the group yet (confirm.go).
//  5. No member waits forever: it has a session timer, or waits for an answer that a timer of its group bounds.
//  6. Each generation has one leader. A group's generation never decreases while it is coordinated here, and the stored one never does.
//  7. All state that clients can create is bounded: groups, bytes of state, issued member ids, members, record sizes (Config).
//  8. Offsets belong to a topic id. They follow the topic into the trash and back, and a topic that is created under the name of a deleted one
//     has none (B8, topics.go).
//  9. The log stays within a constant factor of the live state: the cleaner appends the live state at the end and, once that is durable,
//     moves the log start to its first record. The topic is not compacted.
//
// A group's states: Empty (offsets only), PreparingRebalance (members join), CompletingRebalance (waiting for the leader's assignment),
// Stable. Only Stable and Empty are stored.
//
//	         first join             all joined, or timeout
//	Empty ---------------> Preparing ------------------------------> Completing
//	  ^                     ^   |  ^                                   |    |
//	  |    no members left  |   |  | member joins, leaves or times out |    | assignment stored
//	  +---------------------|---+  +-----------------------------------+    v
//	                        +------------------------------------------- Stable
//
// Concurrency: a machine is the state of one partition. It does no I/O, reads no clock and starts no goroutine; its shard's lock protects
// it. Requests run on the caller's goroutine under that lock and then wait without it. The log's completions never wait for the lock: they
// are queued, and the lock holder processes them before it releases the lock (shard.unlock). One goroutine fires the timers of all shards,
// one cleans, one expires. Lock order: shard.mu, Coordinator.mu, shard.doneMu. An append that waits for room in the log holds its shard's
// lock.
//
// Files: calls.go (entry points), confirm.go (answers that only the current coordinator may give), coordinator.go (terms, timers, upkeep),
// shard.go (lock, log, loading), machine.go (appends, held answers, accounting), join.go, rebalance.go, sync.go, offsets.go (request
// handling), topics.go (offsets of topics that are deleted and restored), group.go (members and votes), expire.go, clean.go, load.go, record.go (stored formats), timers.go,
// positions.go (all offsets, for metrics), config.go, api.go, errors.go.
package group
