// Package replica manages the partition replicas on this node: their roles, replication to followers, the
// high watermark, and requests that wait for it.
//
// The log (package partition) handles bytes and offsets. The image (package metadata) holds leaders, epochs
// and in-sync replicas. This package connects them. A leader pushes appended records to the followers while
// its own disk syncs them, and a record is committed when all in-sync replicas have it on disk. README.md
// specifies the wire protocol.
//
// Invariants (the R and G numbers refer to the rules in README.md):
//
//  1. A replica appends for clients and acknowledges only if its image names this node as leader, in this
//     incarnation, and the node is not isolated (R7, R11). A leader that was isolated continues in the same
//     leader epoch with its state, including what became durable in the meantime.
//  2. A follower accepts a push only from the process and in the leader epoch that its own image names. It
//     refuses all others and parks nothing (R1). It sends the refusal on the stream that carried the push,
//     before the ack of that frame; the ack then does not cover the refused part.
//  3. An ack means that every part of a frame is durable on the follower or was refused (R3). It counts only
//     in the leader epoch of the push, and only for the follower's incarnation in the leader's image (R4). A
//     refusal voids its frame even if the follower has moved to another stream.
//  4. The high watermark is the smallest durable end among the ISR and the proposed additions. It advances
//     only while the ISR has at least min.insync.replicas members, and never decreases within a leader epoch
//     (R4). A follower's high watermark never exceeds the end that it has verified against the leader.
//  5. A follower never truncates to the high watermark (R2), and never below what it verified in the epoch
//     (R10). It truncates where the leader has a batch of another epoch at the same offset, and below its
//     high watermark only after an unclean election. Anything that contradicts this is ErrDiverged and stops
//     the process.
//  6. A change of the ISR is proposed with the epochs and incarnations that were measured, one at a time per
//     partition. It is retried unchanged until the metadata shows the outcome or the controller definitely
//     refuses it (R6). A replica that has less than it had acknowledged leaves, and rejoins only when it has
//     everything (R8).
//  7. A waiter is called exactly once. It succeeds only after the high watermark (acks=all) or the local
//     durable end (acks=1) has passed its offset in the leader epoch of its append, or in a later one if the
//     same process has led without interruption. It fails when that can no longer happen or its deadline has
//     passed (R5).
//  8. A new leader does not return the latest offset until its high watermark has reached the start of its
//     epoch (R17).
//  9. The leader determines the log start. A follower adopts it up to its own high watermark (R14).
//  10. A log is dropped only because of a committed tombstone for its topic id, or a committed record that
//     removes this node from the replicas.
//  11. A partition that cannot accept a push halts. The stream, which all partitions of two nodes share,
//     continues.
//  12. A log end is returned to clients only after StillLeads and then a confirmation by the controller were
//     checked, both after reading the log (R18): internal/server/kafkaserver/confirmed.go and
//     internal/coordinator/statelog/term.go.
//  13. A planned change of leader is a hand-over. The old leader holds clients' appends for at most 1 s, the
//     next leader receives the rest of the log, and then the new epoch begins. While the outcome of a
//     hand-over is unknown, acks=1 is answered only for records that the next leader has (G20).
//  14. A client's batch counts in the queues of package flow from its admission until it is durable there, or
//     until that can no longer happen. Admission delays appends, and has no effect on what is acknowledged.
//
// Package core makes the decisions, in pure state machines without clock, I/O or locks. The simulator
// (internal/testkit/sim) runs the same code and models only the effect of this package: separate catch-up streams and
// locking are not simulated.
//
// Concurrency. Set.applying serializes images, and Replica.receiving serializes the pushes of a partition.
// Replica.mu guards a replica's role, cores and queues. It is never held across a waiter's callback, a write
// to a stream, or a wait for a follower. It is held during changes of a follower's log (Truncate, Reset,
// FollowStart), which write a small record to the WAL and may wait for memory there, and during short reads
// of the log's state. sender.mu and receiver.mu guard the state of one stream. Set.mu guards the table,
// Set.peersMu the senders and receivers. Waiters are called on the WAL's completion goroutine, on the
// goroutine that reads a follower's answers, or on the one that applies metadata. They must not block.
//
// Lock order: mendState.mu; Set.applying; Replica.receiving; Replica.mu; then any one of Set.mu, Set.peersMu, sender.mu,
// receiver.mu, commitWakes.mu, admission.mu, copies.mu, throttles.mu, pace.mu and the log's locks. No other lock is acquired while one of the last
// group is held, except receiver.mu under Set.peersMu, and WatchGroup.mu, which is last of all.
// The log's hook (Replica.durable) acquires Replica.mu, so the log does not call it during a change of the log.
//
// Goroutines. Set.Run starts one goroutine each for expired waits, dropped logs, offline logs, ISRs, repairs of followers and of leaders,
// credits, throttles, comparisons, markers of stored transactions and log starts of tiered mirrors. Per other node and stream class it runs one sender, plus one goroutine that reads
// the answers. Run returns when all of them have. Set.Serve runs one goroutine per incoming stream, plus one
// that writes answers, and on catch-up streams one that receives ahead. These belong to the mesh and may
// briefly outlive Run, so the store is closed after the mesh.
//
// Files: set.go (the table, metadata deltas, drops), view.go (a partition's state in an image), replica.go
// (append, reads), role.go (changes of role), role_changes.go (only for the partitions that have changed),
// waiter.go (waits for the high watermark and for data to fetch), watch_group.go (for fetch sessions), config.go (topic
// settings to log settings); leader: push.go, isr.go; heavy writers: admit.go;
// planned changes of leader: handover.go; follower:
// follow.go, full.go; streams: peers.go, sender*.go, receiver.go, pieces.go, wire.go; limits of copies (G5): credit.go,
// copying.go; Kafka's throttles: throttle.go, throttle_settings.go;
// followers that do not catch up: behind.go; slow and silent nodes (H6, H7): pace.go;
// damage and the log start: damage.go, damage_check.go, compare.go, verdicts.go, logstart.go;
// repairs of a leader and discards (F8, F9): mend.go, mend_elsewhere.go, mend_discard.go, donate.go;
// partitions with a head in the store: stored.go (S7, S11), stored_markers.go, delete.go (DeleteRecords, S8), delete_hold.go (S16);
// partitions of mirrors: mirror.go (appends), mirror_credit.go (they yield to clients), cutover.go;
// saved high watermarks: save.go; what clients write and read: traffic.go.
package replica
