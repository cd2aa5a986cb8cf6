// Package core is the replication protocol of the metadata log.
//
// Why it exists: the safety of all metadata rests on this protocol, so it must be readable next to its rules and testable under every order
// of events. A Consensus is a step function: it does no I/O, reads no clock, starts no goroutine and uses no randomness. Package metalog
// drives it in production, package sim under simulated faults. A test in internal/testkit/lint checks that it stays pure.
//
// README.md contains the invariants (I1 to I14) and the rules (M1 to M26). Comments name the rule that the code enforces. For each rule
// testdata/mutations contains a mutation that breaks it, and the simulator must find it.
//
// # Concurrency
//
// A Consensus belongs to one goroutine. Entries, messages and images are immutable once they are in an Output.
//
// # Files
//
//	types.go, message.go, frame.go, entry.go  what is stored and sent
//	consensus.go  state of a member; Take returns the work that its steps require
//	persist.go    promises, and messages that wait for the disk
//	log.go        appending, truncating and committing; tail.go is the part in memory
//	peers.go      whose messages count
//	follow.go     following a leader; install.go replaces the log by an image
//	lead.go       from a claim to a leader that serves; voters.go changes the voters
//	replicate.go  what a leader sends and counts
//	state.go      the state for status reports
//	recover.go    from the frames on disk to the state of a member
//	takeover.go   an operator makes a member the only voter
package core
