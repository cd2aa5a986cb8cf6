// Package repairsim simulates the repair (F8) and the discarding (F9) of damaged ranges, with the decisions of package replica/core.
//
// Three replicas of one partition have keys, tombstones and transactions, and their own segments and clean points. The faults are damaged
// batches, lost segments, crashes between any two steps of a repair, deposed leaders that continue, and unclean elections. Replication
// itself is one atomic step here: package sim tests it. core.Follower decides which logs are reset after an unclean election (K7).
// If that elects an incomplete copy, its batches count as what was written.
//
// Invariants, checked on every replica after every change:
//
//  1. No record of an aborted transaction is visible, and no ended transaction holds back the last stable offset.
//  2. Every key has its latest committed value, and no deleted key returns, unless an operator has given up that record.
//  3. Nothing is discarded that a replica could supply.
//  4. A follower that has caught up shows the table of its leader. When the faults stop, all damage ends, and all catch up.
//
// A run uses one goroutine and depends only on its seed. CHRONIK_SEED traces one, and CHRONIK_BUG selects a seeded mistake.
//
// Files: log_test.go (a log, its cleaner and its consumer), world_test.go (clients, replication and faults), repair_test.go (the leader's
// steps), markers_test.go (the markers in a gap), check_test.go (the invariants), sim_test.go (seeds and scorecard).
package repairsim
