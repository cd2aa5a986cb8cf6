// Package txnsim simulates transactions: the coordinators of packages txn and group, and the logs of package partition, run together on two
// nodes under faults, and are used by clients of both transaction protocols.
//
// Why: a transaction concerns several partitions, a group and two coordinators, each of which may fail or move between any two steps, while
// requests and markers are lost or arrive late. What can go wrong then is not visible to the tests of one package.
//
// The packages are the real ones, with their goroutines. They run in a bubble of testing/synctest, where time passes only when everybody
// waits. All delays are drawn from the seed and hardly ever end at the same time, so a seed nearly always repeats a run:
//
//	CHRONIK_SEED=4711 go test ./internal/testkit/sim/txnsim -run TestSeeds -v
//
// Simulated are the replication of a partition to a second node, the controller, the network, and what package kafkaserver does between a request and these
// packages. The simulated faults are: processes that are killed, and start again with what a power failure leaves; leaders that move, and learn of
// it late; partitions without a leader; followers that lag; requests, answers and markers that are lost, repeated or late; clients that vanish,
// pause for longer than their timeouts, or work on although another instance has taken over; epochs that are used up; transactional ids
// that expire; records that are deleted; a topic that is deleted and restored; a tool that tries to abort every open transaction;
// and one that deletes idle transactional ids.
//
// # Checks
//
//   - The records of a transaction are visible to read_committed consumers completely and once, or not at all, as its client was told.
//   - Each input of the group is in the output once, and the group has committed the position behind the last one.
//   - The last stable offset never goes back, and reaches the log end after the faults.
//   - Nothing is accepted from a producer after another instance has taken over.
//   - No producer is fenced, and no request refused permanently, without a reason.
//   - An unavailable partition delays only its own transactions, and all clients make progress after the faults.
//
// TestScorecard breaks one of the rules T1 to T23 (internal/coordinator/txn/README.md) at a time, and requires that it is found. The mutations are in
// testdata/mutations of packages txn, partition and group. TestCompactTransactions in package partition covers the compaction of transactions.
//
// # Files
//
//	world_test.go    a run
//	node_test.go     processes, and the network between them
//	replica_test.go  partitions: replication, high watermarks, leaders
//	client_test.go   the two protocols
//	actors_test.go   producers, and members of a group that read, transform and write
//	consume_test.go  read_committed consumers
//	tool_test.go     markers of a tool, and its deletion of idle ids
//	faults_test.go   profiles, faults, and the end of a run
//	trash_test.go    a topic that is deleted and restored
//	check_test.go    what clients know, and the checks
//	sim_test.go      the tests and the scorecard
package txnsim
