// Package storage keeps the state of coordinators in the replicas of their topics that this node leads: consumer groups in __consumer_offsets,
// transactions in __transaction_state, and share partitions in __share_group_state.
//
// Why it exists: the coordinators are tested against logs in memory, so they know neither replicas nor metadata.
//
// Invariants:
//  1. An operation at an old leader epoch fails with statelog.ErrNotCoordinator.
//  2. The coordinator learns of a change of leadership after the replicas have applied it.
//
// Concurrency: all methods may be called from any goroutine.
//
// Files: log.go (the log that the coordinator writes to), leadership.go (which partitions it coordinates).
package storage
