// Package datadir is the data directory of a node: whose it is, who may use it, and what lies where in it.
//
// Why it exists: a directory that belongs to another node, another disk or another cluster must never be used, because the promises and
// the acknowledged records of one node would be mixed with those of another. One package reads and writes meta.properties, the file that
// identifies the node and disk that a directory belongs to.
//
// Invariants:
//  1. One process uses a directory at a time, enforced by a lock that the kernel releases when the process ends.
//  2. meta.properties and the copy in each subdirectory name the same node, disk and cluster. Open verifies this at every start, and never
//     replaces a file that is missing from a directory that holds data.
//  3. The boot counter is durable when Open returns.
//
// The package also reads the directory of a stopped node, for chronikctl metadata and partition verify --dir. If no node starts any more,
// the content of a directory is not available over the network, and replicas are compared by what is on the disks rather than by what a
// process reports. ReadMetadata and ReadPartitions run the node's own recovery code on a read-only file system:
//
//  4. They write, create and sync nothing, not even the lock file.
//  5. They refuse the directory of a running node, and no node can start on a directory while it is read.
//  6. They verify every checksum. Damage is reported, never skipped silently, even if recovery would repair it.
//
// Concurrency: the process that holds the lock calls Open once. All functions run on the caller's goroutine.
//
// Files: layout.go (names), identity.go (Open), properties.go (meta.properties), runs.go (clean stops and checkpoints),
// lock.go (creating and locking a directory), ballast.go (space for a full disk), disks.go (subdirectories on other disks),
// metadata.go and
// partitions.go (reading the directory of a stopped node), aside.go (data of a disk that the cluster refuses), socket.go (the
// address of the admin socket).
package datadir
