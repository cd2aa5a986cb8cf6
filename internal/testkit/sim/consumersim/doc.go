// Package consumersim simulates one consumer group: package group/consumer with model clients, on a virtual clock. A seed decides everything.
//
// Clients use the consumer protocol, or the classic one, eager or cooperative; some are static. They start, stop, crash, change their
// protocol and their subscription, commit, and sometimes never revoke. Requests and responses are lost or arrive late. Topics are created,
// grow and are deleted. The log refuses appends and is cleaned, and a failover keeps any prefix of what was not durable.
//
// A client that was removed from the group does not know that at once. Until it has applied a newer assignment it is a zombie, and what it
// owns does not count. So the simulation also checks that each removal had a reason.
//
// Invariants:
//
//  1. No partition has two owners.
//  2. Once the faults end, every subscribed partition gets one owner, and the group has the protocol of its members.
//  3. A failover, or the restart of a static member, causes no rebalance.
//  4. A commit of an owner is accepted, and one for a partition that another client owns is refused.
//  5. Replaying the log gives the state in memory.
//  6. A client that follows the protocol is neither fenced nor removed.
//  7. The limits on size and on the frequency of assignments hold.
//
// Concurrency: a world runs on one goroutine. With package group it runs in a synctest bubble; member ids are random there, so a seed
// repeats its faults only roughly.
//
// Files, all of them tests:
//
//	world_test.go        clock, topics, faults and phases
//	check_test.go        invariants
//	client_test.go       what all clients share: network, ownership, commits
//	modern_test.go       a client of the consumer protocol
//	classic_test.go      a classic client, and its assignor
//	coordinator_test.go  the host of the group, with its log
//	barrier_test.go      a model of a classic group, for the time before and after a migration
//	real_test.go         package group in place of these two, with its classic groups and its conversions
//	sim_test.go          seeds and seeded mistakes
package consumersim
