// Package sharesim simulates one share partition: package queue on the partition's leaders, the
// machine of package state as the share coordinator, and consumers.
//
// It exists to check the Q and D rules under lost, repeated and delayed messages, lock timeouts,
// deposed leaders that live on, coordinator failovers, compaction, retention, transactions and
// resets of offsets. A seed determines the whole run.
//
// Invariants:
//
//  1. No record is lost: it stays in flight until it is accepted, rejected, deleted or has used up
//     its deliveries.
//  2. No record is locked by two members, and only its member can acknowledge it.
//  3. No record is delivered after its acceptance or rejection was confirmed, and a confirmed
//     release raises the delivery count.
//  4. No aborted record reaches a read_committed group.
//  5. Fetches, records in flight and delivery counts stay within their limits.
//  6. The queue drains once the faults end.
//
// Concurrency: each seed runs in one goroutine.
//
// Files, all of them tests:
//
//	sim_test.go          seeds and the scorecard
//	world_test.go        time, network and faults
//	log_test.go          the partition's log
//	leader_test.go       its leaders
//	coordinator_test.go  the share coordinator
//	consumer_test.go     consumers and the administrator
//	check_test.go        invariants
package sharesim
