// Package sweep deletes the objects that no head and no backup refers to (S9, S10). Nothing else deletes objects.
//
// # Invariants
//
//  1. All decisions use one committed image, which the object owner has reached. In a store too full for that, a first pass deletes less.
//  2. An object is deleted only within Lease of a check that the cluster owns the prefix, and has not claimed it since the image. A claim
//     waits for longer than that.
//  3. No other object of a backup is deleted while its descriptor exists, and no chunk or page before the manifests that list it.
//  4. What the image cannot judge stays: unknown names, topics and partitions, and partitions with an unreadable manifest or page.
//
// # Memory
//
// A sweep holds the names of at most Sweeper.MaxManifests manifests, and for each partition in progress the names of the objects that it
// refers to, one page, and one page of the listing.
//
// # Concurrency
//
// Sweeper is sequential, and the simulator runs it. Runner owns the goroutine and the clock.
//
// # Files
//
//	sweep.go      the steps of a sweep
//	partition.go  which objects of a partition are in use, and whether one is lost
//	delete.go     listing and deleting
//	runner.go     when the controller sweeps
package sweep
