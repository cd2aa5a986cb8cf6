// Package failover kills the processes that groups and producers depend on: the coordinator of a group, the leader of a partition, one
// after the other, or all at once. Meanwhile consumers commit offsets and idempotent producers write.
//
// Why it exists: what clients of three nodes are guaranteed when a node fails can only be tested with real processes and an independent
// client.
//
// It checks that an acknowledged committed offset is never lost or found lower by any client (offsets.go), that a group whose members keep
// sending heartbeats keeps its members and generation, and that every value of an idempotent producer exists once, in order, at the
// acknowledged offset.
//
// It takes a minute in `go test`. CHRONIK_FAILOVER_KILLS=20 sets the number of kills of each part.
//
// Files: offsets.go (acknowledged offsets, compared with those that clients fetch). Tests: cluster_test.go (the cluster and its leaders),
// consumer_test.go (members of a group), group_test.go, static_test.go, protocol_test.go (to the consumer protocol and back), clean_test.go,
// producer_test.go, damage_test.go (bits flipped in
// segments of a follower and of a leader), unclean_test.go (unclean elections), throttle_test.go (throttled moves),
// share_test.go (share groups), many_test.go (a benchmark with 20,000 partitions).
package failover
