// Package owner decides which copy of a cluster may write and delete below the cluster's prefix in the store (S6).
//
// Copied disks share the cluster id, but their metadata logs differ from the first election on, because each epoch begins with a random
// ballot. The object "owner" names a committed entry by offset and hash, and the copy whose log contains that entry owns the prefix.
//
// # Invariants
//
//  1. The object changes only by a conditional write, and no content is written twice, so a late or repeated request has no effect.
//  2. Advance only replaces an entry of this log by a later committed one. That is safe on any node, even a deposed controller.
//  3. Only Create and a claim write an object that is missing, and only a claim replaces one that is foreign.
//
// # Concurrency
//
// Prefix has no state, and the simulator runs it. All methods of Keeper may be called from any goroutine.
//
// # Files
//
//	mark.go    the content of the object; README.md has its bytes
//	errors.go  why a cluster does not own its prefix
//	prefix.go  checking, creating, advancing and taking over
//	log.go     the metadata log of a node as a Log
//	keeper.go  what runs on each node
package owner
