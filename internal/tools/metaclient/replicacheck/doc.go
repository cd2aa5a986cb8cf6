// Package replicacheck compares the replicas of partitions, for chronikctl partition verify.
//
// It only reads, and compares only committed records. A replica that cannot be read or compared is never reported as equal.
//
// Files: cluster.go (asks running nodes for checksums), directory.go (reads the data directories of stopped nodes),
// gaps.go (offsets that the replicas may have compacted unequally).
package replicacheck
