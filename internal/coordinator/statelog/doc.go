// Package statelog holds what the coordinators of groups and of transactions have in common: each keeps its state in the partitions of an
// internal topic, and rebuilds it from the log when it becomes the leader of one. Package storage implements the log on replicas.
//
// Invariants:
//  1. An id belongs to the partition that Kafka would choose.
//  2. A replay visits every batch of its range in order, or fails.
//
// Concurrency: the package has no state.
//
// Files: log.go (interface to the log), replay.go (reading it, and the partition of an id), topics.go (changes of topics that coordinators
// are told about), errors.go.
package statelog
