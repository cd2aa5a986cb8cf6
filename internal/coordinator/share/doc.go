// Package share serves share consumers on the leaders of their partitions: share sessions, waiting
// fetches and acknowledgements. Package queue decides who gets which record, and package state
// stores the outcome. README.md has the rules.
//
// Concurrency: requests run on the goroutines of their callers. A share partition has a goroutine
// only while it calls its coordinator, and a timer only while it has locks. Queues.mu guards the
// tables and the sessions, sharePartition.mu a machine, and line.mu a line. No I/O happens under
// any of them. Lock order: Queues.mu, a replica's locks, line.mu; sharePartition.mu, line.mu.
//
// Files: queues.go (the tables, eviction), session.go, fetch.go (waiting), read.go (reading and
// acquiring), stored.go (tiered topics), line.go (the order of fetches), acknowledge.go, partition.go (a machine with its
// timer), sync.go (calls to the share coordinator), unclean.go (Q39), stats.go, errors.go.
package share
