// Package state is the share coordinator: it stores the start offset of each share partition, and the state of the records after it.
//
// Why: the leader of a partition keeps its queues in memory. What members have acknowledged must survive it, and a deposed leader must not
// change it.
//
// Invariants: the D rules of README.md.
//
// Concurrency: Coordinator and Client are safe for concurrent use. A Machine is protected by the lock of its partition. The ranges of a state
// are replaced, never changed, so results share them.
//
// Files without I/O: api.go (requests and results), errors.go, machine.go (one partition of __share_group_state), merge.go, rewind.go (D14),
// record.go (stored formats), wire.go (the encoding between nodes).
//
// Other files: coordinator.go (the partitions that this node leads), client.go (finding the coordinator, retries), lane.go (calls to one node).
package state
