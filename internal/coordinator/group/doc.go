// Package group implements the coordinator of __consumer_offsets. It keeps classic, consumer and share groups in one space of ids, with their
// committed offsets, and routes requests to them. It uses its own request and result types; internal/server/kafkaserver translates them from
// and to Kafka's protocol. README.md has the design.
//
// Invariants:
//
//  1. No answer reveals state that is not durable: it is held until the group's last append is (answerDurable).
//  2. While a partition is loading it never returns "no offset"; classic heartbeats succeed, and a SyncGroup makes the member rejoin.
//  3. Offsets, assignments, descriptions and refusals are returned only while no other node can coordinate the group yet (R18).
//  4. An id has one kind at a time. Its offsets outlast a change of the kind.
//  5. All state that clients can create is bounded: its memory, issued member ids, members, record sizes (Config). A full budget
//     refuses new groups; existing ones share a reserve above it (memory.go).
//
// Concurrency: a machine is the state of one partition. It does no I/O, reads no clock and starts no goroutine; package statelog holds its
// lock. Requests run on the caller's goroutine under that lock and then wait without it. One goroutine expires offsets and follows the changes
// of topics. An append that waits for room in the log holds its partition's lock. Work on all groups releases the lock between
// pieces (walk.go).
//
// Files: coordinator.go (life cycle, upkeep), calls.go (entry points), machine.go (groups, appends), group.go (one id), kind.go
// (what a kind of group implements), classic.go (the classic kind), route.go (requests of the classic protocol), consumer.go (the consumer
// kind), consumer_calls.go (its requests), consumer_classic.go (its classic members), convert.go (between the two), regex.go (subscriptions
// by regular expression), share*.go (the share kind), load.go, offsets.go, census.go (counts, for metrics),
// extent.go (the size of answers before they are built),
// transaction.go, delete.go (deletion and expiry), topics.go (topics that change), positions.go (all offsets, for metrics), config.go, api.go,
// errors.go, copy.go (offsets that mirrors copy), copy_client.go (sending them to their coordinators), copy_wire.go,
// share_lanes.go (how many tasks of share groups run at once),
// copy_share.go (the start offsets of share groups), save.go and restore.go (the offsets of a backup),
// idle.go (deletion by age), memory.go (the budget), walk.go (visiting all groups).
package group
