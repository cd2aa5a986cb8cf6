// Package admission decides which nodes this node is connected to, and which processes it accepts as these nodes.
//
// Why it exists: a disk that was restored from a copy, or that the cluster has removed, has lost promises and acknowledged records. If its
// process could take part again, acknowledged data might be lost.
//
// Invariants:
//  1. A process is accepted only if its disk is the one with which the cluster knows the node, and its starts continue those that are known.
//  2. A disk that was refused once is refused forever, in elections too.
//  3. Every member of the cluster is connected, whether or not it serves.
//  4. A process that may run on a copy of a running node's disk is refused without a ban: at another address unless the disk has stopped
//     cleanly or the operator vouches for it, and at any address if it lacks a known checkpoint (H2).
//
// Concurrency: all methods may be called from any goroutine.
//
// Files: guard.go (accepting and refusing processes), nodes.go (connected nodes and their addresses), inspect.go (nodes that ask to join),
// copies.go (moves and snapshots), runs.go (clean stops and checkpoints), state.go (report of the connections).
package admission
