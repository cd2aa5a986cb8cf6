// Package nemesis injects faults into a cluster of real server processes under load and measures how long the load is interrupted.
//
// Why it exists: what three processes guarantee when some of them are killed, suspended or restarted can only be tested with processes. The
// simulator (internal/testkit/sim) covers the protocol, not the program around it.
//
// The package itself contains what any load needs: a Nemesis with a Schedule of seeded faults, a Progress that records acknowledgements and
// finds the gaps between them, and an Observer that reads the state of every node. The test of the metadata log is a load of topic
// creations, deletions and config changes. Porcupine checks the history of each key; model_test.go describes the guarantees for reads.
// Every few rounds the load pauses, and the images of the nodes are compared with each other and with what was acknowledged
// (settle_test.go).
//
// Invariants:
//  1. The same seed gives the same faults, in the same order and with the same durations. Which node is the controller at that time depends
//     on the cluster.
//  2. When Do returns without an error, all processes are running and ready.
//  3. An operation with an unknown outcome may take effect at any later time. It counts neither as done nor as not done.
//  4. A check that porcupine could not finish fails the run.
//
// Environment: CHRONIK_NEMESIS_ROUNDS (rounds of faults), CHRONIK_SEED (of the faults and the load; each run prints it), and
// CHRONIK_NEMESIS_KILLS (kills of the controller in TestFailover, which is skipped without it).
//
// Concurrency: only one goroutine may use a Nemesis or a Schedule, except for Incarnation. Progress and Observer are safe for concurrent
// use.
//
// Files: fault.go (faults and their schedule), nemesis.go (injects them), progress.go (acknowledgements and gaps), observer.go (state of
// the nodes), writers.go (a light, checked load of records). Tests: load_test.go, history_test.go, model_test.go, settle_test.go,
// metadata_test.go, failover_test.go.
package nemesis
