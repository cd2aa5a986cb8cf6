// Package core is the replication protocol of partitions: what a leader pushes and counts, and what a follower accepts.
//
// Why it exists: acknowledged records survive only if every leader and follower keeps to this protocol, so it must be readable next to its
// rules and testable under every order of events. Leader and Follower are state machines: they do no I/O, read no clock, start no goroutine
// and use no randomness. Package replica drives them in production, package sim under simulated faults. A test in internal/testkit/lint checks that
// they stay pure.
//
// README.md contains the rules. Comments name the rule that the code enforces. testdata/mutations contains a mutation for each rule, which the
// simulator must find.
//
// # Concurrency
//
// The caller serializes all calls to a Leader or Follower, and to a SendWindow or AckQueue. Views are immutable.
//
// # Files
//
//	view.go      a partition's state in the metadata, and what the protocol needs of a log
//	leader.go    a leader: followers' progress, and the high watermark
//	isr.go       changes of the ISR that a leader proposes
//	handover.go  planned changes of leader
//	yield.go     a leader that is cut off from its followers
//	pace.go      which nodes are slow
//	slow.go      slow followers and the ISR
//	follower.go  a follower: which pushes fit, and what becomes of its log
//	repair.go    damaged logs, and the log start
//	donor.go     which replica supplies a damaged range of the leader, and when it may be discarded
//	clean.go     log compaction, and the producer table of a follower that joins the ISR
//	mirror.go    partitions of a mirror: who may append, the cut-over, and the source's epochs
//	stored.go    partitions with a head in the store: conflicts, and lost markers
//	delays.go    which deletions wait for a backup
//	window.go    unacknowledged frames at both ends of a stream
package core
