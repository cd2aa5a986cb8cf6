// Package share is the membership of one share group (KIP-932) as a state machine: members, epochs, assignments, and the share partitions
// whose state exists. README.md has its rules, E1 to E15, and its records.
//
// Concurrency: a Group does no I/O, reads no clock and starts no goroutine. Its Host serializes all calls, and holds each answer back until
// the records that were appended before it are durable.
//
// Files: group.go (state, host, timers), heartbeat.go (members and assignments), partitions.go (which partitions have state),
// task.go (requests to the share coordinator), admin.go (resets, deletions, descriptions), replay.go (records to memory and back),
// record.go (stored formats), errors.go.
package share
