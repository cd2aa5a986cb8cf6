// Package flowsim simulates heavy and light writers on one leader, with the decisions of packages replica/flow
// and replica/core.
//
// The leader and its three followers have disks that commit in groups, and links with a bandwidth and a
// round trip. A seed chooses these, the writers, and at most one fault: a follower that dies silently,
// pauses, or whose disk hangs while it still answers. Offsets count bytes. Whether records survive is the
// subject of package sim.
//
// Invariants:
//
//  1. The bytes that are served ahead of a light record are bounded by the speed of the disks and links
//     and by one batch. What heavy writers have outstanding does not appear in the bound.
//  2. Heavy writers that use the same nodes get about the same number of bytes, and none starves.
//  3. Together they use most of the slowest disk or link.
//  4. A follower that has failed delays no partition that it does not have, and no writer for long.
//  5. A follower that works never leaves an ISR, however large a batch is. One that hangs leaves in time.
//  6. A steady light writer keeps up, also after a pause, even if it needs more than an equal share.
//  7. When the writers stop, no batch waits and all queues are empty.
//
// A run uses one goroutine and depends only on its seed. CHRONIK_SEED traces one, and CHRONIK_BUG selects a
// seeded mistake.
//
// Files: plan_test.go (what a seed chooses), leader_test.go (partitions and the disk), follower_test.go
// (streams and followers), writer_test.go (clients), check_test.go (the invariants), sim_test.go (seeds and
// scorecard).
package flowsim
