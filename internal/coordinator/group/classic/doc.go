// Package classic implements the membership of one classic group: JoinGroup, SyncGroup, Heartbeat and LeaveGroup. It knows nothing about
// committed offsets, except who may commit.
//
// Invariants:
//  1. An assignment is sent when it is stored.
//  2. No member waits forever: it has a session timer, or waits for an answer that a timer of its group bounds.
//  3. Each generation has one leader. A group's generation never decreases while it is coordinated here, and the stored one never does.
//
// A group's states: Empty, PreparingRebalance (members join), CompletingRebalance (waiting for the leader's assignment), Stable. Only Stable
// and Empty are stored.
//
//	         first join             all joined, or timeout
//	Empty ---------------> Preparing ------------------------------> Completing
//	  ^                     ^   |  ^                                   |    |
//	  |    no members left  |   |  | member joins, leaves or times out |    | assignment stored
//	  +---------------------|---+  +-----------------------------------+    v
//	                        +------------------------------------------- Stable
//
// Concurrency: the package does no I/O, reads no clock and starts no goroutine. Its caller serializes all calls.
//
// Files: host.go (settings, and what a group needs from the coordinator), group.go (members and votes), join.go, rebalance.go, sync.go
// (also heartbeats and leaving), commit.go (who may commit), describe.go, record.go (stored format), convert.go (to and from another kind of
// group), check.go (invariants), extent.go (the size of a description), api.go, errors.go.
package classic
