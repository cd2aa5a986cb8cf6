// Package consumer implements one group of Kafka's consumer protocol (KIP-848), including the classic members that it has during a
// migration. README.md has the rules, C1 to C22, and the records.
//
// A Group does no I/O, reads no clock and starts no goroutine. Its Host serializes all calls. Each call that changes something appends its
// records with one call of Host.Append, and changes nothing if that fails. A heartbeat that changes nothing appends nothing, and its cost
// does not depend on the size of the group.
//
// Files:
//
//	api.go           the host, requests and results
//	errors.go        errors
//	group.go         state, and how a record changes it
//	step.go          steps: appending records, or undoing them
//	record.go        stored formats
//	load.go          replay and live records
//	validate.go      checks of requests that need no state
//	heartbeat.go     joining, heartbeats and leaving
//	subscription.go  subscribed topics and regular expressions
//	target.go        epochs and the target assignment
//	reconcile.go     moving a member to its target
//	partitions.go    sets of partitions
//	timeouts.go      sessions and rebalance timeouts
//	offsets.go       who may commit and fetch offsets
//	describe.go      state and description
//	classic.go       requests of classic members
//	embedded.go      subscriptions and assignments of the classic protocol
//	convert.go       conversion from and to a classic group
package consumer
