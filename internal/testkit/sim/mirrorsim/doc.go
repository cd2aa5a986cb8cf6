// Package mirrorsim simulates a mirror: a source as Kafka has it, three nodes that copy it, their operator, and clients that move. README.md
// describes the model, what is checked, and the seeded mistakes. A seed determines the whole run.
//
// Concurrency: each seed runs in one goroutine, with coroutines.
//
// Files, all of them tests:
//
//	sim_test.go             seeds
//	scorecard_test.go       seeded mistakes
//	schedule_test.go        time, network and processes
//	world_test.go           a run and its profile
//	batch_test.go           records and batches
//	source_test.go          the source's topics, groups, ACLs and faults
//	source_log_test.go      its partitions and their cleaner
//	source_clients_test.go  its producers and the application
//	cluster_test.go         nodes, metadata and elections
//	replica_test.go         local logs, followers and X15
//	leader_test.go          leaders, and step 2 of the cut-over
//	copy_test.go            fetching
//	director_test.go        the controller and its rounds
//	promote_test.go         promotions
//	reconcile_test.go       settings and ACLs, with their checks
//	coordinator_test.go     group offsets
//	clients_test.go         clients that have moved
//	operator_test.go        the commands
//	check_copy_test.go      checks of appends and halts
//	check_log_test.go       checks of commits, cut-overs and progress
//	check_group_test.go     checks of offsets, promotions and the application
package mirrorsim
