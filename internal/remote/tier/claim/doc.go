// Package claim makes a cluster the owner of its prefix again, after its disks were restored from a copy, after unsafe-recover, or when
// the store has moved or was emptied (S6). README.md has the steps and their reasons.
//
// # Invariants
//
//  1. From the first step to the last no copy owns the prefix, so nothing is uploaded, swept or removed from a disk because it is stored.
//  2. A claim deletes no object, and can be repeated after an interruption at any point.
//  3. S11 resets exactly the logs that the claim reports, whichever epochs were used twice.
//
// # Concurrency
//
// Claimer is sequential, and the simulator runs it. Runner owns the goroutine.
//
// # Files
//
//	claim.go      the steps
//	plan.go       what a claim would change, and what it reports
//	survey.go     which objects a partition has, and which manifest counts
//	partition.go  the next head of a partition
//	outcomes.go   whether a log ends its transactions as the store does
//	peers.go      what nodes ask each other
//	runner.go     the requests of the tool
package claim
