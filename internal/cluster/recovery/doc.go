// Package recovery lets a cluster continue that has lost a majority of its voters permanently (G21): it makes a stopped node the only voter.
//
// Why it exists: without a majority the metadata cannot change, so that no command to the cluster can help. Only an operator knows that the
// other disks will not come back. The package works on the data directory of a node that does not run, with the functions of the packages
// that own its parts.
//
// Invariants:
//  1. Read changes nothing.
//  2. Run can be repeated after a crash at any point. The metadata log comes first: until its entries are durable the node is what it was,
//     and from then on a repetition only completes the recovery.
//  3. The disks of the former voters are refused from then on, like those of removed nodes. They leave the ISRs in the same step, so that no
//     partition waits for records that only they have.
//
// Concurrency: the directory is locked while Run works on it. All functions run on the caller's goroutine.
//
// Files: plan.go (what a recovery does), run.go (the recovery).
package recovery
