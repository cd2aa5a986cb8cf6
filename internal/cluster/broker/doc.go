// Package broker is this node's part as a broker of the cluster: it registers, sends heartbeats, leads partitions only while that is safe,
// and hands them over when the node stops. It also finds out which other nodes have failed.
//
// Why it exists: a broker must stop leading before the controller gives its partitions to another one, and the next controller must be
// elected as soon as the old one has failed, but not while it is only slow. Both depend on what a majority of the nodes has heard and when.
//
// Invariants:
//  1. A broker without contact to a controller stops leading after IsolatedAfter. After that, and after a pause of the process, it leads
//     again only when it has applied the metadata of a live controller. The only voter of a cluster never stops.
//  2. Confirmed returns true only while no other node can lead a partition that this node leads according to its metadata.
//  3. An election is started only if a majority of the voters agrees that the leader's process has ended or is silent.
//  4. A broker that stops hands over its partitions with every acknowledged record (G20), as far as another replica keeps up.
//
// Concurrency: Broker.Run maintains the lease, and Detector.WatchLeader the state of elections; each runs once. All other methods may be
// called from any goroutine.
//
// Files: broker.go (heartbeats and the lease), progress.go (what they say about this node's disk and metadata),
// register.go, resign.go (handing over all leaderships), replication.go (requests between the
// replicas of nodes), usage.go (the size of the disk and of the replicas on it), offsets.go (the ends of all partitions, for the lag of groups),
// detector.go (Detector: what is known about other processes), alive.go (asking a node whether it is alive), suspicion.go
// (asking the voters whether a process has failed), majority.go (whether they follow this controller), election.go (elections without Raft's
// timeout), stall.go (when a leader that commits nothing hands over), roundtrip.go (the round trip to the voters, with which its waits grow).
package broker
