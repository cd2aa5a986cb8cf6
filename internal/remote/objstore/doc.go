// Package objstore reads and writes objects in a directory or in memory. Package s3 below it does the same in a bucket.
//
// Invariants:
//  1. An object appears whole or not at all, and is durable when the call has succeeded.
//  2. A call returns when its context ends, even if the file system hangs, and then no longer uses the caller's memory.
//  3. Of two calls of Replace with the same version and new data, at most one succeeds, in any process (S6).
//  4. A missing directory is ErrNoBucket, never an empty store. Only DirOptions.Create allows creating it.
//
// Concurrency: every Store is safe for concurrent use. Only Dir starts goroutines, one for each call.
//
// Files: store.go (the interface and its errors), common.go (names, time limits, hashes), loan.go (memory that a call borrows),
// relay.go (copies between servers), probe.go (whether conditions work), dir.go (calls on a directory),
// dir_write.go (durable writes, temporary files), dir_lock.go (Replace), dir_list.go (listings), mem.go (memory),
// faulty.go (injected faults and counts), full.go (errors that mean a lack of space).
package objstore
