// Package statelog runs coordinators: state machines that keep their state in the partitions of an internal topic, and are rebuilt from the log
// by each new leader. Package storage implements the log on replicas.
//
// Why: groups, transactions and share partitions need the same leadership, loading and cleaning. Their protocols stay free of I/O.
//
// Invariants: the L rules of README.md.
//
// Concurrency: Host and Term are safe for concurrent use. A machine and its Journal are protected by their partition's lock. Requests run
// under it on the caller's goroutine, and then wait without it. One goroutine of a Host fires the timers of all partitions, and one cleans.
// Lock order: shard.mu, Host.mu, shard.doneMu. An append that waits for room in the log holds its partition's lock.
//
// Files without I/O: machine.go (what a coordinator implements), journal.go (appends and held answers), timers.go, topics.go (changes of
// topics that coordinators are notified of), errors.go.
//
// Other files: host.go (the partitions that this node leads), term.go (one leadership), shard.go (lock and completions), load.go, replay.go
// (reading the log, and the partition of an id), clean.go, call.go (requests that wait for an answer), options.go, log.go (interface to the log).
package statelog
