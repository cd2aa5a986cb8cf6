// Package rendezvous lets brokers that were configured for ZooKeeper agree there on the founders of their cluster.
//
// Why it exists: the variables of such a broker do not say whether it has peers. Without asking, each would serve a cluster of its own.
//
// /chronik holds the founders. Its children are ephemeral: ID for a broker that started empty, and ID-RUN for one that has its founders.
//
// Invariants:
//  1. An empty broker starts only once /chronik names its run. Every write of /chronik is conditional on the version that was read.
//  2. Founders are replaced only if each of them is registered again, empty and with another run: none of them has data then.
//  3. No broker starts beside one that has its id or other founders, or beside Kafka.
//  4. A broker that has seen another does not found a cluster without it.
//  5. A broker starts without an answer only if it never registered and its settings suggest no peers.
//  6. A broker with founders never waits for ZooKeeper. It announces them, so that an emptied ZooKeeper learns them again.
//
// Two clusters remain possible where ZooKeeper cannot know: it does not answer, it was emptied while the brokers with data are stopped, or
// an empty broker takes the id of a stopped one. Announce logs an error once both run.
//
// Concurrency: a Meeting belongs to one goroutine at a time.
//
// Files: founders.go (what is stored), session.go (connections and reads), meeting.go (the rules).
package rendezvous
