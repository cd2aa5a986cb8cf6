// Package owner decides which copy of a cluster may write and delete below the cluster's prefix in the store (S6).
//
// Copied disks share the cluster id, but their metadata logs differ from the first election on, because each epoch begins with a random
// ballot. The object "owner" names a committed entry by offset and hash, and the copy whose log contains that entry owns the prefix.
//
// A claim makes a cluster the owner again, after its disks were restored from a copy, after unsafe-recover, or when the store has moved or
// was emptied. README.md has its steps and their reasons.
//
// # Invariants
//
//  1. The object changes only by a conditional write, and no content is written twice, so a late or repeated request has no effect.
//  2. Advance only replaces an entry of this log by a later committed one. That is safe on any node, even a deposed controller.
//  3. Only Create and a claim write an object that is missing, and only a claim replaces one that is foreign.
//  4. From the first step of a claim to the last no copy owns the prefix, so nothing is uploaded, swept or removed from a disk because it is
//     stored. The claim of an owned store stops nothing, and changes only heads whose manifests are lost.
//  5. A claim deletes no object, and can be repeated after an interruption at any point.
//  6. S11 resets exactly the logs that the claim reports, whichever epochs were used twice.
//
// # Concurrency
//
// Prefix has no state but Serials, and Claimer is sequential; the simulator runs both. ClaimRunner owns the goroutine of claims. All methods of Keeper
// may be called from any goroutine.
//
// # Files
//
//	mark.go             the content of the object; README.md has its bytes
//	errors.go           why a cluster does not own its prefix
//	prefix.go           checking, creating, advancing and taking over
//	serials.go          noticing that the store has gone back in time
//	log.go              the metadata log of a node as a Log
//	peers.go            what nodes ask each other
//	keeper.go           what runs on each node
//	claim.go            the steps of a claim
//	claim_plan.go       what a claim would change, and what it reports
//	claim_survey.go     which objects a partition has, and which manifest counts
//	claim_partition.go  the next head of a partition
//	claim_outcomes.go   whether a log ends its transactions as the store does
//	claim_owned.go      the claim of an owned store that has lost manifests
//	claim_rebuild.go    a manifest from the chunks of a partition
//	claim_runner.go     the requests of the tool
//	forget.go           giving up the store (S19)
package owner
