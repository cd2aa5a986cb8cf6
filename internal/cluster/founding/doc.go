// Package founding decides how an empty node gets into a cluster: with [[peers]], the nodes that are listed found one together, exactly once.
//
// Why it exists: the first cluster id, the first voters and their disks must be the same on all founders, though any of them may crash at any
// time or come back with an empty disk. Nothing that normally decides such things exists yet, neither a metadata log nor an election.
//
// Each step is durable before the next one begins: the node creates a disk id; it pledges the disk to the founder with the lowest id; that
// founder writes the genesis; the others adopt it; each writes its identity. After a crash between two steps the next start continues. The
// cluster exists as soon as the genesis is on the disk of the founder with the lowest id.
//
// Invariants:
//  1. A disk adopts one genesis in its life, and only one that contains it or whose cluster has admitted it. Founders with different
//     genesis files cannot both have a majority.
//  2. An answer to another founder contains only what is durable on this disk.
//  3. A cluster is founded only while all founders answer and list the same founders. A node whose disk is not in the genesis waits
//     until an operator has it admitted; it never joins by itself.
//  4. The data of a disk that has left its cluster is never used again, and never deleted: it is set aside when the node is admitted with
//     a new disk id.
//  5. A node that was removed never founds a cluster. Otherwise removed founders would serve an empty one at the addresses that clients know.
//  6. Nor does a node with cluster_id, which also adopts no other cluster (H3).
//
// Concurrency: Run is called once. The RPC handlers may run at any time; Node.mu protects what they share with Run.
//
// Files: genesis.go (what a cluster was founded as), node.go (Node: the steps of founding), answer.go (the RPC methods that founders call on
// each other), files.go (genesis.json and founding.json), identity.go (the identity that follows from a genesis), leave.go (a disk that its cluster refuses),
// tool.go (the files with which Kafka's tool admits a node).
package founding
